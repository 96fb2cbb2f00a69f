package advisor

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// These bound the tables that may be stored whole on a shard.
const (
	referenceRows  = 200_000
	referenceBytes = 64 << 20
	singleRows     = 10_000
)

// table is a stored table, or a partitioned one with all its partitions.
type table struct {
	rel         *catalog.Relation
	leaves      []*catalog.Relation // that have its rows, the largest first
	rows, bytes float64
	analyzed    bool

	calls   []*call           // whose cost depends on its placement
	related []*table          // by foreign keys and statements
	read    bool              // by a statement that writes nothing
	used    bool              // see Advisor.Used
	keys    [][]string        // that statements compare, or foreign keys share
	metrics map[string]string // of its vector columns that are searched or indexed
	updated map[string]bool   // the columns that statements set
	moves   map[string]cost   // by column: what its changes would add if it were in the shard key

	present *option
	options []*option // the others, the primary key first; nil until they are needed
}

// column names a column of a table and of its partitions.
type column struct {
	table *table
	name  string
}

// option is a placement that a table may have.
type option struct {
	strategy catalog.Strategy
	key      []string
	primary  bool   // the key is the primary key
	text     string // as helios.alter_placement takes it
	skew     float64
	veto     string
	number   int                 // among those of its table; 0 for the present one
	leaves   []*catalog.Relation // as they would be defined
}

// layout gives some tables another placement than their present one.
type layout map[*table]*option

func (l layout) of(t *table) *option { return cmp.Or(l[t], t.present) }

// Leaves returns the tables that have the rows of one: itself, or its partitions.
func Leaves(cat *catalog.Catalog, rel *catalog.Relation) []*catalog.Relation {
	if !rel.Partitioned() {
		return []*catalog.Relation{rel}
	}
	return slices.DeleteFunc(slices.Clone(cat.In(rel.Database).Descendants(rel)), (*catalog.Relation).Partitioned)
}

// newTable describes a table as it is placed. It returns nil for one without partitions.
func newTable(cat *catalog.Catalog, rel *catalog.Relation) *table {
	t := &table{rel: rel, leaves: Leaves(cat, rel), metrics: map[string]string{}, updated: map[string]bool{}, moves: map[string]cost{}}
	if len(t.leaves) == 0 {
		return nil
	}
	rows := map[*catalog.Relation]float64{}
	for _, leaf := range t.leaves {
		if s := cat.Statistics(leaf.OID); s != nil {
			t.rows, t.bytes, t.analyzed, rows[leaf] = t.rows+s.Rows, t.bytes+float64(s.Bytes), true, s.Rows
		}
	}
	slices.SortStableFunc(t.leaves, func(a, b *catalog.Relation) int { return cmp.Compare(rows[b], rows[a]) })
	t.present = optionOf(t.leaves[0])
	return t
}

// optionOf describes the placement that a stored table has.
func optionOf(leaf *catalog.Relation) *option {
	p := leaf.Placement
	o := &option{strategy: p.StrategyOption(), key: namesOf(leaf, p.KeyColumns)}
	if p.Strategy == catalog.Vector {
		o.key = namesOf(leaf, []int16{p.VectorColumn})
	}
	primary, _ := leaf.PrimaryKey.Columns()
	row, hidden := leaf.RowID()
	o.primary = p.Strategy == catalog.Hash && (slices.Equal(p.KeyColumns, primary) || hidden && slices.Contains(p.KeyColumns, row.Num))
	if o.primary && hidden {
		o.key = nil
	}
	o.text = optionsText(o.strategy, o.key, p.Metric)
	return o
}

func namesOf(rel *catalog.Relation, nums []int16) (names []string) {
	for _, num := range nums {
		names = append(names, rel.Columns[num-1].Name)
	}
	return names
}

func optionsText(strategy catalog.Strategy, key []string, metric string) string {
	text := "strategy = " + sql.QuoteLiteral(string(strategy))
	quoted := make([]string, len(key))
	for i, name := range key {
		quoted[i] = sql.QuoteIdent(name)
	}
	if len(key) > 0 {
		text += ", shard_key = " + sql.QuoteLiteral(strings.Join(quoted, ", "))
	}
	if metric != "" {
		text += ", metric = " + sql.QuoteLiteral(metric)
	}
	return text
}

// Named returns the strategy and the Move.Options that a table's own options amount to.
func Named(rel *catalog.Relation) (catalog.Strategy, string) {
	o, _ := catalog.ParsePlacement(rel.Options) // they were valid when they were set
	strategy := cmp.Or(o.Strategy, catalog.Hash)
	return strategy, optionsText(strategy, o.ShardKey, o.Metric)
}

// isUsers reports whether the table has a placement that advice may replace, and that Helios does not change itself.
func (t *table) isUsers() bool {
	return !slices.ContainsFunc(t.leaves, func(r *catalog.Relation) bool {
		p := r.Placement
		return p.Group != "" || r.Managed() || p.Strategy == catalog.Range || p.Strategy == catalog.Geo
	})
}

func (t *table) addKey(names ...string) {
	if !slices.ContainsFunc(t.keys, func(key []string) bool { return slices.Equal(key, names) }) {
		t.keys = append(t.keys, names)
	}
}

func (t *table) relate(other *table) {
	if other != t && !slices.Contains(t.related, other) {
		t.related, other.related = append(t.related, other), append(other.related, t)
	}
}

var operatorMetrics = map[string]string{"<->": "l2", "<=>": "cosine", "<#>": "ip"}

// addTables finds the tables, and the keys that their definitions suggest.
func (a *Advisor) addTables() {
	for rel := range a.base.Relations() {
		if rel.Kind != catalog.KindTable || rel.Local() || rel.Hidden || rel.Materialized() || rel.Partition != nil || rel.Schema == "helios" {
			continue
		}
		if t := newTable(a.base, rel); t != nil {
			a.tables, a.byOID[rel.OID] = append(a.tables, t), t
			for _, part := range a.base.Descendants(rel) {
				a.byOID[part.OID] = t
			}
		}
	}
	slices.SortStableFunc(a.tables, func(x, y *table) int { return cmp.Compare(y.bytes, x.bytes) })
	for _, t := range a.tables {
		for _, x := range t.leaves[0].AllIndexes() {
			if nums, plain := x.Columns(); plain && x.Primary && !x.Hidden {
				t.addKey(namesOf(t.leaves[0], nums[:1])...)
			} else if op, _ := x.Nearest(); plain && operatorMetrics[op] != "" {
				t.metrics[namesOf(t.leaves[0], nums)[0]] = operatorMetrics[op]
			}
		}
		for _, k := range t.rel.Constraints {
			if parent, ok := a.base.ByOID(k.RefTable); ok && k.Kind == 'f' && a.byOID[parent.OID] != nil {
				a.addReference(t, k, parent)
			}
		}
	}
}

func (a *Advisor) addReference(child *table, k catalog.Constraint, parentRel *catalog.Relation) {
	parent, from, to := a.byOID[parentRel.OID], namesOf(child.rel, k.Columns), namesOf(parentRel, k.RefColumns)
	child.relate(parent)
	for i := range from {
		a.link(column{child, from[i]}, column{parent, to[i]})
		if strings.HasPrefix(k.OnDelete, "set") && (len(k.SetColumns) == 0 || slices.Contains(k.SetColumns, k.Columns[i])) {
			child.updated[from[i]] = true
		}
	}
	child.addKey(from...)
	parent.addKey(to...)
}

// link notes that two columns hold the same kind of value, so that both are keys by which to colocate.
func (a *Advisor) link(x, y column) {
	x.table.addKey(x.name)
	y.table.addKey(y.name)
	a.linked.join(x, y)
}

// optionsOf returns the placements that a table could get instead of its present one.
func (a *Advisor) optionsOf(t *table) []*option {
	if t.options != nil {
		return t.options
	}
	t.options = []*option{}
	a.examine(t, t.present)
	var primary []string // it is named only to replace another key, so that it follows a change of the primary key
	if leaf := t.leaves[0]; !leaf.PrimaryKey.Hidden && slices.ContainsFunc(leaf.Options, func(o sql.Option) bool { return o.Name == "shard_key" }) {
		nums, _ := leaf.PrimaryKey.Columns()
		primary = namesOf(leaf, nums)
	}
	a.addOption(t, optionsText(catalog.Hash, primary, ""))
	for _, key := range t.keys {
		a.addOption(t, optionsText(catalog.Hash, key, ""))
	}
	for _, c := range t.rel.Visible() {
		if metric := t.metrics[c.Name]; metric != "" && types.IsVector(c.Type.OID) {
			a.addOption(t, optionsText(catalog.Vector, []string{c.Name}, metric))
		}
	}
	if t.analyzed && !t.rel.Partitioned() && t.rows <= referenceRows && t.bytes <= a.referenceBytes {
		if a.addOption(t, optionsText(catalog.Reference, nil, "")); t.rows <= singleRows && t.isUsers() {
			a.addOption(t, optionsText(catalog.Single, nil, ""))
		}
	}
	return t.options
}

// addOption adds a placement, unless DDL refuses it or it is known under other options.
func (a *Advisor) addOption(t *table, text string) {
	leaves, err := a.placed(t.leaves, text)
	if err != nil {
		return
	}
	o := optionOf(leaves[0])
	same := func(x *option) bool { return x.strategy == o.strategy && slices.Equal(x.key, o.key) }
	if same(t.present) && (o.strategy != catalog.Vector || o.text == t.present.text) || slices.ContainsFunc(t.options, same) {
		return
	}
	if o.key == nil && t.present.strategy == catalog.Hash && o.primary && t.isUsers() { // SET cannot take a shard key away
		return
	}
	o.text, o.leaves, o.number = text, leaves, len(t.options)+1
	a.examine(t, o)
	t.options = append(t.options, o)
}

// examine gives an option its skew and its veto.
func (a *Advisor) examine(t *table, o *option) {
	if o.strategy != catalog.Hash && o.strategy != catalog.Vector {
		return
	}
	if o.skew = 1; o.primary {
		return
	}
	if o.strategy == catalog.Hash { // cells are balanced when they are trained
		o.skew = t.skew(a.base, o.key, a.shards)
	}
	dated := func(name string) bool {
		c, _ := t.leaves[0].Column(name)
		return slices.Contains([]types.OID{types.DateOID, types.TimestampOID, types.TimestampTZOID}, c.Type.OID)
	}
	switch {
	case !a.countsChanges && slices.ContainsFunc(o.key, func(name string) bool { return t.updated[name] }):
		o.veto = "statements update the key"
	case o.skew == 0:
		o.veto = "the table has no statistics"
	case o.skew > skewMax:
		o.veto = "the rows would be spread unevenly"
	case !slices.ContainsFunc(o.key, func(name string) bool { return !dated(name) }):
		o.veto = "new rows would share a shard"
	}
}

// movingRows returns what it costs that updates move rows to other shards under an option.
func (t *table) movingRows(o *option) (most float64) {
	for _, name := range o.key {
		most = max(most, t.moves[name].total())
	}
	return most
}

// sets is a union-find structure.
type sets[T comparable] map[T]T

func (s sets[T]) find(x T) T {
	for {
		up, ok := s[x]
		if !ok {
			return x
		}
		x = up
	}
}

func (s sets[T]) join(a, b T) {
	if a, b = s.find(a), s.find(b); a != b {
		s[a] = b
	}
}
