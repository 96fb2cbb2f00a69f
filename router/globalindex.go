package router

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

// A unique key that does not say where its row lies, such as the primary key of a
// vector-placed table, is held up by a hidden table, its key table: hashed by the key, with
// the rest of the row's primary key and the slot or cell where the row lies. It is written in
// the same transaction as the row. Two rows with equal keys meet there, under the lock of
// its own primary key; and it leads from a key to its row.

// keyTable is the key table of one unique index.
type keyTable struct {
	rel   *catalog.Relation // the user's
	index *exec.Index
	tableSQL
}

// entry is a row's place in a key table; row nil for a row without.
type entry struct {
	placed
	id string // equal for equal keys
}

// keyTables gives the key tables of a relation, that of the primary key first.
func (s *statement) keyTables(ctx context.Context, rel *catalog.Relation) ([]*keyTable, error) {
	var out []*keyTable
	for _, x := range rel.AllIndexes() {
		if x.Global == 0 {
			continue
		}
		k, err := s.keyTable(ctx, rel, x)
		if err != nil {
			return nil, err
		}
		out = append(out, k)
	}
	return out, nil
}

func (s *statement) keyTable(ctx context.Context, rel *catalog.Relation, x *catalog.Index) (*keyTable, error) {
	cat := s.t.Catalog()
	hidden, ok := cat.ByOID(x.Global)
	if !ok {
		return nil, types.Errorf("XX001", "the global unique index of %q is missing", x.Name)
	}
	ix, err := s.compiled(ctx, rel, x)
	if err != nil {
		return nil, err
	}
	return &keyTable{rel: rel, index: ix, tableSQL: sqlOf(hidden)}, nil
}

// compiled is an index with what makes the keys of a row.
func (s *statement) compiled(ctx context.Context, rel *catalog.Relation, x *catalog.Index) (*exec.Index, error) {
	return exec.CompileIndex(ctx, rel, x, plan.Env{Catalog: s.t.Catalog(), SearchPath: []string{"public"}})
}

// entryOf makes the entry of a row that lies in a slot or cell, if it has one.
func (s *statement) entryOf(k *keyTable, row types.Row, cell uint32) (entry, error) {
	if row == nil {
		return entry{}, nil
	}
	out, err := k.index.KeyRow(row, cell)
	if err != nil || out == nil {
		return entry{}, err
	}
	if k.tableSQL.rel.DigestKey != nil {
		s.zones.remember(digestedKey{out[0].AsBytes(), k.rel, k.index, row})
	}
	at, err := s.place(k.tableSQL.rel, []types.Row{out})
	if err != nil {
		return entry{}, err
	}
	return entry{at[0], k.keyOf(out)}, nil
}

// addKeys adds the entries of new rows to the work, ahead of the rows themselves.
func (s *statement) addKeys(w *work, tables []*keyTable, at []placed) error {
	for _, k := range tables {
		var rows []placed
		for _, p := range at {
			e, err := s.entryOf(k, p.row, p.unit.N)
			if err != nil {
				return err
			}
			if e.row != nil {
				rows = append(rows, e.placed)
			}
		}
		s.addInserts(w, k.tableSQL.rel, rows, false)
	}
	return nil
}

// enter writes the entries of those of the rows whose keys are free, and gives these rows;
// made are those that have an entry. With locate, the same flight finds where the other keys' rows lie.
func (s *statement) enter(ctx context.Context, k *keyTable, at []placed, todo []int, locate bool) (free, made []int, err error) {
	byKey := map[string]int{}
	byShard := map[cluster.ShardID][]types.Row{}
	for _, i := range todo {
		e, err := s.entryOf(k, at[i].row, at[i].unit.N)
		if err != nil {
			return nil, nil, err
		}
		if e.row == nil {
			free = append(free, i)
			continue
		}
		byKey[e.id] = i
		byShard[e.shards[0]] = append(byShard[e.shards[0]], e.row)
	}
	w := s.newLocking()
	for id, list := range byShard {
		for _, st := range k.insert(list, " ON CONFLICT DO NOTHING RETURNING "+k.keyList(), remote.Binary) {
			w.add(id, st, nil, func(a answer) error {
				keys, err := k.keysIn(a)
				for key := range keys {
					if i, ok := byKey[key]; ok {
						made = append(made, i)
					}
				}
				return err
			})
		}
	}
	if locate {
		if err := k.locate(w, at, todo); err != nil {
			return nil, nil, err
		}
	}
	if err := w.run(ctx, false); err != nil {
		return nil, nil, err
	}
	slices.Sort(made)
	free = append(free, made...)
	slices.Sort(free)
	return free, made, nil
}

// remove adds to the work that an entry goes.
func (k *keyTable) remove(w *work, e entry) {
	where, params := k.tableSQL.where(e.row, 1)
	w.add(e.shards[0], remote.Statement{SQL: "DELETE FROM " + k.name + " AS t WHERE " + where, Params: params}, nil, nil)
}

// survives reports whether a row that stays in its unit keeps its entry when some columns are set, given
// by their positions.
func (k *keyTable) survives(set []int) bool {
	key, plain := k.index.Columns()
	primary, _ := k.rel.PrimaryKey.Columns()
	return plain && k.index.Where == nil && !slices.ContainsFunc(slices.Concat(key, primary), func(num int16) bool { return slices.Contains(set, int(num)-1) })
}

// respelled reports whether two entries of equal keys store them differently, as 1.0 and 1.00. Checks compare
// the stored form.
func (k *keyTable) respelled(before, after types.Row) bool {
	n := len(k.tableSQL.rel.Placement.KeyColumns)
	columns := columnTypes(k.tableSQL.rel)[:n]
	return !bytes.Equal(types.AppendRow(nil, columns, before[:n]), types.AppendRow(nil, columns, after[:n]))
}

// follow adds what a change of a row does to its entry: gone with the row or its key, new
// with the new one, or leading to its new place. The last kind is collected in relocated, so that many
// share a statement.
func (k *keyTable) follow(w *work, x exec.Change, old, fresh placed, relocated *changing) error {
	before, err := w.s.entryOf(k, x.Old, old.unit.N)
	if err != nil {
		return err
	}
	after, err := w.s.entryOf(k, x.New, fresh.unit.N)
	if err != nil {
		return err
	}
	if before.row == nil || after.row == nil || before.id != after.id || k.respelled(before.row, after.row) {
		if before.row != nil {
			k.remove(w, before)
		}
		if after.row != nil {
			w.s.addInserts(w, k.tableSQL.rel, []placed{after.placed}, false)
		}
		return nil
	}
	c, differs := relocated, false
	for i := len(k.tableSQL.rel.Placement.KeyColumns); i < len(after.row); i++ {
		if types.Compare(before.row[i], after.row[i]) != 0 {
			if differs = true; !slices.Contains(c.set, i) {
				c.set = append(c.set, i)
			}
		}
	}
	if differs {
		c.s, c.t, c.changes = w.s, k.tableSQL, append(c.changes, exec.Change{Old: before.row, New: after.row})
		c.singly = k.index.Filling || k.index.GlobalFilling || k.index.GlobalDamaged // a shard locks an entry that it does not see only by its key
		c.old, c.fresh = append(c.old, before.placed), append(c.fresh, after.placed)
		c.moves, c.done = append(c.moves, false), append(c.done, false)
	}
	return nil
}

// nameConstraint words a duplicate key found in a key table for the user, who knows the table
// and its constraint.
func nameConstraint(s *statement, rel *catalog.Relation, err error) error {
	cat := s.t.Catalog()
	var e *types.Error
	if !errors.As(s.zones.reveal(err), &e) || e.Code != "23505" {
		return err
	}
	for _, x := range rel.AllIndexes() {
		hidden, ok := cat.ByOID(x.Global)
		if !ok || e.Table != hidden.Name {
			continue
		}
		named, declared := *e, rel.Declared(x)
		named.Schema, named.Table, named.Constraint = rel.Schema, rel.Name, declared.Name
		named.Message = strings.ReplaceAll(e.Message, hidden.PrimaryKey.Name, declared.Name)
		if declared != x { // the values are sort keys
			named.Detail = "Key (" + indexText(rel, declared) + ") already exists."
		} else if _, values, ok := strings.Cut(e.Detail, ")=("); ok {
			named.Detail = "Key (" + indexText(rel, x) + ")=(" + values
		}
		return &named
	}
	return err
}

// indexText names an index's keys as error messages do.
func indexText(rel *catalog.Relation, x *catalog.Index) string {
	var names []string
	for _, key := range x.Keys {
		if key.Column != 0 {
			names = append(names, rel.Columns[key.Column-1].Name)
		} else {
			names = append(names, key.Shown())
		}
	}
	return strings.Join(names, ", ")
}

// locate adds lookups that set placed.existing of some new rows, unless it is set or no row has their key.
// They lock no entry: all who change one have locked its row before.
func (k *keyTable) locate(w *work, at []placed, some []int) error {
	p, err := w.s.r.placer(w.s.m, k.rel)
	if err != nil {
		return err
	}
	space := uint32(0)
	if p.Own() {
		space = k.rel.Space()
	}
	hidden := k.tableSQL.rel
	join := newKeyJoin(k.tableSQL, hidden.PrimaryKey.Keys, column(hidden.Columns[len(hidden.Columns)-1].Name))
	for _, i := range some {
		if at[i].existing != nil {
			continue
		}
		e, err := w.s.entryOf(k, at[i].row, 0)
		if err != nil {
			return err
		}
		if e.row == nil {
			continue
		}
		found := func(values [][]byte) error {
			n, err := parseCell(values[0])
			at[i].existing = &placement.Unit{Space: space, N: n}
			return err
		}
		if !join.take(e.shards[0], nil, keyRequest{row: e.row, found: found}) {
			w.add(e.shards[0], k.cellQuery(e.row), nil, firstRow(found))
		}
	}
	join.addTo(w)
	return nil
}

// cellQuery reads where the row of an entry lies.
func (k *keyTable) cellQuery(entry types.Row) remote.Statement {
	where, params := k.tableSQL.where(entry, 1)
	columns := k.tableSQL.rel.Columns
	return remote.Statement{
		SQL:    "SELECT " + column(columns[len(columns)-1].Name) + " FROM " + k.name + " AS t WHERE " + where,
		Params: params, Result: remote.Binary,
	}
}

func parseCell(raw []byte) (uint32, error) {
	v, err := types.ParseBinary(types.T(types.Int4OID), raw)
	return uint32(v.AsInt()), err
}

// cellTargets finds the cells of the rows that a fragment reads by primary key; done is
// false when it does not.
func (s *statement) cellTargets(ctx context.Context, env *exec.Env, g *plan.Gather, rel *catalog.Relation, found *targetSet) (done bool, err error) {
	conds := primaryKeyConds(g, rel)
	if conds == nil || !rel.PrimaryKey.Locates() {
		return false, nil
	}
	keys, fixed, err := keyValues(ctx, env, plan.Route{Rel: rel, Keys: conds})
	if err != nil || !fixed || len(keys) > lookupsMax {
		return false, err
	}
	cells, err := s.readCells(ctx, rel, rel.PrimaryKey, keys)
	if err != nil {
		return false, err
	}
	for _, cell := range cells {
		id, err := s.owner(placement.Unit{Space: rel.Space(), N: cell})
		if err != nil {
			return false, err
		}
		found.addCell(id, rel.OID, cell)
	}
	if len(found.shards) == 0 { // no such row: any shard says so
		p, err := s.r.placer(s.m, rel)
		if err != nil {
			return false, err
		}
		return true, s.allOwnersOne(p, rel, found)
	}
	return true, nil
}

// lookupsMax bounds the primary keys looked up one by one; with more, all cells are read.
var lookupsMax = threshold.Of("router.lookupsMax", 256, 2, 16)

// primaryKeyConds gives the values that a fragment's only scan fixes the primary key to,
// nil if it does not.
func primaryKeyConds(g *plan.Gather, rel *catalog.Relation) []plan.KeyCond {
	var conds []plan.KeyCond
	scans := 0
	plan.EachNode(g.Fragment, func(n plan.Node) bool {
		scan, ok := n.(*plan.Scan)
		if !ok || scan.Rel.OID != rel.OID {
			return true
		}
		scans++
		if a := scan.Access; a != nil && a.Index.OID == rel.PrimaryKey.OID && len(a.Prefix) == len(rel.PrimaryKey.Keys) {
			conds = a.Prefix
		}
		return true
	})
	if scans != 1 {
		return nil
	}
	return conds
}

// readCells looks keys of a global unique index up at the statement's snapshot.
func (s *statement) readCells(ctx context.Context, rel *catalog.Relation, x *catalog.Index, keys [][]types.Value) ([]uint32, error) {
	k, err := s.keyTable(ctx, rel, x)
	if err != nil {
		return nil, err
	}
	w := s.newWork()
	w.reads = true
	var cells []uint32
	for _, key := range keys {
		row := make(types.Row, len(k.tableSQL.rel.Columns))
		copy(row, k.index.GlobalKey(key))
		at, err := s.place(k.tableSQL.rel, []types.Row{row})
		if err != nil {
			return nil, err
		}
		w.add(at[0].shards[0], k.cellQuery(row), nil, func(a answer) error {
			if len(a.rows) == 0 {
				return nil
			}
			cell, err := parseCell(a.rows[0][0])
			cells = append(cells, cell)
			return err
		})
	}
	return cells, w.run(ctx, false)
}
