package search

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/types"
)

var (
	// ownKeysMax bounds the transaction's own rows that an overlay lists. It streams more.
	ownKeysMax = threshold.Of("search.ownKeysMax", 4000, 4, 128)
	// undecidedMax is the number of rows written by prepared transactions up to which a search first computes their
	// distances, instead of looking up the transactions' outcomes. A lookup takes a round trip to the coordinator shard, and
	// may wait for its commit.
	undecidedMax = threshold.Of("search.undecidedMax", 16, 1, 4)
)

// overlay has the rows for which only the store can answer: the transaction's own, those of prepared transactions that the
// snapshot may see, and those that an order lacks. The index skips them. Few are read together with its hits, and many are
// streamed after them.
type overlay struct {
	s           *search
	keys        map[string]bool // without the table's prefix
	undecided   []preparedKey   // those of keys whose transaction's outcome has not been looked up
	anyPrepared bool
	own         *ownStream      // nil unless the transaction has written many rows
	prepared    *preparedStream // nil unless prepared transactions have, or the order is far behind
}

// preparedKey is a row's key, without the table's prefix, that a prepared transaction has written.
type preparedKey struct{ gid, key string }

// newOverlay returns the overlay of an order's selection, or of the lists if c is nil.
func newOverlay(ctx context.Context, s *search, c *candidate) (*overlay, error) {
	o := &overlay{s: s}
	var indexed map[string]vecindex.KeySet
	for gid, keys := range s.index.Prepared() {
		if indexed == nil {
			indexed = map[string]vecindex.KeySet{}
		}
		indexed[gid] = keys
		if err := o.addPrepared(gid, keys, tablecodec.IndexPrefix(s.x.StorageID())); err != nil {
			return nil, err
		}
	}
	for _, rows := range s.unordered {
		if c == nil || isSameSet(rows.Keys, indexed[rows.GID]) || seeded("an order lists its prepared rows") {
			continue
		}
		if err := o.addPrepared(rows.GID, rows.Keys, tablecodec.TablePrefix(s.Table.Rel.StorageID())); err != nil {
			return nil, err
		}
	}
	if o.addOwn(); o.prepared != nil { // the stream then omits the rows that fail the filter
		if err := s.matches.list(ctx, o.prepared.count()); err != nil {
			return nil, err
		}
	}
	if c != nil {
		if o.addKeys(c.selection.Uncertain); len(c.selection.Noted) > 0 {
			o.stream(vecindex.SortedKeys(c.selection.Noted))
			o.prepared.onlyNoted = len(o.prepared.parts) == 1
		}
	}
	return o, nil
}

func isSameSet(a, b vecindex.KeySet) bool {
	return a.First == b.First && a.Last == b.Last && slices.Equal(a.Listed, b.Listed)
}

func (o *overlay) addKeys(keys []string) {
	if o.keys == nil && len(keys) > 0 {
		o.keys = make(map[string]bool, len(keys))
	}
	for _, key := range keys {
		o.keys[key] = true
	}
}

// addPrepared adds the rows of a prepared transaction, or of one part of it. prefix is that of its intents.
func (o *overlay) addPrepared(gid string, keys vecindex.KeySet, prefix []byte) error {
	o.anyPrepared = true
	if !keys.IsSpan() && !slices.ContainsFunc(keys.Listed, o.s.ownsKey) {
		return nil // its coordinator shard need not be available
	}
	if !keys.IsSpan() && len(o.undecided)+keys.Count <= undecidedMax {
		for _, key := range keys.Listed {
			o.undecided = append(o.undecided, preparedKey{gid, key})
		}
		o.addKeys(keys.Listed)
		return nil
	}
	hidden, err := o.s.Source.View().Snapshot.Hides(gid, append(prefix, keys.First...))
	if !hidden && err == nil {
		o.stream(keys)
	}
	return err
}

func (o *overlay) stream(keys vecindex.KeySet) {
	if o.prepared == nil {
		o.prepared = &preparedStream{preparedKeys: preparedKeys{o: o}, reader: o.s.reader}
	}
	o.prepared.parts = append(o.prepared.parts, keys)
}

func (o *overlay) addOwn() {
	tx := o.s.Source.View().Tx
	if tx.Writes() == 0 {
		return
	}
	prefix, many := tablecodec.TablePrefix(o.s.Table.Rel.StorageID()), tx.Spilled()
	var written []string
	for key := range tx.Written(prefix, tablecodec.PrefixEnd(prefix)) {
		if many = many || len(written) == ownKeysMax; many {
			break
		}
		written = append(written, key[len(prefix):])
	}
	if many {
		o.own = &ownStream{reader: o.s.reader, key: prefix}
	} else {
		o.addKeys(written)
	}
}

// skips reports whether the index is to pass over a row.
func (o *overlay) skips(key string) bool {
	return !o.s.ownsKey(key) || len(o.keys) > 0 && o.keys[key] || o.prepared != nil && o.prepared.has(key) || o.own.has(key)
}

// continueFrom is called when the index has answered a query. It drops the keys that cannot matter, and lets the streams
// test their rows against what was found.
func (o *overlay) continueFrom(q vecindex.Query, found vecindex.Found) error {
	if o.own == nil && o.prepared == nil {
		return o.dropDistant(found)
	}
	sieve := o.s.index.Sieve(q, found)
	if o.prepared != nil {
		o.prepared.begin(sieve)
	}
	if o.own == nil {
		return o.dropDistant(found)
	}
	o.own.sieve = sieve
	maps.DeleteFunc(o.keys, func(key string, _ bool) bool { return o.own.has(key) })
	return o.own.err
}

// dropDistant removes the undecided keys whose rows are too far away to be in the result, whether or not their prepared
// transaction commits.
func (o *overlay) dropDistant(found vecindex.Found) error {
	s, view := o.s, o.s.Source.View()
	if len(o.undecided) == 0 || view.Tx.Writes() > 0 { // this transaction may have written a third version
		return nil
	}
	distant := func(value []byte) bool {
		vector, _, _ := s.Table.StoredVector(s.x, nil, value) // reading the row reports a failure
		return s.index.Excludes(found, s.query, vector)
	}
	var committed *storage.Snapshot
	for _, p := range o.undecided {
		row := s.storedKey(p.key)
		intent, ok, err := s.Store.IntentAt(row) // read the intent first: if it is resolved meanwhile, it shows up as a version
		if err != nil {
			return err
		}
		if !ok || intent.GID != p.gid || !intent.Tombstone && !distant(intent.Value) {
			continue
		}
		if committed == nil {
			committed = s.Store.Snapshot(view.Snapshot.Time(), func(storage.Intent) (hlc.Timestamp, error) { return 0, nil })
			defer committed.Close()
		}
		version, ok, err := committed.Get(row)
		if err != nil {
			return err
		}
		if !ok || distant(version.Value) {
			delete(o.keys, p.key)
		}
	}
	return nil
}

// next returns the next rows of the streams, or none at their end.
func (o *overlay) next(ctx context.Context) (rows []types.Row, err error) {
	if o.prepared != nil {
		rows, err = o.prepared.next(ctx)
	}
	if o.own == nil || err != nil {
		return rows, err
	}
	if len(rows) == 0 {
		rows, err = o.own.next(ctx)
	}
	return rows, cmp.Or(err, o.own.err)
}

func (o *overlay) close() error { return cmp.Or(o.prepared.close(), o.own.close()) }
