package stream

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/shard/storage"
)

// historyBuffer reorders the versions of each key, which a source sends newest first, to oldest first.
// Copied versions may lie below the target's garbage horizon. Any of its nodes could therefore collect a
// tombstone between two log records, and an older version in the second would revive the deleted row.
//
// If the versions of one key exceed batchBytes, they are passed on in parts, newest part first. The key's
// tombstones are then deferred until the last part. So is a second copy of its newest version, since that may
// delete the row from a partial index. The zero value is empty.
type historyBuffer struct {
	key      []byte            // the last one received
	held     batch             // versions of key not yet passed on, newest first
	deferred []storage.Version // from key's earlier parts, to be logged with its last
}

// resume returns the key at which the next stream begins, and drops the held versions, which that stream
// sends again. The deferred ones stay, since the source may have collected the key meanwhile.
func (h *historyBuffer) resume() []byte {
	h.dropHeld()
	return h.key
}

// reorder takes the next chunk of a range, and returns the versions that may be logged. It holds those of the
// last key back, unless the range ends.
func (h *historyBuffer) reorder(chunk batch, last bool) batch {
	out := batch{versions: make([]storage.Version, 0, len(chunk.versions)+1)}
	for _, v := range chunk.versions {
		if !bytes.Equal(v.Key, h.key) {
			h.endKey(&out)
			h.key = v.Key
		} else if h.held.bytes > batchBytes {
			h.endPart(&out)
		}
		h.held.add(v)
	}
	if last {
		h.endKey(&out)
	}
	return out
}

// endPart appends to out the held versions that may be logged before older ones, and defers the tombstones
// and a copy of the newest version.
func (h *historyBuffer) endPart(out *batch) {
	for _, v := range h.held.versions {
		if !v.Tombstone {
			out.add(v)
		}
		if v.Tombstone || len(h.deferred) == 0 {
			v.Key, v.Value = h.key, bytes.Clone(v.Value) // so that it does not keep its chunk in memory
			h.deferred = append(h.deferred, v)
		}
	}
	h.dropHeld()
}

// endKey appends the key's held and deferred versions to out, oldest first.
func (h *historyBuffer) endKey(out *batch) {
	rest := append(h.held.versions, h.deferred...)
	slices.SortFunc(rest, func(a, b storage.Version) int { return cmp.Compare(a.Time, b.Time) })
	for _, v := range rest {
		out.add(v)
	}
	h.deferred = nil
	h.dropHeld()
}

func (h *historyBuffer) dropHeld() {
	clear(h.held.versions)
	h.held = batch{versions: h.held.versions[:0]}
}
