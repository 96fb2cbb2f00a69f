package vecstore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// Open resumes the orders that the store has checkpoints of, and removes what is left of others. It reads no row. The
// host calls it after Indexes.Reset, with the store's catalog, which may be nil, and before it applies a record.
func (o *Orders) Open(cat *catalog.Catalog) error {
	store := o.v.host.Store()
	headers, found, err := readHeaders(store)
	if err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	ending := map[orderID]bool{} // their goroutines remove them
	for r := range o.byTable().all {
		ending[r.notes.id] = true
	}
	var opened []orderID
	for id, h := range headers {
		if ending[id] || cat == nil || h.Version != checkpointVersion {
			continue
		}
		if ok, err := o.resumeLocked(cat, id, h); err != nil {
			return err
		} else if ok {
			opened = append(opened, id)
		}
	}
	fs, dir := o.v.host.OrderDir()
	names, _ := fs.List(dir) // the first file makes the directory
	for _, name := range names {
		if !slices.ContainsFunc(opened, func(id orderID) bool { return id.String() == name }) {
			_ = fs.Remove(fs.PathJoin(dir, name)) // the next start tries again
		}
	}
	if !found {
		return nil
	}
	return store.WriteDerived(eraseOthers(opened))
}

// readHeaders returns the headers that are current, and reports whether the store has any data of orders. None is current
// if a release that takes no notes has applied records since.
func readHeaders(store *storage.Store) (headers map[orderID]*orderHeader, found bool, _ error) {
	current := false
	err := store.EachDerived([]byte(positionKey), tablecodec.PrefixEnd([]byte(positionKey)), func(_, value []byte) error {
		found, current = true, bytes.Equal(value, encodePosition(store.Applied()))
		return nil
	})
	if !current || err != nil {
		return nil, found, err
	}
	headers = map[orderID]*orderHeader{}
	return headers, true, store.EachDerived([]byte(headersPrefix), tablecodec.PrefixEnd([]byte(headersPrefix)), func(key, value []byte) error {
		if h := new(orderHeader); len(key) == len(headersPrefix)+8 && json.Unmarshal(value, h) == nil {
			headers[orderID(binary.BigEndian.Uint64(key[len(headersPrefix):]))] = h
		}
		return nil
	})
}

// eraseOthers returns the deletion of the derived data of all orders but some.
func eraseOthers(kept []orderID) *storage.Batch {
	var b storage.Batch
	if len(kept) == 0 {
		b.DeleteRange([]byte(ordersPrefix), tablecodec.PrefixEnd([]byte(ordersPrefix)))
		return &b
	}
	slices.Sort(kept)
	for _, prefix := range []string{dataPrefix, headersPrefix} {
		from := []byte(prefix)
		for _, id := range kept {
			own := binary.BigEndian.AppendUint64([]byte(prefix), uint64(id))
			b.DeleteRange(from, own)
			from = append(slices.Clip(own), 0xff)
		}
		b.DeleteRange(from, tablecodec.PrefixEnd([]byte(prefix)))
	}
	return &b
}

// resumeLocked has the applier note an order's rows, and starts to load it. ok is false if its table has changed, or its
// file is missing, as in a base backup.
func (o *Orders) resumeLocked(cat *catalog.Catalog, id orderID, h *orderHeader) (ok bool, _ error) {
	layout, ok := h.Definition.layout(o.v.ctx, o.v.host, cat)
	if !ok || layout.volatile || !bytes.Equal(layout.fingerprint(h.Columns), h.Fingerprint) {
		return false, nil
	}
	r := o.newOrder(id, layout)
	if _, err := r.spill.fs.Stat(r.spill.path); err != nil {
		return false, nil
	}
	r.journal, r.opening = orderJournal{active: true, notes: h.Notes}, make(chan struct{})
	r.units.restore(h.Units)
	err := r.store.EachDerived(id.dataKey(journalKind, 0), id.dataKey(journalKind+1, 0), func(key, segment []byte) error {
		if len(segment) < 8 {
			return vecindex.ErrCorrupt
		}
		r.journal.segments, r.journal.notes = binary.BigEndian.Uint64(key[len(key)-8:]), binary.BigEndian.Uint64(segment)
		return nil
	})
	if err := cmp.Or(err, r.notes.resume(r.store, r.journal.notes)); err != nil {
		return false, err
	}
	if layout.x.IsUnindexed() {
		r.unlisted = vecindex.NewUnlisted(layout.x.Shape, o.v.Cache)
	}
	if err := o.notePrepared(r); err != nil {
		return false, err
	}
	r.codes = vecindex.NewOrderedFor(layout.x.Shape, r.unlisted != nil, o.v.Cache, r.spill)
	o.launchLocked(r, func(ctx context.Context) error { return r.reopen(ctx, h) })
	return true, nil
}

// notePrepared does for the store's prepared transactions what Orders.prepare did before the restart.
func (o *Orders) notePrepared(r *order) error {
	own := ordersByTable{r.layout.subject.table: {r}}
	return r.store.Prepared(func(p storage.Prepared) error {
		var keys []string
		for _, key := range p.Keys {
			if len(own.ofRow(key)) > 0 {
				keys = append(keys, string(key[tablecodec.IndexPrefixBytes:]))
			}
		}
		if len(keys) > 0 {
			o.prepared.hold(r.layout.subject.table, p.GID, o.v.setOf(p.GID, keys))
		}
		return nil
	})
}

// errCheckpoint marks the failure to load an order, which is then built again without a pause.
var errCheckpoint = errors.New("its checkpoint cannot be used")

// reopen loads a resumed order, and resolves the notes that it has so far unless they are many. Searches wait for that.
func (r *order) reopen(ctx context.Context, h *orderHeader) error {
	defer close(r.opening)
	if err := r.load(h); err != nil {
		return errors.Join(errCheckpoint, err)
	}
	if r.floor.Store(h.Floor); r.notes.count.Load() > int64(notesMax) {
		return nil
	}
	return r.drain(ctx)
}
