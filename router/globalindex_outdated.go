package router

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// An outdated global index may lack the entry of a row, and may have one under a key that its row no longer has.
// So a statement that gives rows new keys first compares the entries of those keys with the table, and corrects them.
// The index then decides as usual.

// keyReconciler corrects the entries of some keys in one outdated global index.
type keyReconciler struct {
	s       *statement
	k       *globalIndex
	doubted map[string]*doubtedKey // by entry.id
}

// doubtedKey is a key whose entry may be wrong.
type doubtedKey struct {
	entry             // that a new row needs
	values  types.Row // of the index's keys
	stored  types.Row // the entry that the index has, or nil
	holders []placed  // the rows that have the key
	right   bool      // stored is the entry of one of them
}

// reconcileKeysMax bounds the keys of one search, so that its parameters fit into a statement.
var reconcileKeysMax = threshold.Of("router.reconcileKeysMax", 1024, 2, 16)

func isOutdated(k *globalIndex) bool { return k.index.Outdated }

// reconcileNewRows corrects the entries for the keys of new rows in those global indexes that are outdated.
func reconcileNewRows(ctx context.Context, s *statement, indexes []*globalIndex, at []placed) error {
	for _, k := range indexes {
		if !k.index.Outdated {
			continue
		}
		if _, err := reconcileKeys(ctx, s, k, placedRows(at)); err != nil {
			return err
		}
	}
	return nil
}

// reconcileChanges is reconcileNewRows for the keys that updates set. It returns 23505 for a key that several rows
// have, because the batch could take its only entry away from one of them.
func reconcileChanges(ctx context.Context, c *changeBatch) error {
	for _, k := range c.keys {
		if !k.index.Outdated {
			continue
		}
		var rekeyed []types.Row
		for _, x := range c.changes {
			before, err := c.s.entryOf(k, x.Old, 0)
			if err != nil {
				return err
			}
			after, err := c.s.entryOf(k, x.New, 0)
			if err != nil {
				return err
			}
			if after.row != nil && after.id != before.id {
				rekeyed = append(rekeyed, x.New)
			}
		}
		duplicate, err := reconcileKeys(ctx, c.s, k, rekeyed)
		if err != nil {
			return err
		}
		if duplicate != nil {
			return exec.DuplicateKey(k.rel, k.index, duplicate)
		}
	}
	return nil
}

// reconcileKeys corrects the entries for the keys of some rows. It returns a stored row that shares one of these keys
// with another, or nil.
func reconcileKeys(ctx context.Context, s *statement, k *globalIndex, rows []types.Row) (duplicate types.Row, err error) {
	for some := range slices.Chunk(rows, reconcileKeysMax) {
		r := &keyReconciler{s: s, k: k, doubted: map[string]*doubtedKey{}}
		if err := r.run(ctx, some); err != nil {
			return nil, err
		}
		for _, key := range r.doubted {
			if len(key.holders) > 1 {
				duplicate = key.holders[0].row
			}
		}
	}
	return duplicate, nil
}

// run leaves the keys that it has corrected in r.doubted. It locks rows only for those.
func (r *keyReconciler) run(ctx context.Context, rows []types.Row) error {
	for _, row := range rows {
		if err := r.doubt(row); err != nil {
			return err
		}
	}
	if mayBeTaken, err := r.probe(ctx); !mayBeTaken || err != nil {
		return err
	}
	if err := r.requireSnapshot(ctx); err != nil {
		return err
	}
	for _, locking := range []string{"", " FOR NO KEY UPDATE"} {
		if err := r.readHolders(ctx, locking); err != nil {
			return err
		}
		maps.DeleteFunc(r.doubted, func(_ string, key *doubtedKey) bool { return key.isSound() })
		if len(r.doubted) == 0 {
			return nil
		}
	}
	w := r.s.newBatch()
	w.every = true
	var unentered []placed
	for _, key := range r.doubted {
		if key.right {
			continue
		}
		if key.stored != nil {
			r.k.remove(w, key.entry)
		}
		unentered = append(unentered, key.holders...)
	}
	if err := w.run(ctx, false); err != nil {
		return err
	}
	return enterRows(ctx, r.s, r.k, unentered, func(placed) error { return nil })
}

// isSound reports whether the index says all about the key, and will go on doing so whoever deletes a row.
func (key *doubtedKey) isSound() bool {
	free := key.stored == nil && len(key.holders) == 0
	return free || key.right && len(key.holders) == 1
}

func (r *keyReconciler) doubt(row types.Row) error {
	e, err := r.s.entryOf(r.k, row, 0)
	if err != nil || e.row == nil {
		return err
	}
	key := &doubtedKey{entry: e}
	for _, compute := range r.k.index.Values {
		v, err := compute(row)
		if err != nil {
			return err
		}
		key.values = append(key.values, v)
	}
	r.doubted[e.id] = key
	return nil
}

// probe reads the stored entries of the keys, and asks the shards whether rows may have them. It returns false if all
// keys are free, which spares most writes a scan of the table.
func (r *keyReconciler) probe(ctx context.Context) (mayBeTaken bool, err error) {
	if len(r.doubted) == 0 {
		return false, nil
	}
	w := r.s.newBatch()
	r.addEntryReads(w)
	if r.s.r.o.protocol() < protocol.IndexRebuilds {
		return true, w.run(ctx, false)
	}
	var encoded []types.Value
	for _, key := range r.doubted {
		var value []byte
		for i, part := range r.k.index.Keys {
			value = types.AppendKey(value, key.values[i], part.Desc, part.NullsFirst)
		}
		encoded = append(encoded, types.Bytes(value))
	}
	values := param(types.T(types.ArrayOf(types.ByteaOID)), types.NewArray(types.ByteaOID, encoded))
	for _, id := range serving(r.s.m) {
		st := remote.Statement{SQL: shardproto.MayHaveKeys, Params: []remote.Param{oidParam(r.k.index.OID), values}}
		w.add(id, st, nil, firstRow(func([][]byte) error {
			mayBeTaken = true
			return nil
		}))
	}
	err = w.run(ctx, false)
	for _, key := range r.doubted {
		mayBeTaken = mayBeTaken || key.stored != nil
	}
	return mayBeTaken, err
}

// requireSnapshot gives a statement that reads no table a snapshot, and reads the entries again at it. Entries and rows
// can be compared only at one time, and the deletion of an entry must restart if another writer has replaced it since.
func (r *keyReconciler) requireSnapshot(ctx context.Context) (err error) {
	s := r.s
	if s.at != 0 {
		return nil
	}
	if s.at, s.covered, err = s.r.snapshot(ctx); err != nil {
		return err
	}
	s.mode = shardproto.Pinned
	w := s.newBatch()
	r.addEntryReads(w)
	return w.run(ctx, false)
}

// addEntryReads adds the lookups of the keys' stored entries to w.
func (r *keyReconciler) addEntryReads(w *writeBatch) {
	hidden := r.k.tableSQL
	selects, columns := selectList(hidden.rel, visibleAttrs(hidden.rel))
	for _, key := range r.doubted {
		key.stored = nil
		where, params := hidden.where(key.row, 1)
		text := "SELECT " + selects + " FROM " + hidden.name + " AS t WHERE " + where
		w.add(key.shards[0], remote.Statement{SQL: text, Params: params, Result: remote.Binary}, nil, firstRow(func(raw [][]byte) (err error) {
			key.stored, err = decode(columns, raw)
			return err
		}))
	}
}

// readHolders scans the table on all shards for the rows that have the keys.
func (r *keyReconciler) readHolders(ctx context.Context, locking string) error {
	for _, key := range r.doubted {
		key.holders, key.right = nil, false
	}
	selects, columns := wholeRow(r.k.rel)
	where, params := r.condition()
	text := "SELECT " + selects + " FROM " + sqlOf(r.k.rel).name + " AS t WHERE " + where + locking
	w := r.s.newBatch()
	w.every = true
	for _, id := range serving(r.s.m) {
		w.add(id, remote.Statement{SQL: text, Params: params, Result: remote.Binary, Once: true}, nil, func(a answer) error {
			for _, raw := range a.rows {
				row, slot, err := decodeWholeRow(r.k.rel, columns, raw)
				if err == nil {
					err = r.noteHolder(placed{row: row, unit: placement.Unit{N: uint32(slot)}})
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
	}
	return w.run(ctx, false)
}

func (r *keyReconciler) noteHolder(p placed) error {
	e, err := r.s.entryOf(r.k, p.row, p.unit.N)
	if key := r.doubted[e.id]; key != nil && e.row != nil {
		key.holders = append(key.holders, p)
		key.right = key.right || string(exec.KeyID(key.stored)) == string(exec.KeyID(e.row))
	}
	return err
}

// condition selects the rows that have the keys. For an index of several columns it may select others, too.
func (r *keyReconciler) condition() (where string, params []remote.Param) {
	x := r.k.index
	var all []string
	for i, part := range x.Keys {
		text := quoteStored(part.Expr)
		if part.Column != 0 {
			text = column(r.k.rel.Columns[part.Column-1].Name)
		}
		var list []string
		for _, key := range r.doubted {
			params = append(params, param(x.Types[i], key.values[i]))
			list = append(list, "$"+strconv.Itoa(len(params)))
		}
		matches := text + " IN (" + strings.Join(list, ", ") + ")"
		if x.NullsNotDistinct {
			matches = "(" + matches + " OR " + text + " IS NULL)"
		}
		all = append(all, matches)
	}
	if x.Index.Where != "" {
		all = append(all, quoteStored(x.Index.Where))
	}
	return strings.Join(all, " AND "), params
}
