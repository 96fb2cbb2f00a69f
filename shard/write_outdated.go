package shard

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// An outdated unique index may have a row under another value than the row has now, so its entries cannot prove that
// a value is free. Every write stores current entries, so no row becomes unindexed any more. A primary therefore reads
// the table once, and remembers the values of the unindexed rows. Only a write of such a value searches the table.

// unindexedMax bounds the values that are remembered for an index, at 8 bytes each. Beyond it, all count as unindexed.
var unindexedMax = threshold.Of("shard.unindexedMax", 4<<20, 1, 8)

// outdatedKey searches an outdated unique index and its table for a value.
type outdatedKey struct {
	s *source
	t *table
	x *tablecodec.Index
}

// findHolder is source.findValueHolder that also finds the rows which an outdated index lacks. For those it returns the
// entry that they should have.
func findHolder(ctx context.Context, s *source, t *table, e tablecodec.Entry, except []byte, resolve storage.Resolver) ([]byte, error) {
	other, err := s.findValueHolder(t, e, except, resolve)
	if other != nil || err != nil || !e.Index.Outdated {
		return other, err
	}
	return outdatedKey{s, t, e.Index}.findUnindexed(ctx, e, except, resolve)
}

// findUnindexed searches the table for another row with e's value, if an unindexed row may have it.
func (k outdatedKey) findUnindexed(
	ctx context.Context, e tablecodec.Entry, except []byte, resolve storage.Resolver,
) (holder []byte, err error) {
	if suspect, err := k.s.e.unindexed.of(k).mayHave(ctx, k, e.Prefix); !suspect || err != nil {
		return nil, err
	}
	sn := k.s.e.store().Snapshot(k.s.e.store().Visible(), func(in storage.Intent) (hlc.Timestamp, error) {
		if in.Staged { // as in findValueHolder
			return 0, nil
		}
		return resolve(in)
	})
	defer sn.Close()
	for from := tablecodec.TablePrefix(k.t.Rel.StorageID()); from != nil && holder == nil && err == nil; {
		from, err = k.scanPart(ctx, from, func(_ *txn.Reader, key []byte, stored tablecodec.Entry) error {
			isOwn := bytes.Equal(stored.Key, e.Key) || bytes.Equal(stored.Key, except)
			if isOwn || !bytes.Equal(stored.Prefix, e.Prefix) {
				return nil
			}
			live, err := k.s.isLiveEntry(k.t, k.x, stored.Key)
			if live {
				holder = stored.Key
			} else if err == nil { // the version may be prepared, about which resolve decides
				_, _, err = sn.Get(key)
			}
			return err
		})
	}
	return holder, err
}

// entryVisitor takes the key of a row, the entry that the row should have, and a reader of the same snapshot.
type entryVisitor func(stored *txn.Reader, key []byte, e tablecodec.Entry) error

// scanPart visits some committed rows from a key on, and the versions that prepared transactions have written among
// them. It returns the key at which to continue, or nil at the end.
func (k outdatedKey) scanPart(ctx context.Context, from []byte, visit entryVisitor) (next []byte, err error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	end := tablecodec.PrefixEnd(tablecodec.TablePrefix(k.t.Rel.StorageID()))
	at, metIntent := k.s.e.store().Visible(), false
	asCommitted := func(in storage.Intent) (hlc.Timestamp, error) {
		if in.Staged {
			return 0, nil
		}
		metIntent = true
		return at, nil
	}
	next, err = k.scan(k.s.e.store().Snapshot(at, asCommitted), from, end, fillPartRows, visit)
	if err != nil || !metIntent {
		return next, err
	}
	if next != nil {
		end = next
	}
	_, err = k.scan(k.s.e.store().Snapshot(k.s.e.store().Visible(), skipIntents), from, end, -1, visit)
	return next, err
}

// scan visits the rows of a key range, and closes sn. It stops after limit rows, unless that is negative, and then
// returns the key of the next.
func (k outdatedKey) scan(sn *storage.Snapshot, from, to []byte, limit int, visit entryVisitor) (next []byte, err error) {
	defer sn.Close()
	view := txn.View{Snapshot: sn}
	stored := view.Reader()
	defer stored.Close()
	it := view.Summaries(k.x.Summaries).Scan(from, to, false)
	defer it.Close()
	for n := 0; it.Next(); n++ {
		key := it.Row().Key
		if n == limit {
			return slices.Clone(key), nil
		}
		if e, ok := k.entryOf(key, it.Row().Value); ok {
			if err := visit(stored, key, e); err != nil {
				return nil, err
			}
		}
	}
	return nil, it.Err()
}

// entryOf returns the entry of a stored row, if its value must be unique. A row that predates a conversion, or for
// which the expression fails, has no value.
func (k outdatedKey) entryOf(key, value []byte) (e tablecodec.Entry, ok bool) {
	row, err := k.t.Decode(value, nil)
	if err != nil {
		return e, false
	}
	e, in, err := k.t.Entry(k.x, tablecodec.UnitOfRowKey(key), row)
	return e, err == nil && in && e.Distinct()
}

// mayHave reports whether a row on this shard may have the value that an entry's prefix encodes.
func (k outdatedKey) mayHave(ctx context.Context, prefix []byte) (bool, error) {
	// The table is read before the index, or a row that a rebuild enters in between would be found in neither.
	unindexed, err := k.s.e.unindexed.of(k).mayHave(ctx, k, prefix)
	if err != nil {
		return false, err
	}
	metIntent := false
	sn := k.s.e.store().Snapshot(k.s.e.store().Visible(), func(storage.Intent) (hlc.Timestamp, error) {
		metIntent = true
		return 0, nil
	})
	defer sn.Close()
	it := txn.View{Snapshot: sn, Tx: k.s.t.tx}.Scan(prefix, tablecodec.PrefixEnd(prefix), false)
	defer it.Close()
	if it.Next() || it.Err() != nil || metIntent {
		return true, it.Err()
	}
	// The search refuses an unindexed row that is only prepared, which the router would not see.
	_, err = k.findUnindexed(ctx, tablecodec.Entry{Prefix: prefix}, nil, refusePrepared)
	return unindexed, err
}

// mayHaveKeys implements helios.may_have_keys(index, values). It returns false if no row here has one of the encoded
// values in an outdated unique index.
func mayHaveKeys(ctx context.Context, t *Tx, args []types.Value) (types.Value, error) {
	if err := cmp.Or(t.e.pipeline.Serving(), t.e.syncOwnership(ctx, t.last)); err != nil {
		return types.Null, err
	}
	cat, index := t.Catalog(), types.OID(args[0].AsInt())
	rel, _, ok := cat.TableOfIndex(index)
	if !ok {
		return types.Bool(true), nil // the router's next request finds its catalog stale
	}
	tb, err := t.e.table(ctx, cat, rel)
	if err != nil {
		return types.Null, err
	}
	k := outdatedKey{&source{e: t.e, t: t}, tb, tb.Index(index)}
	if k.x == nil || !k.x.Outdated {
		return types.Bool(true), nil
	}
	for _, v := range args[1].AsArray().Elems {
		if found, err := k.mayHave(ctx, append(tablecodec.IndexPrefix(k.x.StorageID()), v.AsBytes()...)); found || err != nil {
			return types.Bool(true), err
		}
	}
	return types.Bool(false), nil
}

// unindexedValues holds the hashes of the values that the unindexed rows of one index have.
type unindexedValues struct {
	turn   chan struct{} // guards the other fields; a wait for it can be cancelled
	next   []byte        // the first row that is not read yet, or nil
	hashes []uint64      // sorted once all rows are read
}

// mayHave reports whether an unindexed row may have a value. It first reads the rest of the table, so a statement that
// is cancelled leaves its progress to the next.
func (u *unindexedValues) mayHave(ctx context.Context, k outdatedKey, prefix []byte) (bool, error) {
	select {
	case u.turn <- struct{}{}:
		defer func() { <-u.turn }()
	case <-ctx.Done():
		return false, context.Cause(ctx)
	}
	for u.next != nil && len(u.hashes) <= unindexedMax {
		next, err := k.scanPart(ctx, u.next, u.noteIfUnindexed)
		if err != nil {
			return false, err
		}
		if u.next = next; next == nil {
			slices.Sort(u.hashes)
		}
	}
	_, found := slices.BinarySearch(u.hashes, exec.SumRow(prefix))
	return found || u.next != nil, nil
}

func (u *unindexedValues) noteIfUnindexed(stored *txn.Reader, _ []byte, e tablecodec.Entry) error {
	_, indexed, err := stored.Get(e.Key)
	if err == nil && !indexed {
		u.hashes = append(u.hashes, exec.SumRow(e.Prefix))
	}
	return err
}

// unindexedCache holds the unindexedValues of a shard's outdated indexes. It is safe for concurrent use.
type unindexedCache struct {
	mu struct {
		syncutil.Mutex
		term    uint32 // after a failover, the store may lack entries that it had
		byIndex map[unindexedScope]*unindexedValues
	}
}

// unindexedScope identifies an index as a transaction sees it.
type unindexedScope struct {
	index   catalog.StorageID
	definer txn.ID // the transaction, if it has changed the table's definition
}

// of returns the values of k's index, which may not be read yet.
func (c *unindexedCache) of(k outdatedKey) *unindexedValues {
	scope := unindexedScope{index: k.x.StorageID()}
	if k.s.t.defines(k.t.Rel) {
		scope.definer = k.s.t.tx.ID
	}
	term, _ := k.s.e.Leading()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.byIndex == nil || c.mu.term != term {
		c.mu.term, c.mu.byIndex = term, map[unindexedScope]*unindexedValues{}
	}
	if u := c.mu.byIndex[scope]; u != nil {
		return u
	}
	for other := range c.mu.byIndex {
		if other.index == scope.index && other.definer != 0 { // one transaction at a time defines a table
			delete(c.mu.byIndex, other)
		}
	}
	u := &unindexedValues{turn: make(chan struct{}, 1), next: tablecodec.TablePrefix(k.t.Rel.StorageID())}
	c.mu.byIndex[scope] = u
	return u
}

// forget frees the values of an index that has been rebuilt.
func (c *unindexedCache) forget(index catalog.StorageID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.mu.byIndex, unindexedScope{index: index})
}
