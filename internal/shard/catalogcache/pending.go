package catalogcache

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/heliosdb/helios/hlc"
)

// Pending describes the definitions that the store has and the cache lacks. The applier writes it. Every
// statement reads it, so it has no lock.
type Pending struct {
	prepared atomic.Bool
	applying atomic.Uint64 // a commit timestamp, or 0
}

// Prepared reports whether MarkKey has an intent. Its transaction may have committed on another shard.
func (p *Pending) Prepared() bool { return p.prepared.Load() }

// SetPrepared records whether MarkKey has an intent.
func (p *Pending) SetPrepared(prepared bool) { p.prepared.Store(prepared) }

// BeginApply announces a commit that changes the catalog, before the store has it.
func (p *Pending) BeginApply(ts hlc.Timestamp) { p.applying.Store(uint64(ts)) }

// EndApply withdraws that announcement. Cache.LoadLocked calls it.
func (p *Pending) EndApply() { p.applying.Store(0) }

// Applying reports whether the cache may lack a catalog that the store shows at a snapshot.
func (p *Pending) Applying(at hlc.Timestamp) bool {
	ts := hlc.Timestamp(p.applying.Load())
	return ts != 0 && ts <= at
}

// HasMark reports whether the write creates a version of the catalog. One of statistics does not.
func (w Write) HasMark() bool {
	return slices.ContainsFunc(w.keys, func(key []byte) bool { return bytes.Equal(key, MarkKey) })
}
