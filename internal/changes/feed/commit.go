package feed

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// Commit is everything that was committed at one timestamp, on all shards: one transaction, or
// several concurrent ones. A consumer applies its definitions, then its truncations, then Changes.
type Commit struct {
	Time        hlc.Timestamp
	Catalog     *catalog.Catalog // of all databases, including this commit's definitions
	Before      *catalog.Catalog // the same without them
	CatalogRows []catalog.Change
	Definitions []history.Definition // those with a statement
	Truncated   []types.OID
	// Rewritten are those of Truncated whose rows were only converted or given another key. Their
	// truncation and inserts are no changes for a consumer that has its own table definitions.
	Rewritten []types.OID
	// Converted are those, and the ones that the commit has also written.
	Converted []types.OID
	// Backfilled are tables without a primary key that got new columns. Each of their rows has a change.
	Backfilled []types.OID
	Marks      []Mark // that changed

	tables map[types.OID]*tablecodec.Table // compiled for Catalog
	source history.Source
	memory exec.Memory
	spools [classes]*exec.Spool

	splittable int // those of its ordered updates that may become a delete and an insert
}

// Op is what happened to a row.
type Op byte

// Kinds of changes.
const (
	Insert Op = 'I'
	Update Op = 'U'
	Delete Op = 'D'
	// Message is no change of a row: Table is nil, Key is the message's prefix, and New its content.
	Message Op = 'M'
)

// Change is a change of one row: its net change, unless Options.Ordered is set. Table.Decode reads both stored rows.
type Change struct {
	Op        Op
	Table     *tablecodec.Table
	Key       []byte // the encoded primary key
	Old, New  []byte // nil before an insert, and after a delete
	Rewritten bool   // the insert only puts back a row that a rewrite of the table has converted

	oldKey []byte // of an update that was stored as a delete and an insert, otherwise nil
}

// formerKey returns the primary key of Old.
func (ch Change) formerKey() []byte {
	if ch.oldKey != nil {
		return ch.oldKey
	}
	return ch.Key
}

// Classes of changes, which are spooled apart.
const (
	deletes = iota
	updates
	rekeys // updates that change a unique key
	inserts
	events // changes of any kind that have an order
	classes
)

// read takes the items at the commit's timestamp from m.
func (c *Commit) read(ctx context.Context, source history.Source, m *merger, o Options) error {
	var emptied, truncated, rewritten []types.OID
	for it, ok := m.current(); ok && it.Time() == c.Time && it.Kind() <= history.KindCatalog; it, ok = m.current() {
		if it.Kind() == history.KindCatalog {
			c.CatalogRows = append(c.CatalogRows, catalog.Change{Key: it.Body(), Value: it.New})
		} else if d, err := history.Decode[history.Definition](it.New); err != nil {
			return err
		} else if o.Database == 0 || d.Database == o.Database {
			truncated = append(truncated, slices.DeleteFunc(slices.Clone(d.Emptied), func(oid types.OID) bool { return slices.Contains(d.Rewritten, oid) })...)
			c.Backfilled, rewritten = append(c.Backfilled, d.Backfilled...), append(rewritten, d.Rewritten...)
			if emptied = append(emptied, d.Emptied...); d.Statement != "" {
				d.Relocated, d.Rewritten, d.Backfilled = nil, nil, nil
				c.Definitions = append(c.Definitions, d)
			} else if last := len(c.Definitions) - 1; last >= 0 { // the rest of an ALTER TABLE
				c.Definitions[last].Defaults = append(c.Definitions[last].Defaults, d.Defaults...)
			}
		}
		if err := m.advance(ctx); err != nil {
			return err
		}
	}
	if len(c.CatalogRows) > 0 {
		next, err := c.Catalog.Apply(uint64(c.Time), c.CatalogRows)
		if err != nil {
			return err
		}
		c.Catalog, c.tables = next, map[types.OID]*tablecodec.Table{}
	}
	slices.Sort(emptied)
	c.Truncated = slices.DeleteFunc(slices.Compact(emptied), func(oid types.OID) bool {
		rel, ok := c.Catalog.ByOID(oid)
		return !ok || rel.Hidden
	})
	c.Rewritten = slices.DeleteFunc(slices.Clone(c.Truncated), func(oid types.OID) bool { return slices.Contains(truncated, oid) })
	c.Converted, c.source = slices.Clone(c.Rewritten), source
	return c.readRows(ctx, source, m, o, rewritten)
}

// readRows spools the commit's rows and messages. A row's events follow its versions. rewritten are the tables that any
// of the commit's definitions has rewritten, whose events are of use only in a rewriteJoin.
func (c *Commit) readRows(ctx context.Context, source history.Source, m *merger, o Options, rewritten []types.OID) error {
	folds := newFolding(c, o.Replays && len(c.Definitions) > 0)
	defer folds.close()
	join, joins := rewriteJoin{commit: c, folds: folds, source: source}, o.Ordered && !o.Replays
	defer join.close()
	for it, ok := m.current(); ok && it.Time() == c.Time; it, ok = m.current() {
		e, isEvent := it.Event()
		if isEvent && e.Op == history.EventMessage {
			if err := cmp.Or(c.addMessage(e, o), m.advance(ctx)); err != nil {
				return err
			}
			continue
		}
		var err error
		net, changed := Change{Key: e.PrimaryKey}, false
		if isEvent { // the row exists neither before nor after the commit
			net.Table, err = c.Table(ctx, e.Table)
		} else {
			net, changed, err = c.readVersions(ctx, m, c.Converted)
		}
		if err != nil {
			return err
		}
		oid := net.Table.Rel.OID
		if joins && slices.Contains(c.Converted, oid) {
			err = join.read(ctx, m, net, changed)
		} else {
			row := rowChain{folds: folds, net: net, changed: changed}
			err = row.read(ctx, m, o.Ordered && !slices.Contains(rewritten, oid))
		}
		if err != nil {
			return err
		}
	}
	if joins {
		if err := join.finish(ctx, c.Converted); err != nil {
			return err
		}
	}
	return folds.finish(ctx)
}

// readVersions takes one row's net change from m. A row that changed its unit comes as two adjacent items; changed is
// false if it has only moved. converted are the tables that the commit has rewritten.
func (c *Commit) readVersions(ctx context.Context, m *merger, converted []types.OID) (net Change, changed bool, err error) {
	it, _ := m.current()
	oid, key, _ := it.Row()
	table, err := c.Table(ctx, oid)
	if err = cmp.Or(err, m.advance(ctx)); err != nil {
		return net, false, err
	}
	net = Change{Table: table, Key: key, Old: it.Old, New: it.New, Rewritten: it.Old == nil && slices.Contains(converted, oid)}
	if it.Old != nil && len(it.Old) == 0 { // a write beside the rewrite
		c.Rewritten = slices.DeleteFunc(c.Rewritten, func(other types.OID) bool { return other == oid })
		net.Old = nil
		return net, net.New != nil, nil
	}
	next, ok := m.current()
	if !ok || slices.Contains(c.Truncated, oid) || !isOneRow(table.Rel, it, next) {
		return net, true, nil
	}
	if net.Old == nil {
		net.Old = next.Old
	} else {
		net.New = next.New
	}
	equal, err := sameRow(table, net.Old, net.New)
	return net, !equal || slices.Contains(c.Backfilled, oid), cmp.Or(err, m.advance(ctx))
}

// isOneRow reports whether two adjacent items are the two units of a row that has moved. Releases up to 0.5.0 could
// give rows in different units the same hidden key: two items that both have an old or a new row are such rows.
func isOneRow(rel *catalog.Relation, a, b history.Item) bool {
	if same := len(a.Key) - 4; len(a.Key) != len(b.Key) || !bytes.Equal(a.Key[:same], b.Key[:same]) {
		return false
	}
	bothOld, bothNew := a.Old != nil && b.Old != nil, a.New != nil && b.New != nil
	return !rel.PrimaryKey.Hidden || !bothOld && !bothNew
}

// Table returns a table of the commit's catalog, compiled for decoding.
func (c *Commit) Table(ctx context.Context, oid types.OID) (*tablecodec.Table, error) {
	if t := c.tables[oid]; t != nil {
		return t, nil
	}
	rel, ok := c.Catalog.ByOID(oid)
	if !ok {
		return nil, types.Errorf("XX000", "table %d has changes at %v, but no definition", oid, c.Time)
	}
	t, err := tablecodec.CompileColumns(ctx, c.Catalog, rel)
	if err == nil {
		c.tables[oid] = t
	}
	return t, err
}

// sameRow reports whether two stored rows hold the same values. Their bytes may still differ, if
// columns were added or dropped between the two writes.
func sameRow(t *tablecodec.Table, a, b []byte) (bool, error) {
	if a == nil || b == nil || bytes.Equal(a, b) {
		return a != nil && b != nil, nil
	}
	differ, err := differIn(t, a, b, func(c *catalog.Column) bool { return !c.Dropped })
	return !differ, err
}

// differIn reports whether two stored rows differ in any of the chosen columns.
func differIn(t *tablecodec.Table, a, b []byte, chosen func(*catalog.Column) bool) (bool, error) {
	var encoded [2][]byte
	for i, stored := range [2][]byte{a, b} {
		row, err := t.Decode(stored, nil)
		if err != nil {
			return false, err
		}
		for n := range row {
			if !chosen(&t.Rel.Columns[n]) {
				row[n] = types.Null
			}
		}
		encoded[i] = t.Encode(row)
	}
	return !bytes.Equal(encoded[0], encoded[1]), nil
}

// changesKey reports whether an update may change the row's entry in a unique index.
func changesKey(ch Change) (bool, error) {
	indexes := ch.Table.Rel.Indexes
	if !slices.ContainsFunc(indexes, func(x *catalog.Index) bool { return x.Unique }) {
		return false, nil
	}
	return differIn(ch.Table, ch.Old, ch.New, func(c *catalog.Column) bool {
		return slices.ContainsFunc(indexes, func(x *catalog.Index) bool { return x.Unique && indexReads(x, c) })
	})
}

func (c *Commit) add(ch Change) error {
	class := updates
	switch {
	case ch.New == nil:
		class = deletes
	case ch.Old == nil:
		class = inserts
	default:
		if rekeyed, err := changesKey(ch); err != nil {
			return err
		} else if rekeyed {
			class = rekeys
		}
	}
	return c.spool(class, ch)
}

// spool adds a change to its class, with more columns behind those that changeOf reads.
func (c *Commit) spool(class int, ch Change, more ...types.Value) error {
	if c.spools[class] == nil {
		c.spools[class] = exec.NewSpool(c.memory)
	}
	var table types.OID
	if ch.Table != nil {
		table = ch.Table.Rel.OID
	}
	row := types.Row{
		types.Int(int64(table)), types.Bytes(ch.Key), bytesOrNull(ch.Old), bytesOrNull(ch.New), types.Bool(ch.Rewritten), bytesOrNull(ch.oldKey),
	}
	return c.spools[class].Add(append(row, more...))
}

func bytesOrNull(b []byte) types.Value {
	if b == nil {
		return types.Null
	}
	return types.Bytes(b)
}

func (c *Commit) count(class int) int {
	if c.spools[class] == nil {
		return 0
	}
	return c.spools[class].Len()
}

// Len returns an upper bound of the number of changes that Changes reports, and 0 for none.
func (c *Commit) Len() int {
	n := c.count(deletes) + c.count(updates) + c.count(rekeys) + c.count(inserts) + c.count(events) + c.splittable
	if c.count(rekeys) > 1 {
		n += c.count(rekeys)
	}
	return n
}

// Changes calls f with the net deletes, then updates, then inserts, and last with the changes that have an
// order: see Options.Ordered. That is the same at every reading. Applied one by one, they violate no unique index. Where
// no order ensures that, as in a swap of two values, one update of the cycle is split into a delete and an insert.
func (c *Commit) Changes(ctx context.Context, f func(Change) error) error {
	return c.ChangesSplitting(ctx, func(*catalog.Relation) bool { return true }, f)
}

// ChangesSplitting is Changes, but splits updates only in the tables that maySplit accepts.
func (c *Commit) ChangesSplitting(ctx context.Context, maySplit func(*catalog.Relation) bool, f func(Change) error) error {
	order, err := c.orderRekeys(ctx)
	if err != nil {
		return err
	}
	if err := c.each(ctx, order, maySplit, f); err != nil {
		return err
	}
	step := jointUpdates{Commit: c.empty(), maySplit: maySplit, emit: f}
	defer step.close()
	if err := c.eachOrdered(ctx, step.take); err != nil {
		return err
	}
	return step.flush(ctx)
}

// empty returns a Commit without changes that can hold some of c's.
func (c *Commit) empty() Commit {
	return Commit{Catalog: c.Catalog, tables: c.tables, memory: c.memory}
}

// NetChanges is Changes for a consumer that writes rows as a set, without Options.Ordered: every update stays one.
func (c *Commit) NetChanges(ctx context.Context, f func(Change) error) error {
	return c.each(ctx, rekeyOrder{}, func(*catalog.Relation) bool { return false }, f)
}

func (c *Commit) each(ctx context.Context, order rekeyOrder, maySplit func(*catalog.Relation) bool, f func(Change) error) error {
	for _, pass := range [...]struct {
		class int
		op    Op
	}{{deletes, Delete}, {rekeys, Delete}, {updates, Update}, {rekeys, Update}, {rekeys, Insert}, {inserts, Insert}} {
		err := c.eachOf(ctx, pass.class, pass.op, func(i int, ch Change) error {
			if pass.class == rekeys && (order.has(i) || maySplit(ch.Table.Rel) == (pass.op == Update)) {
				return nil
			}
			return f(ch)
		})
		if err == nil && pass.class == updates {
			err = c.eachSorted(ctx, order, f)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *Commit) eachSorted(ctx context.Context, order rekeyOrder, f func(Change) error) error {
	for _, i := range order.sorted {
		row, err := c.spools[rekeys].Row(int(i))
		if err := cmp.Or(err, context.Cause(ctx)); err != nil {
			return err
		}
		if err := f(c.changeOf(row, Update)); err != nil {
			return err
		}
	}
	return nil
}

// eachOf calls f with the changes of a class as an operation, and with their positions in the spool.
func (c *Commit) eachOf(ctx context.Context, class int, op Op, f func(int, Change) error) error {
	if c.spools[class] == nil {
		return nil
	}
	i := -1
	return eachSpooled(ctx, c.spools[class].Read(), func(row types.Row) error {
		i++
		return f(i, c.changeOf(row, op))
	})
}

func (c *Commit) changeOf(spooled types.Row, op Op) Change {
	ch := Change{Op: op, Table: c.tables[types.OID(spooled[0].AsInt())], Key: spooled[1].AsBytes(), Rewritten: spooled[4].AsBool()}
	if op != Insert && op != Message {
		ch.Old = spooled[2].AsBytes()
	}
	if op != Delete {
		ch.New = spooled[3].AsBytes()
	}
	switch oldKey := spooled[5]; {
	case oldKey.IsNull():
	case op == Delete:
		ch.Key = oldKey.AsBytes()
	case op == Update:
		ch.oldKey = oldKey.AsBytes()
	}
	return ch
}

func (c *Commit) close() {
	for _, s := range c.spools {
		if s != nil {
			s.Close() //nolint:errcheck // a temporary file
		}
	}
	c.spools = [classes]*exec.Spool{}
}

// indexReads reports whether an index's entries depend on a column.
func indexReads(x *catalog.Index, c *catalog.Column) bool {
	return mentions(x.WhereExpr(), c.Name) || slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool {
		return k.Column == c.Num || mentions(k.ParsedExpr(), c.Name)
	})
}

func mentions(e sql.Expr, column string) (found bool) {
	if e == nil {
		return false
	}
	sql.Inspect(e, func(n any) bool {
		ref, ok := n.(*sql.ColumnRef)
		found = found || ok && slices.Contains(ref.Parts, column)
		return !found
	})
	return found
}
