package ddl

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// place decides where the table's rows live, gives it a hidden key if it has none, and
// unique keys that do not say where a row lies their key tables.
func (b *builder) place(o catalog.PlacementOptions) error {
	if b.rel.Temp { // its rows are in the session
		if o.Given || o.Copies > 0 {
			return notYet("placing a temporary table", "Its rows are local to the session. Omit the placement options.")
		}
		if b.rel.PrimaryKey == nil {
			b.hideKey()
		}
		return nil
	}
	p, err := b.placement(grouper{b}.withDefaults(o))
	if err != nil {
		return err
	}
	if b.rel.Partitioned() { // the options are for new partitions; this placement needs no units or key tables
		if b.rel.Placement = partitionedPlacement(p); b.rel.PrimaryKey == nil {
			b.hideKey()
		}
		return nil
	}
	b.rel.Placement = p
	if err := b.setCopies(o.Copies); err != nil {
		return err
	}
	if b.rel.PrimaryKey == nil {
		b.hideKey()
	}
	if p.Strategy == catalog.Hash {
		err := b.colocate(o.ColocateWith)
		if err != nil && (grouper{b}).waivesColocation(o.ColocateWith) {
			err = b.colocate(nil)
		}
		if err != nil {
			return err
		}
	}
	b.rel.Placement.Ordered = wantsOrder(b.env, b.rel)
	return b.addKeyTables()
}

// partitionedPlacement returns what a partitioned table keeps of the placement of its new partitions.
func partitionedPlacement(of catalog.Placement) catalog.Placement {
	p := catalog.Placement{Strategy: catalog.Reference}
	if of.Auto {
		p.Auto, p.Group = true, of.Group
	}
	return p
}

// hideKey gives a table without a primary key its hidden one, which also places its rows where
// nothing else does.
func (b *builder) hideKey() {
	p := &b.rel.Placement
	switch {
	case b.hiddenKey != nil:
		b.rel.PrimaryKey = b.hiddenKey
	case b.rel.Region.ID != 0:
		b.addRowID(nil) // regions may place the table differently, and must identify its rows alike
	case p.Strategy == catalog.Hash, p.Strategy == catalog.Range:
		b.addRowID(p.KeyColumns)
	case p.Strategy == catalog.Geo:
		b.addRowID([]int16{p.ZoneColumn})
	default:
		b.addRowID(nil)
	}
	if p.Strategy == catalog.Hash && len(p.KeyColumns) == 0 {
		row, _ := b.rel.RowID()
		p.KeyColumns = []int16{row.Num}
	}
}

// setCopies says what share of the rows may have a copy. Routers make them by and by.
func (b *builder) setCopies(share float64) error {
	p := &b.rel.Placement
	if share > 0 && p.Strategy != catalog.Vector {
		return types.Errorf("22023", "parameter %q needs a table that is placed by vector", "helios.border_copies").
			WithHint("Set helios.strategy = 'vector', too.")
	}
	if p.Copies != share {
		p.Copies = share
		p.DropBorders()
	}
	return nil
}

// placesRows tells whether the values of a column say where rows lie. Of a table placed by vectors
// the primary key does for rows that have no trained cell.
func (b *builder) placesRows(col *catalog.Column) bool {
	primary, _ := b.rel.PrimaryKey.Columns()
	return slices.Contains(placeColumns(b.rel), col.Num) || b.rel.Placement.Strategy == catalog.Vector && slices.Contains(primary, col.Num)
}

// placeAgain holds that a column which has got another type can still be in the shard key, which
// was of a class.
func (b *builder) placeAgain(col *catalog.Column, class []types.OID) (err error) {
	p := b.rel.Placement
	switch {
	case placesByVector(b.rel, col) && !b.env.Alone:
		return untrain(b)
	case !slices.Contains(p.KeyColumns, col.Num):
		return nil
	case p.Strategy == catalog.Range:
		splitAt := p.SplitAt
		p.SplitAt = nil
		b.rel.Placement, err = b.rangePlacement(p, p.KeyColumns, splitAt)
		return err
	}
	if err := checkOrdered(col.Type); err != nil {
		return err
	}
	if _, err := b.hashPlacement(p, p.KeyColumns); err != nil {
		return err
	}
	return b.colocateAgain(class)
}

// placement reads the options against the columns.
func (b *builder) placement(o catalog.PlacementOptions) (catalog.Placement, error) {
	p := catalog.Placement{Strategy: o.Strategy, Chosen: o.Given}
	key, err := b.optionColumns("helios.shard_key", o.ShardKey)
	if err != nil {
		return p, err
	}
	if p.Strategy == "" {
		p.Strategy = catalog.Hash
		if len(key) == 1 && types.IsVector(b.rel.Columns[key[0]-1].Type.OID) {
			p.Strategy = catalog.Vector
		}
	}
	switch p.Strategy {
	case catalog.Hash:
		return b.hashPlacement(p, key)
	case catalog.Range:
		return b.rangePlacement(p, key, o.SplitAt)
	case catalog.Geo:
		return b.geoPlacement(p, key, o)
	case catalog.Vector:
		return b.vectorPlacement(p, key, o)
	case catalog.Single, catalog.Auto:
		return grouper{b}.place(p, o)
	}
	return p, nil
}

// withoutFormerStrategy returns a table's options without those that belong to its present strategy
// alone, if the options that are being set name another strategy.
func withoutFormerStrategy(options []sql.Option, present catalog.Strategy, set []sql.Option) []sql.Option {
	value := func(name string) string {
		for _, o := range set {
			if o.Namespace == "helios" && o.Name == name && o.Value != nil {
				return strings.ToLower(strings.TrimSpace(*o.Value))
			}
		}
		return ""
	}
	next := catalog.Strategy(value("strategy"))
	if next == "" || next == present {
		return options
	}
	// A shard key serves hash and range alike, and names the column of a new geo placement. A vector
	// column serves no other strategy, and no other column serves that one.
	keepsKey := next != catalog.Reference && next != catalog.Single && next != catalog.Auto && value("zone_column") == "" &&
		next != catalog.Vector && present != catalog.Vector
	return slices.DeleteFunc(options, func(o sql.Option) bool {
		return o.Namespace == "helios" && !catalog.IsConflictOption(o) && (o.Name != "shard_key" || !keepsKey)
	})
}

func (b *builder) optionColumns(option string, names []string) ([]int16, error) {
	var nums []int16
	for _, name := range names {
		c, ok := b.rel.Column(name)
		switch {
		case !ok || c.Hidden:
			return nil, types.Errorf("42703", "column %q named in %s does not exist", name, option)
		case slices.Contains(nums, c.Num):
			return nil, types.Errorf("42701", "column %q appears twice in %s", name, option)
		case c.Generated != 0:
			return nil, types.Errorf("0A000", "generated column %q cannot be in %s", name, option)
		}
		nums = append(nums, c.Num)
	}
	return nums, nil
}

func (b *builder) hashPlacement(p catalog.Placement, key []int16) (catalog.Placement, error) {
	for _, num := range key {
		if c := b.rel.Columns[num-1]; types.IsVector(c.Type.OID) || c.Type.OID == types.SparsevecOID || !types.Comparable(c.Type.OID) {
			return p, types.Errorf("0A000", "a column of type %s cannot be hashed", types.FormatType(c.Type)).
				WithHint("For a vector use helios.strategy = 'vector'.")
		}
	}
	if key == nil && b.rel.PrimaryKey != nil {
		if key, _ = b.rel.PrimaryKey.Columns(); len(key) > 1 {
			key = b.parentKey(key)
		}
	}
	p.KeyColumns = key
	return p, nil
}

// parentKey narrows a primary key of several columns to those that say where the row of a parent
// lies, if it begins with one: the lines of an order then lie beside the order, and together.
func (b *builder) parentKey(primary []int16) []int16 {
	for _, k := range b.foreign {
		columns, err := foreignColumns(b.rel, k.Columns)
		if err != nil {
			continue
		}
		parent, err := b.cat().ResolveVisible(b.env.SearchPath, k.RefTable)
		if err != nil || parent.Placement.Strategy != catalog.Hash || parent.PrimaryKey == nil {
			continue // what is wrong is told when the key is made
		}
		to, _ := parent.PrimaryKey.Columns()
		if len(k.RefColumns) > 0 {
			if to, err = foreignColumns(parent, k.RefColumns); err != nil {
				continue
			}
		}
		var key []int16
		for _, num := range parent.Placement.KeyColumns {
			if at := slices.Index(to, num); at >= 0 && at < len(columns) && slices.Contains(primary, columns[at]) {
				key = append(key, columns[at])
			}
		}
		if len(key) == len(parent.Placement.KeyColumns) && slices.Contains(key, primary[0]) {
			return key
		}
	}
	return primary
}

func (b *builder) rangePlacement(p catalog.Placement, key []int16, splitAt []string) (catalog.Placement, error) {
	if key == nil && b.rel.PrimaryKey != nil {
		key, _ = b.rel.PrimaryKey.Columns()
	}
	if len(key) != 1 {
		return p, types.Errorf("22023", "strategy \"range\" needs one column as helios.shard_key")
	}
	p.KeyColumns = key
	c := b.rel.Columns[key[0]-1]
	if err := checkOrdered(c.Type); err != nil {
		return p, err
	}
	var last types.Value
	for i, text := range splitAt {
		v, err := types.ParseText(c.Type, text, b.io())
		if err != nil {
			return p, types.Errorf("22023", "invalid value in helios.split_at: %q", text).
				WithDetail("%s", types.AsError(err).Message)
		}
		if i > 0 && types.Compare(last, v) >= 0 {
			return p, types.Errorf("22023", "values of helios.split_at must ascend: %q is not above %q", text, splitAt[i-1])
		}
		last = v
		p.SplitAt = append(p.SplitAt, types.ToText(c.Type, v))
	}
	return p, nil
}

func (b *builder) geoPlacement(p catalog.Placement, key []int16, o catalog.PlacementOptions) (catalog.Placement, error) {
	zone, err := b.optionColumns("helios.zone_column", []string{o.ZoneColumn})
	if err != nil {
		return p, err
	}
	if key != nil && !slices.Equal(key, zone) {
		return p, types.Errorf("22023", "with strategy \"geo\" helios.shard_key must be the zone column or be omitted")
	}
	p.ZoneColumn = zone[0]
	c := b.rel.Columns[zone[0]-1]
	listed := map[string]string{} // the zone of each value, however it is spelled
	for _, z := range o.Zones {
		next := catalog.Zone{Name: z.Name}
		for _, text := range z.Values {
			v, err := types.ParseText(c.Type, text, b.io())
			if err != nil {
				return p, types.Errorf("22023", "invalid value in helios.zones: %q", text).
					WithDetail("%s", types.AsError(err).Message)
			}
			key := string(types.AppendCanonical(nil, v, c.Type))
			if other, ok := listed[key]; ok && other != z.Name {
				return p, types.Errorf("22023", "helios.zones has the value %q in zones %q and %q", text, other, z.Name)
			}
			listed[key] = z.Name
			next.Values = append(next.Values, types.ToText(c.Type, v))
		}
		p.Zones = append(p.Zones, next)
	}
	return p, nil
}

func (b *builder) vectorPlacement(p catalog.Placement, key []int16, o catalog.PlacementOptions) (catalog.Placement, error) {
	if key == nil {
		for _, c := range b.rel.Visible() {
			if types.IsVector(c.Type.OID) {
				key = append(key, c.Num)
			}
		}
	}
	if len(key) != 1 {
		return p, types.Errorf("22023", "strategy \"vector\" needs one vector column as helios.shard_key")
	}
	c := b.rel.Columns[key[0]-1]
	if c.Type.OID == types.SparsevecOID || c.Type.OID == types.BitOID {
		return p, types.Errorf("0A000", "rows cannot be placed by a column of type %s", types.FormatType(c.Type)).
			WithHint("Place them by a column of type vector or halfvec, or by the primary key.")
	}
	if !types.IsVector(c.Type.OID) {
		return p, types.Errorf("22023", "strategy \"vector\" needs a vector column, %q is of type %s", c.Name, types.FormatType(c.Type))
	}
	p.VectorColumn = c.Num
	p.NumCentroids, p.Metric, p.State = o.NumCentroids, b.chooseMetric(c.Num, o.Metric), catalog.Untrained
	return p, nil
}

// colocate finds the group of tables whose equal keys are on one shard: by default that
// of the first table whose key hashes alike.
func (b *builder) colocate(with sql.Name) error {
	class := b.rel.KeyClass()
	found, highest := b.cat().ColocationGroups(b.rel)
	switch {
	case len(with) == 1 && with[0] == "none":
		found, b.rel.Placement.Alone = b.restoredGroup(), true
	case len(with) > 0:
		other, err := b.cat().ResolveVisible(b.env.SearchPath, with)
		if err != nil {
			return err
		}
		if other.Home() != 0 {
			return types.Errorf("22023", "cannot colocate %q with %q, which is on a single shard", b.rel.Name, other.Name).
				WithHint("Add helios.strategy = 'single', or give %s a shard key first.", sql.QuoteIdent(other.Name))
		}
		if other.Placement.Strategy != catalog.Hash || !slices.Equal(other.KeyClass(), class) {
			return types.Errorf("22023", "cannot colocate %q with %q: their shard keys are of different types", b.rel.Name, other.Name)
		}
		found, b.rel.Placement.Alone = other.Placement.ColocationID, other.Placement.Alone
	}
	if found == 0 {
		found = highest + 1
	}
	b.rel.Placement.ColocationID = found
	return nil
}

// colocateAgain finds another group for a table whose shard key is no longer of a class.
func (b *builder) colocateAgain(class []types.OID) error {
	switch {
	case b.rel.Placement.Strategy != catalog.Hash || slices.Equal(b.rel.KeyClass(), class):
		return nil
	case b.rel.Placement.Alone:
		return b.colocate(sql.Name{"none"})
	}
	b.rel.Options = slices.DeleteFunc(b.rel.Options, func(o sql.Option) bool { return o.Name == "colocate_with" })
	return b.colocate(nil)
}
