package router

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// A unique key that does not determine its row's unit, such as the primary key of a vector-placed table, is
// enforced by a global unique index. That is a hidden table, hashed by the key, whose entries hold the rest
// of the row's primary key and the row's slot or cell. An entry is written in the same transaction as its
// row. Two rows with equal keys therefore conflict on the hidden table's primary key, and a lookup there
// leads from a key to its row.

// globalIndex is one global unique index: the user's table and index, and the hidden table that stores the
// entries.
type globalIndex struct {
	rel   *catalog.Relation // the indexed table
	index *exec.Index
	tableSQL
}

// entry is a row's entry in a global index, with the unit and the shards that store the entry. The field row is
// nil if the indexed row needs no entry.
type entry struct {
	placed
	id string // equal for equal keys
}

// globalIndexes returns the global unique indexes of a relation, that of the primary key first.
func (s *statement) globalIndexes(ctx context.Context, rel *catalog.Relation) ([]*globalIndex, error) {
	var out []*globalIndex
	for _, x := range rel.AllIndexes() {
		if x.Global == 0 {
			continue
		}
		k, err := s.globalIndex(ctx, rel, x)
		if err != nil {
			return nil, err
		}
		out = append(out, k)
	}
	return out, nil
}

func (s *statement) globalIndex(ctx context.Context, rel *catalog.Relation, x *catalog.Index) (*globalIndex, error) {
	cat := s.t.Catalog()
	hidden, ok := cat.ByOID(x.Global)
	if !ok {
		return nil, types.Errorf("XX001", "the global unique index of %q is missing", x.Name)
	}
	ix, err := s.compileIndex(ctx, rel, x)
	if err != nil {
		return nil, err
	}
	return &globalIndex{rel: rel, index: ix, tableSQL: sqlOf(hidden)}, nil
}

// compileIndex compiles an index's expressions and predicate, so that the router can compute a row's keys.
func (s *statement) compileIndex(ctx context.Context, rel *catalog.Relation, x *catalog.Index) (*exec.Index, error) {
	return exec.CompileIndex(ctx, rel, x, binder.Env{Catalog: s.t.Catalog(), SearchPath: []string{"public"}})
}

// entryOf builds the global index entry of a row that is stored in the given slot or cell. The entry is empty
// if row is nil or is not indexed.
func (s *statement) entryOf(k *globalIndex, row types.Row, cell uint32) (entry, error) {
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

// addKeys adds the inserts of new rows' global index entries to w. Callers add them before the rows
// themselves.
func (s *statement) addKeys(w *writeBatch, tables []*globalIndex, at []placed) error {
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

// insertEntries inserts the global index entries of the rows at positions todo, skipping keys that are taken.
// free lists the positions without a conflict, including rows that need no entry, and made lists those for
// which it has inserted an entry. With locate, the same round trip looks up the units of the conflicting rows.
func (s *statement) insertEntries(ctx context.Context, k *globalIndex, at []placed, todo []int, locate bool) (free, made []int, err error) {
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
	w := s.newLockingBatch()
	for id, list := range byShard {
		for _, st := range k.insert(list, " ON CONFLICT DO NOTHING RETURNING "+k.keyList(), remote.Binary) {
			w.add(id, st.Statement, nil, func(a answer) error {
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

// remove adds the DELETE of an entry to w.
func (k *globalIndex) remove(w *writeBatch, e entry) {
	where, params := k.tableSQL.where(e.row, 1)
	w.add(e.shards[0], remote.Statement{SQL: "DELETE FROM " + k.name + " AS t WHERE " + where, Params: params}, nil, nil)
}

// survives reports whether a row's entry is certain to stay unchanged by an update that assigns the columns at
// positions set and leaves the row in its unit. It is always false for a partial index or an index on an
// expression.
func (k *globalIndex) survives(set []int) bool {
	key, plain := k.index.Columns()
	primary, _ := k.rel.PrimaryKey.Columns()
	return plain && k.index.Where == nil && !slices.ContainsFunc(slices.Concat(key, primary), func(num int16) bool { return slices.Contains(set, int(num)-1) })
}

// mayBeBackfilled reports whether the index may lack entries, which other transactions add for the rows that they lock.
func (k *globalIndex) mayBeBackfilled() bool {
	incomplete := k.index.Filling || k.index.GlobalFilling
	return incomplete || k.index.GlobalDamaged || k.index.Outdated
}

// respelled reports whether two entries of equal keys store them differently, as 1.0 and 1.00. Checks compare
// the stored form.
func (k *globalIndex) respelled(before, after types.Row) bool {
	n := len(k.tableSQL.rel.Placement.KeyColumns)
	columns := columnTypes(k.tableSQL.rel)[:n]
	return !bytes.Equal(types.AppendRow(nil, columns, before[:n]), types.AppendRow(nil, columns, after[:n]))
}

// addChange adds the index maintenance for one row change to w: it deletes the old entry and inserts the new
// one. If the key is unchanged and only the row's location or primary key differs, it appends an update to
// relocated instead, so that the caller can send many such updates in one statement.
func (k *globalIndex) addChange(w *writeBatch, x exec.Change, old, fresh placed, relocated *changeBatch) error {
	before, err := w.s.entryOf(k, x.Old, old.unit.N)
	if err != nil {
		return err
	}
	after, err := w.s.entryOf(k, x.New, fresh.unit.N)
	if err != nil {
		return err
	}
	rekeyed := before.row == nil || after.row == nil || before.id != after.id
	// A probe of an outdated index asks each shard at its own time, so only an entry shows it a row that is moving.
	needsEntry := k.index.Outdated && old.unit != fresh.unit
	if rekeyed || needsEntry || k.respelled(before.row, after.row) {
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
		c.singly = k.mayBeBackfilled() // a shard locks an entry that it cannot see only when asked by key
		c.old, c.fresh = append(c.old, before.placed), append(c.fresh, after.placed)
		c.moves, c.done = append(c.moves, false), append(c.done, false)
	}
	return nil
}

// nameConstraint rewrites a duplicate key error from a global index's hidden table so that it names the
// user's table and constraint. It returns other errors unchanged.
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

// indexText formats an index's key columns as error messages show them.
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

// locate adds index lookups to w for the new rows at the positions some. Each lookup that finds an entry sets
// the row's placed.existing to the unit of the conflicting row. Rows that have that field set are skipped. The
// lookups lock no entry, because a transaction that changes an entry has first locked the indexed row.
func (k *globalIndex) locate(w *writeBatch, at []placed, some []int) error {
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

// cellQuery returns the query that reads the slot or cell stored in the entry with a given key.
func (k *globalIndex) cellQuery(entry types.Row) remote.Statement {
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

// cellTargets adds to found the cells of the rows that a fragment reads by primary key, which it looks up in
// the global index. done is false if the fragment does not read that way.
func (s *statement) cellTargets(ctx context.Context, env *exec.Env, g *ir.Gather, rel *catalog.Relation, found *targetSet) (done bool, err error) {
	conds := primaryKeyConds(g, rel)
	if conds == nil || !rel.PrimaryKey.Locates() {
		return false, nil
	}
	keys, fixed, err := keyValues(ctx, env, ir.Route{Rel: rel, Keys: conds})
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
	if len(found.shards) == 0 { // no such row: any one shard returns the empty result
		p, err := s.r.placer(s.m, rel)
		if err != nil {
			return false, err
		}
		return true, s.addAnyOwner(p, rel, found)
	}
	return true, nil
}

// lookupsMax bounds the primary keys that a read looks up in a global index. With more, it reads all cells.
var lookupsMax = threshold.Of("router.lookupsMax", 256, 2, 16)

// primaryKeyConds returns the conditions by which a fragment's only scan of rel fixes the whole primary key,
// or nil.
func primaryKeyConds(g *ir.Gather, rel *catalog.Relation) []ir.KeyCond {
	var conds []ir.KeyCond
	scans := 0
	ir.EachNode(g.Fragment, func(n ir.Node) bool {
		scan, ok := n.(*ir.Scan)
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

// readCells looks keys up in a global unique index at the statement's snapshot, and returns the slots or
// cells of the rows that exist.
func (s *statement) readCells(ctx context.Context, rel *catalog.Relation, x *catalog.Index, keys [][]types.Value) ([]uint32, error) {
	k, err := s.globalIndex(ctx, rel, x)
	if err != nil {
		return nil, err
	}
	w := s.newBatch()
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
