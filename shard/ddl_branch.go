package shard

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
)

// addOverlays adds to all an overlay for each table and index that branch b inherits. An overlay makes the branch's
// key prefix read through to its parent's as of the branch point. b may be nil.
func addOverlays(all map[storage.OverlayPrefix]storage.Overlay, b *catalog.Branch) {
	if b == nil {
		return
	}
	add := func(own, base []byte) {
		all[storage.OverlayPrefix(own)] = storage.Overlay{Base: storage.OverlayPrefix(base), At: hlc.Timestamp(b.At)}
	}
	for oid, t := range b.Tables {
		add(tablecodec.TablePrefix(catalog.StorageID(oid)), tablecodec.TablePrefix(t.BaseStorage()))
	}
	for oid, base := range b.Indexes {
		add(tablecodec.IndexPrefix(catalog.StorageID(oid)), tablecodec.IndexPrefix(catalog.StorageID(base)))
	}
}

// readableOverlays returns the overlays of all branches that a snapshot can still see, including dropped
// ones. An overlay makes a branch's key prefix read through to its parent's as of the branch point.
func readableOverlays(s *Shard) (map[storage.OverlayPrefix]storage.Overlay, error) {
	all, lo := map[storage.OverlayPrefix]storage.Overlay{}, []byte{tablecodec.CatalogTag, catalog.DatabaseKey}
	err := s.store().EachToCopy(lo, tablecodec.PrefixEnd(lo), func(v storage.Version) error {
		if v.Tombstone {
			return nil
		}
		b, err := catalog.ParseBranch(v.Key[1:], v.Value)
		addOverlays(all, b)
		return err
	})
	if errors.Is(err, storage.ErrTooOld) { // the horizon advanced while the iterator was opened
		return readableOverlays(s)
	}
	return all, err
}

// openBranches registers the overlays of a new catalog's branches with the store, before any statement can
// use that catalog. reloaded means that the shard may have skipped earlier catalogs, so all overlays are read
// again.
func openBranches(s *Shard, old, next *catalog.Catalog, reloaded bool) error {
	if reloaded {
		all, err := readableOverlays(s)
		s.store().UpdateOverlays(all, nil)
		return err
	}
	added := map[storage.OverlayPrefix]storage.Overlay{}
	for _, d := range next.Databases() {
		if was, ok := old.DatabaseByOID(d.OID); d.Branch != nil && (!ok || was.Branch == nil || was.Branch.At != d.Branch.At) {
			addOverlays(added, d.Branch)
		}
	}
	s.store().UpdateOverlays(added, nil)
	return nil
}

// releaseBranches removes the overlays that no snapshot can see any more.
func releaseBranches(s *Shard) error {
	held := slices.Collect(maps.Keys(s.store().Overlays()))
	if len(held) == 0 {
		return nil
	}
	readable, err := readableOverlays(s)
	if err != nil {
		return err
	}
	s.store().UpdateOverlays(nil, slices.DeleteFunc(held, func(p storage.OverlayPrefix) bool { return readable[p].At != 0 }))
	return nil
}

// registerInheritedUnits registers, as written by the transaction, the units of a new branch's tables and of their
// parent tables, so that the commit fails if one of these units moves first. The router has given a table's unit
// and its parent's the same owner, and until the commit a move does not know that the branch reads the parent's
// rows. Only ranges, zone units and cells need this, because a hash slot moves with all its tables.
func (t *Tx) registerInheritedUnits(ctx context.Context, before, after *catalog.Catalog, changed []*catalog.Relation) error {
	for _, rel := range changed {
		base := after.BaseOf(rel)
		if _, existed := before.ByOID(rel.OID); existed || base == 0 || unitClass(rel) != catalog.Range {
			continue
		}
		if err := t.registerOwnedUnits(ctx, before, base); err != nil {
			return err
		}
		if err := t.registerOwnedUnits(ctx, after, rel.OID); err != nil {
			return err
		}
	}
	return nil
}

// mayCreateBranch reports whether a prepared transaction writes the catalog row of a database, as the creation of a
// branch does.
func mayCreateBranch(p storage.Prepared) bool {
	databases := []byte{tablecodec.CatalogTag, catalog.DatabaseKey}
	return slices.ContainsFunc(p.Keys, func(key []byte) bool { return bytes.HasPrefix(key, databases) })
}

// EachToCopy calls f with the versions of a key range that a move sends. A branch's range includes
// the rows that it inherits, so its units move independently of the parent's.
func EachToCopy(s *Shard, lo, hi []byte, f func(storage.Version) error) error {
	return s.store().EachToCopy(lo, hi, f)
}

// unshare copies the inherited rows of a table's unit into the branches that still read them on this shard,
// so that the table's own rows can be dropped.
func (d *unitDrop) unshare(ctx context.Context, table catalog.StorageID, unit uint32) error {
	s := d.s
	for prefix, o := range s.store().Overlays() {
		if o.Base != storage.OverlayPrefix(tablecodec.TablePrefix(table)) {
			continue
		}
		u := placement.Unit{Space: uint32(tablecodec.TableOfRowKey(prefix[:])), N: unit}
		lo, hi := tablecodec.UnitRange(catalog.StorageID(u.Space), u)
		everywhere := false
		if rel, ok := s.Catalog().ByStorage(catalog.StorageID(u.Space)); ok {
			u.Space, everywhere = spaceOf(rel), rel.Placement.Strategy == catalog.Reference && !d.common
		}
		s.mu.Lock()
		here := everywhere || s.mu.units.has(u)
		s.mu.Unlock()
		if !here {
			continue
		}
		if err := d.storeInherited(ctx, lo, hi); err != nil {
			return err
		}
	}
	return nil
}

func (d *unitDrop) storeInherited(ctx context.Context, lo, hi []byte) error {
	var batch []storage.Version
	size := 0
	flush := func() error {
		err := cmp.Or(ingest(ctx, d.s, batch, fromOverlay), d.limit.Pay(ctx, size))
		batch, size = nil, 0
		return err
	}
	err := d.s.store().EachToCopy(lo, hi, func(v storage.Version) error {
		v.Key, v.Value = slices.Clone(v.Key), slices.Clone(v.Value)
		batch, size = append(batch, v), size+len(v.Key)+len(v.Value)
		if size < d.limit.Batch(dropBytes) {
			return nil
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}

// convertedSince reports whether v is a row that a branch inherits and whose column types the branch has
// since changed, so that t cannot decode it.
func convertedSince(s *Shard, t *table, v storage.Version) bool {
	if o, ok := s.store().OverlayOf(v.Key); !ok || v.Time > o.At {
		return false
	}
	b := s.Catalog().BranchOf(t.Rel)
	return b == nil || slices.ContainsFunc(b.Tables[t.Rel.OID].Columns, func(c catalog.Column) bool { return !ddl.SameStored(c.Type, t.Rel.Columns[c.Num-1].Type) })
}

// dropOverlay deletes the keys that a branch has written itself under prefixes that are being dropped.
// Inherited keys need no tombstones, so the cost is proportional to the branch's changes.
func dropOverlay(ctx context.Context, t *Tx, prefixes ...[]byte) error {
	s, err := t.newestSource(ctx)
	if err != nil {
		return err
	}
	defer s.r.close()
	for _, prefix := range prefixes {
		it := s.r.snap.ScanOwn(prefix, tablecodec.PrefixEnd(prefix))
		for err == nil && it.Next() {
			if v := it.Version(); !v.Tombstone {
				err = cmp.Or(t.admitDelete(), t.tx.Delete(slices.Clone(v.Key)))
			}
		}
		if err := cmp.Or(err, it.Close()); err != nil {
			return err
		}
	}
	return nil
}

// storedPrefixes returns the prefixes of a table's rows and index entries.
func storedPrefixes(rel *catalog.Relation) [][]byte {
	out := [][]byte{tablecodec.TablePrefix(rel.StorageID())}
	for _, x := range rel.StoredIndexes() {
		out = append(out, tablecodec.IndexPrefix(x.StorageID()))
	}
	return out
}

// appendInherited appends to chunk an insert for each of the next rows that a new branch inherits. A consumer
// of the change stream, such as a backup's archive, has no other way to get them.
func (w *window) appendInherited(chunk []byte) ([]byte, error) {
	from := w.inherited[0]
	rel, _ := w.cat.ByStorage(tablecodec.TableOfRowKey(from))
	sn := w.store.Snapshot(w.at, skipIntents)
	defer sn.Close()
	it := sn.Scan(from, tablecodec.PrefixEnd(tablecodec.TablePrefix(rel.StorageID())), false)
	defer it.Close()
	if _, err := ownedUnits(w.e, w.r.Ownership); err != nil {
		return nil, err
	}
	for it.Next() {
		v := it.Version()
		if len(chunk) >= windowChunkBytes {
			w.inherited[0] = bytes.Clone(v.Key)
			return chunk, nil
		}
		if reportsUnit(w.owned, w.r.Common, rel, tablecodec.UnitOfRowKey(v.Key)) {
			w.key = appendRowItemKey(w.key[:0], w.at, history.KindDropped, rel.OID, v.Key)
			chunk = history.AppendItem(chunk, history.Item{Key: w.key, New: v.Value})
		}
	}
	w.inherited = w.inherited[1:]
	return chunk, it.Err()
}
