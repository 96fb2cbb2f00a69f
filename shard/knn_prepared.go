package shard

import (
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/internal/vector/vecstore"
)

// unaskedMax is the number of rows written by prepared transactions up to which a search first computes their
// distances, instead of looking up the transactions' outcomes (see dropDistant). A lookup takes a round trip to the
// coordinator shard, and may wait for its commit.
var unaskedMax = threshold.Of("shard.unaskedMax", 16, 1, 4)

// preparedKey is a row's key, without the table's prefix, that a prepared transaction has written.
type preparedKey struct{ gid, key string }

// preparedPart has keys that a prepared transaction, or one part of it, has written.
type preparedPart struct {
	vecstore.PreparedRows
	prefix []byte // of its intents, which may be those of the rows or of their entries
}

// preparedParts yields the prepared rows that the vector index lacks, and then those that the search's order does.
func (n *vectorSearch) preparedParts(yield func(preparedPart) bool) {
	var listed map[string]vecindex.KeySet
	for gid, keys := range n.view.Prepared() {
		if listed == nil {
			listed = map[string]vecindex.KeySet{}
		}
		if listed[gid] = keys; !yield(preparedPart{vecstore.PreparedRows{GID: gid, Keys: keys}, tablecodec.IndexPrefix(n.x.StorageID())}) {
			return
		}
	}
	if n.ordered.selection == nil || seeded("an order lists its prepared rows") {
		return
	}
	for _, rows := range n.unordered {
		if !isSameSet(rows.Keys, listed[rows.GID]) && !yield(preparedPart{rows, tablecodec.TablePrefix(n.t.Rel.StorageID())}) {
			return
		}
	}
}

func isSameSet(a, b vecindex.KeySet) bool {
	return a.First == b.First && a.Last == b.Last && slices.Equal(a.Listed, b.Listed)
}

// dropDistant removes from uncertain the keys of n.unasked whose rows are too far away to be in the result,
// whether or not their prepared transaction commits.
func (n *vectorSearch) dropDistant(found vecindex.Found, uncertain map[string]bool) error {
	if len(n.unasked) == 0 || n.s.t.tx.Writes() > 0 { // this transaction may have written a third version
		return nil
	}
	store := n.s.e.store()
	distant := func(value []byte) bool {
		vector, _, _ := n.t.StoredVector(n.x, nil, value) // reading the row reports a failure
		return n.view.Excludes(found, n.query, vector)
	}
	var committed *storage.Snapshot
	for _, p := range n.unasked {
		row := append(tablecodec.TablePrefix(n.t.Rel.StorageID()), p.key...)
		intent, ok, err := store.IntentAt(row) // read the intent first: if it is resolved meanwhile, it shows up as a version
		if err != nil {
			return err
		}
		if !ok || intent.GID != p.gid || !intent.Tombstone && !distant(intent.Value) {
			continue
		}
		if committed == nil {
			committed = store.Snapshot(n.s.r.snap.Time(), skipIntents)
			defer committed.Close()
		}
		version, ok, err := committed.Get(row)
		if err != nil {
			return err
		}
		if !ok || distant(version.Value) {
			delete(uncertain, p.key)
		}
	}
	return nil
}
