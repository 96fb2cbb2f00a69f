package vecindex

import (
	"unsafe"

	"github.com/heliosdb/helios/distance"
)

// A payload is data that the caller wants of a row besides its key and vector. A version of a row never
// changes, so a payload needs no invalidation. It is cached only together with the row's vector, and is
// evicted with it.

// payloadOverhead approximates the slice header and the allocator's rounding.
const payloadOverhead = 48

// Payload returns what KeepPayload has cached for the hit's row, or nil. It must not be modified.
func (h Hit) Payload() []byte {
	if h.row != nil {
		if p := h.row.payload.Load(); p != nil {
			return *p
		}
	}
	return nil
}

// prefetchPayloads issues CPU prefetches for the cached payloads of the first hits, so that the caller does not
// wait for their cache misses one by one.
func prefetchPayloads(hits []Hit) {
	hits = hits[:min(len(hits), fewHits)]
	for _, h := range hits {
		if p := h.row.payload.Load(); p != nil {
			distance.Prefetch(p, 1)
		}
	}
	for _, h := range hits {
		if p := h.Payload(); p != nil {
			distance.Prefetch(unsafe.SliceData(p), min(len(p), aheadBytes/4))
		}
	}
}

// KeepPayload caches the result of encode as the payload of a hit's row, unless the result is nil or does not fit;
// it evicts nothing. It calls encode only if the row's vector is cached and the cache has space for another vector.
func (v *View) KeepPayload(h Hit, encode func() []byte) {
	p, r := v.x.cache, h.row
	if r == nil || r.transient || r.vector.Load() == nil || p.budget.Used()+p.heap.bytes > p.budget.capacity() {
		return
	}
	payload := encode()
	size := payloadBytes(&payload)
	p.mu.Lock()
	defer p.mu.Unlock()
	if payload == nil || p.mu.closed || r.gone || r.vector.Load() == nil || p.budget.Used()+size > p.budget.capacity() {
		return
	}
	if r.payload.CompareAndSwap(nil, &payload) {
		p.vectors(size)
	}
}

// KeepPayloads caches the payloads of entries whose vectors Keep has just cached.
func (x *Index) KeepPayloads(ops []Op, payloads [][]byte) {
	v := x.View()
	for i, op := range ops {
		if r := x.rowOf(op); r != nil {
			v.KeepPayload(Hit{row: r}, func() []byte { return payloads[i] })
		}
	}
}

// rowOf returns the row that an applied op has created, or nil if that row is superseded or not in memory.
func (x *Index) rowOf(op Op) *row {
	x.mu.Lock()
	defer x.mu.Unlock()
	if r := x.mu.rows[string(op.Key)]; r != nil && r.created == op.Time {
		return r
	}
	return nil
}

func payloadBytes(payload *[]byte) int64 {
	if payload == nil {
		return 0
	}
	return int64(len(*payload) + payloadOverhead)
}
