package shard

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// A table is checked at one snapshot. Every row must have its entry in each index, and vector and inverted
// indexes must have no other entries. Other indexes may have stale entries of rows that a move copied here
// and that changed later; readers skip those.

// tableCheck is the state of a consistency check of one table's rows and indexes on this shard.
type tableCheck struct {
	s       *source
	cat     *catalog.Catalog
	t       *table
	units   *ownedSet
	entries *txn.Reader
	keys    []globalKeyIndex              // the global unique indexes
	vectors map[types.OID]*vecindex.Index // the vector indexes in memory
	found   exec.TableCheck

	postings map[types.OID]int64 // how many entries the rows should have in each index
}

// globalKeyIndex is a global unique index with the column types of the hidden table that enforces it.
type globalKeyIndex struct {
	*exec.Index
	types []types.Type
}

// CheckTable checks that a table's rows and indexes agree at the current snapshot. It runs outside any
// session.
func (e *Engine) CheckTable(ctx context.Context, table types.OID) (*exec.TableCheck, error) {
	t := &Tx{e: e, c: &conn{info: &session.Info{}, lost: e.lostSpans()}} // it writes and locks nothing
	return t.check(ctx, table)
}

// check compares a table's rows and boundary replicas on this shard with its indexes, and returns the
// findings.
func (t *Tx) check(ctx context.Context, oid types.OID) (*exec.TableCheck, error) {
	found := &exec.TableCheck{}
	err := t.withTableCheck(ctx, oid, func(c *tableCheck) error {
		found = &c.found
		c.units = c.units.withBorders(c.t.Placer.Borders().Has)
		if err := c.open(ctx); err != nil {
			return err
		}
		if err := c.checkRows(ctx); err != nil {
			return err
		}
		for _, x := range c.t.Vectors {
			if err := c.checkVectorEntries(ctx, x); err != nil {
				return err
			}
		}
		return c.countExtraPostings(ctx)
	})
	return found, err
}

// withTableCheck calls look with a tableCheck for the table, if the table exists. It reads at the snapshot that the
// router named. If there is none, it reads at the current snapshot, and calls look again whenever the read must
// restart at a later one.
func (t *Tx) withTableCheck(ctx context.Context, oid types.OID, look func(*tableCheck) error) error {
	if err := t.e.syncOwnership(ctx, t.last); err != nil {
		return err
	}
	for from := (&restartState{}); ; {
		r, err := t.openSnapshot(ctx, t.last, from, true)
		if err != nil {
			return err
		}
		if err = t.checkAt(ctx, oid, r, look); err == nil {
			err = r.checkRestart()
		}
		from.floor = max(from.floor, r.decidedAbove())
		r.close()
		if t.last.Snapshot != 0 || types.CodeOf(err) != shardproto.Restart {
			return sqlError(err)
		}
	}
}

func (t *Tx) checkAt(ctx context.Context, oid types.OID, r *readSnapshot, look func(*tableCheck) error) error {
	// A definition that the snapshot sees may still be prepared here, and all shards must check by the same.
	mark, _, err := r.snap.Get(catalogcache.MarkKey)
	if err != nil {
		return err
	}
	cat, err := awaitBase(ctx, t.e.Shard, uint64(mark.Time))
	if err != nil {
		return err
	}
	rel, ok := cat.ByOID(oid)
	if !ok || !stored(rel) || rel.Kind != catalog.KindTable {
		return nil // it was created after the snapshot, or dropped
	}
	tb, err := t.e.table(ctx, cat, rel)
	if err != nil {
		return err
	}
	c := &tableCheck{s: &source{e: t.e, t: t, r: r, m: t.last}, cat: cat, t: tb, vectors: map[types.OID]*vecindex.Index{}, postings: map[types.OID]int64{}}
	if c.units, err = c.s.units(ctx, tb); err != nil {
		return err
	}
	c.entries = txn.View{Snapshot: r.snap}.Reader()
	defer c.entries.Close()
	if err := look(c); err != nil {
		return err
	}
	return c.s.checkUnitsOwned(c.units)
}

// open prepares the table's indexes for the check, and marks those that are still being built.
func (c *tableCheck) open(ctx context.Context) error {
	for _, x := range c.t.Rel.AllIndexes() {
		if compiled := c.t.Index(x.OID); compiled == nil && x.Global == 0 || compiled != nil && compiled.Unbound {
			continue
		}
		c.found.Index(x.OID).Filling = x.Filling
		if hidden, ok := c.cat.ByOID(x.Global); ok && !x.Filling {
			ix, err := exec.CompileIndex(ctx, c.t.Rel, x, tablecodec.IndexEnv(c.cat, c.t.Rel))
			if err != nil {
				return err
			}
			k := globalKeyIndex{Index: ix}
			for _, col := range hidden.Columns {
				k.types = append(k.types, col.Type)
			}
			c.keys = append(c.keys, k)
		}
	}
	for _, x := range c.t.Vectors {
		ix, err := c.s.e.vectors.Index(ctx, x)
		if err != nil {
			return err
		}
		if ix == nil || !ix.View().State().Ready {
			c.found.Index(x.OID).Filling = true
			continue
		}
		c.vectors[x.OID] = ix
	}
	return nil
}

// checkRows checks every row in the shard's units, and computes the table's checksum where one is needed.
func (c *tableCheck) checkRows(ctx context.Context) error {
	prefix := tablecodec.TablePrefix(c.t.Rel.StorageID())
	it := c.s.r.snap.Scan(prefix, tablecodec.PrefixEnd(prefix), false)
	defer it.Close()
	it.Summaries(storage.AnyLayout)
	for it.Next() {
		v := it.Version()
		unit := tablecodec.UnitOfRowKey(v.Key)
		if !c.units.has(unit) {
			continue
		}
		if c.found.Rows++; c.found.Rows%1024 == 0 && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		whole, err := it.Whole()
		if _, dangling := errors.AsType[*storage.DanglingError](err); dangling {
			c.noteDangling(v.Key)
			continue
		} else if err != nil {
			return err
		}
		row, err := c.t.Decode(whole, nil)
		if err != nil {
			return err
		}
		if c.t.Rel.Hidden && c.t.Rel.Transition == nil { // a global index, not a shadow table
			stored := exec.SumRow(whole)
			c.found.Sum += stored
			c.found.SumToValues += exec.SumValues(row) - stored
		}
		if !c.t.Placer.Spread() {
			c.found.Sum += exec.SumRow(c.t.Encode(row))
		}
		if err := c.checkRow(unit, row); err != nil {
			return err
		}
	}
	return it.Err()
}

// noteDangling counts a row whose vectors are missing.
func (c *tableCheck) noteDangling(key []byte) {
	row := make(types.Row, len(c.t.Types))
	if c.found.Dangling++; c.found.Dangling > 1 {
		return
	}
	c.found.FirstDangling = fmt.Sprintf("the key %x", key)
	if c.t.DecodeKey(row, string(key[tablecodec.IndexPrefixBytes:])) == nil {
		c.found.FirstDangling = exec.KeyText(c.t.Rel, exec.PrimaryKey(c.t.Rel), row)
	}
}

// checkRow verifies that a row has its entries in each local index, and adds its keys to the checksums of the
// global unique indexes.
func (c *tableCheck) checkRow(unit uint32, row types.Row) error {
	for _, k := range c.keys {
		entry, err := k.KeyRow(row, unit)
		if err != nil {
			return err
		}
		if entry != nil && !cluster.IsBorder(unit) {
			x := c.found.Index(k.OID)
			x.Keys++
			stored := exec.SumRow(types.AppendRow(nil, k.types, entry))
			x.KeySum += stored
			x.KeySumToValues += exec.SumValues(entry) - stored
		}
	}
	for _, x := range c.t.Indexes {
		if x.Unbound { // the check of the definitions reports it
			continue
		}
		found := c.found.Index(x.OID)
		if found.Filling {
			continue
		}
		entries, err := c.t.AppendEntries(nil, x, unit, row)
		if err != nil {
			return err
		}
		if len(entries) == 0 {
			continue
		}
		found.Rows++
		c.postings[x.OID] += int64(len(entries))
		there, right := true, true
		for i := 0; i < len(entries) && right; i++ {
			if there, right, err = c.checkEntry(x, entries[i], row); err != nil {
				return err
			}
		}
		switch {
		case right:
			continue
		case there:
			found.Wrong++
		default:
			found.Missing++
		}
		if found.First == "" {
			found.First = exec.KeyText(c.t.Rel, exec.PrimaryKey(c.t.Rel), row)
		}
	}
	return nil
}

// checkEntry reports whether an index entry exists, and whether it matches the row's current values.
func (c *tableCheck) checkEntry(x *tablecodec.Index, e tablecodec.Entry, row types.Row) (there, right bool, err error) {
	stored, there, err := c.entries.Get(e.Key)
	if err != nil || !there || !x.IsVector() {
		there = there && bytes.Equal(stored.Value, e.Value)
		return there, there, err
	}
	vector, _, err := x.VectorOf(row)
	return true, err == nil && c.vectors[x.OID].View().Holds(stored.Value, vector), err
}

// checkVectorEntries counts the entries of a vector index that belong to no row, and compares the stored
// entries with the index in memory.
func (c *tableCheck) checkVectorEntries(ctx context.Context, x *tablecodec.Index) error {
	found, ix := c.found.Index(x.OID), c.vectors[x.OID]
	if ix == nil {
		return nil
	}
	prefix := tablecodec.IndexPrefix(x.StorageID())
	c.s.e.applying.Lock() // take both at one instant, since rows may change lists at any time
	view := ix.View()
	it := c.s.r.snap.Scan(prefix, binary.BigEndian.AppendUint32(slices.Clone(prefix), vecindex.Meta), false)
	c.s.e.applying.Unlock()
	defer it.Close()
	superseded := map[string]bool{}
	for key := range view.Superseded(uint64(c.s.r.at)) {
		superseded[key] = true
	}
	settled := func(key []byte) bool { return !superseded[string(key)] && !view.IsUndecided(string(key)) }
	var entries int64
	var sum uint64
	for it.Next() {
		v := it.Version()
		key := v.Key[tablecodec.IndexPrefixBytes:]
		if !c.units.has(binary.BigEndian.Uint32(key)) {
			continue
		}
		if entries++; entries%1024 == 0 && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if settled(key) {
			sum += sumEntry(vecindex.Op{Key: key, Value: v.Value, Time: uint64(v.Time)})
		}
	}
	if err := it.Err(); err != nil {
		return err
	}
	found.Extra = entries - (found.Rows - found.Missing)
	if at := uint64(c.s.r.at); view.Serves(at) {
		all, err := view.Each(at, func(op vecindex.Op) {
			if c.units.has(binary.BigEndian.Uint32(op.Key)) && settled(op.Key) {
				sum -= sumEntry(op)
			}
		})
		if err != nil {
			return err
		}
		found.Stale = all && sum != 0
	}
	return nil
}

func sumEntry(op vecindex.Op) uint64 {
	b := binary.BigEndian.AppendUint64(slices.Clone(op.Key), op.Time)
	return exec.SumRow(append(b, op.Value...))
}

// listCopies lists a batch of the replicas in a boundary cell, starting at the primary key from. Each has the
// cell of its original row, and a checksum instead of its columns.
func (c *tableCheck) listCopies(cell uint32, from []byte) (out placement.BorderRows, err error) {
	prefix := tablecodec.UnitPrefix(c.t.Rel.StorageID(), cell)
	it := c.s.r.snap.Scan(slices.Concat(prefix, from), tablecodec.PrefixEnd(prefix), false)
	defer it.Close()
	for size := 0; it.Next(); {
		key := slices.Clone(it.Version().Key[len(prefix):])
		if len(out.Copies) == copiesMost || size >= copiesBytes {
			out.Next = key
			break
		}
		row, err := c.t.Decode(it.Version().Value, nil)
		if err != nil {
			return out, err
		}
		home, err := c.t.Placer.Row(row)
		if err != nil {
			return out, err
		}
		out.Copies, size = append(out.Copies, placement.Copy{Cell: home.N, Key: key, Sum: exec.SumRow(c.t.Encode(row))}), size+len(key)
	}
	return out, it.Err()
}

// checkOriginals compares listed replicas of a boundary cell with their original rows on this shard. A replica
// also counts as wrong if it is in a cell where a change of its row would not look for it.
func (c *tableCheck) checkOriginals(cell uint32, copies []placement.Copy) (found exec.CopyCheck, err error) {
	for _, x := range copies {
		found.Copies++
		stored, there, err := c.entries.Get(append(tablecodec.UnitPrefix(c.t.Rel.StorageID(), x.Cell), x.Key...))
		if err != nil {
			return found, err
		}
		if !there {
			found.Extra++
			continue
		}
		row, err := c.t.Decode(stored.Value, nil)
		if err != nil {
			return found, err
		}
		if own, ok := c.t.Placer.CopyOf(x.Cell, row); !ok || own.Cell != cell || exec.SumRow(c.t.Encode(row)) != x.Sum {
			found.Add(exec.CopyCheck{Wrong: 1, First: exec.KeyText(c.t.Rel, exec.PrimaryKey(c.t.Rel), row)})
		}
	}
	return found, nil
}

// checkFunctions returns the SQL functions with which routers and nodes have a primary check its tables and
// boundary replicas.
func (e *Engine) checkFunctions() []*builtin.Func {
	ofCell := []types.OID{types.Int8OID, types.ByteaOID}
	return []*builtin.Func{
		checkFunction("check_table", nil, func(ctx context.Context, t *Tx, table types.OID, _ []types.Value) (any, error) {
			return t.check(ctx, table)
		}),
		checkFunction("list_copies", ofCell, func(ctx context.Context, t *Tx, table types.OID, a []types.Value) (any, error) {
			var found placement.BorderRows
			err := t.withTableCheck(ctx, table, func(c *tableCheck) (err error) {
				found, err = c.listCopies(uint32(a[0].AsInt()), a[1].AsBytes())
				return err
			})
			return found, err
		}),
		checkFunction("check_copies", ofCell, func(ctx context.Context, t *Tx, table types.OID, a []types.Value) (any, error) {
			copies, err := readCopies(a[1])
			if err != nil {
				return nil, err
			}
			var found exec.CopyCheck
			err = t.withTableCheck(ctx, table, func(c *tableCheck) (err error) {
				found, err = c.checkOriginals(uint32(a[0].AsInt()), copies)
				return err
			})
			return found, err
		}),
	}
}

// checkFunction builds a SQL function that runs find on the table in its first argument, and returns the
// findings as JSON.
func checkFunction(name string, args []types.OID, find func(ctx context.Context, t *Tx, table types.OID, args []types.Value) (any, error)) *builtin.Func {
	return primaryQuery(name, types.TextOID, append([]types.OID{types.OIDOID}, args...), func(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
		t := c.tx()
		if t == nil {
			return types.Null, types.Errorf("25P01", "helios.%s needs a transaction", name)
		}
		found, err := find(ctx, t, types.OID(a[0].AsInt()), a[1:])
		if err != nil {
			return types.Null, err
		}
		text, err := json.Marshal(found)
		return types.Text(string(text)), err
	})
}
