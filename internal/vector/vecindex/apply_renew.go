package vecindex

import (
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// An update that keeps a row's vector renews its entry. The new version then takes the place of the old one in its
// list, and answers for both, so that an old snapshot adds no codes to a search. Such a row is shared: a snapshot that
// sees one of its earlier versions gets a stand-in, whose columns the caller reads at that snapshot.

// renewedListMax is the longest list in which a version takes the place of another, which copies the list's rows.
var renewedListMax = threshold.Of("vecindex.renewedListMax", 8192, 64, 2048)

// Takes reports whether an update that keeps a row's vector may write its entry again as it is.
func (x *Index) Takes(entry []byte) bool {
	v := x.published()
	number, n := binary.Uvarint(entry)
	l := v.list(uint32(number))
	return n > 0 && v.state.Ready && l != nil && (l.open || l.number == Void)
}

// renews reports whether op, which writes r, renews the entry of old, the row's newest version.
func renews(op Op, old, r *row) bool {
	return op.Moved && old != nil && op.Time > old.created && old.deleted.Load() == Never && old.list == r.list && old.square == r.square
}

// since returns the commit time of the oldest version for which r answers.
func (r *row) since() uint64 {
	if r.shared {
		return r.first
	}
	return r.created
}

// sharedAt reports whether a snapshot sees one of the earlier versions for which r answers.
func (r *row) sharedAt(at uint64) bool {
	return r.shared && r.first <= at && at < r.created && at < r.deleted.Load()
}

// standIn returns a row for an earlier version of r, for one search. Its commit time is not known.
func (r *row) standIn() *row {
	earlier := &row{key: r.key, list: r.list, square: r.square, transient: true}
	earlier.deleted.Store(r.created)
	earlier.vector.Store(r.vector.Load())
	return earlier
}

// memoID returns the id under which a memo knows the i-th row of a list, in the version that the search sees.
func (s *search) memoID(l *list, i int) uint32 {
	if s.At < s.v.renewed && l.rows[i] != nil && l.rows[i].sharedAt(s.At) {
		return noID
	}
	return l.ids[i]
}

// renew puts r in the place of old in l, the change's private copy of their list, and reports whether it did.
func (c *change) renew(l *list, old, r *row, k code) bool {
	old.renewed = true
	if l.evicted || len(l.rows) > renewedListMax {
		return false
	}
	at := slices.Index(l.rows, old)
	if at < 0 {
		return false
	}
	if l.copied != l.batch { // earlier views share these arrays
		l.rows, l.ids, l.copied = slices.Clone(l.rows), slices.Clone(l.ids), l.batch
	}
	r.first, r.shared, c.v.renewed = old.since(), true, max(c.v.renewed, r.created)
	old.deleted.Store(r.created)
	old.moved = true
	c.x.cache.transferCodes(old, r)
	c.removeMember(old)
	c.storeMember(l, r, k)
	l.rows[at], l.ids[at], c.x.mu.rows[r.key] = r, c.v.next, r
	c.v.next++
	return true
}

// absorbFormer lets r, which the change has just read into the evicted list l, answer for the deleted version before
// it, if that has the same vector. An evicted list thus keeps one row for any number of such updates.
func (c *change) absorbFormer(l *list, r *row) {
	if len(l.rows) > renewedListMax {
		return
	}
	at := slices.IndexFunc(l.rows, func(d *row) bool { return d.renewed && !d.moved && d.deleted.Load() == r.created && d.key == r.key })
	if at < 0 {
		return
	}
	former := l.rows[at]
	r.first, r.shared, c.v.renewed = former.since(), true, max(c.v.renewed, r.created)
	former.moved = true
	l.dropEvicted(func(d *row) bool { return d == former })
	l.dead--
	c.x.cache.free(former)
}

// keepEarlier adds to l, which is being evicted, a deleted row for the earlier versions of its live row r.
func (c *change) keepEarlier(l *list, r *row) {
	if !r.shared || r.created <= c.v.floor {
		return
	}
	earlier := &row{key: r.key, created: r.created, first: r.first, list: r.list, square: r.square, shared: true, renewed: true}
	earlier.deleted.Store(r.created)
	l.hold(earlier, noID)
	l.dead++
	c.x.mu.deletedRows = append(c.x.mu.deletedRows, earlier)
}

// transferCodes moves a row's cached vector and fine code to its next version, and frees its payload.
func (p *cacheShare) transferCodes(from, to *row) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if from.gone {
		return
	}
	from.gone = true
	to.vector.Store(from.vector.Load()) // searches of earlier views may go on using it
	to.fine.Store(from.fine.Swap(nil))
	if payload := from.payload.Swap(nil); !p.mu.closed {
		p.vectors(-payloadBytes(payload))
	}
}
