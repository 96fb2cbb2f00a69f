package stream

import (
	"slices"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/wal"
)

// progress maps positions in the source's log to positions in the target's log. It lets the target
// report only progress that would survive its own failover. The zero value has reached nothing.
type progress struct {
	mu       syncutil.Mutex
	safe     uint64       // the highest source LSN that is known to be durable here
	pending  []checkpoint // above safe, ascending
	required wal.LSN      // see require
}

// checkpoint records that the target's log up to target holds the source's log up to source.
type checkpoint struct {
	source uint64
	target wal.LSN
}

// checkpointsMax bounds the pending checkpoints while a standby lags. At the bound each new
// checkpoint replaces the last one, which makes progress coarser but not wrong.
var checkpointsMax = threshold.Of("stream.checkpointsMax", 1024, 2, 16)

// add records that the target's log, which ends at target, holds the source's log up to source.
func (p *progress) add(source uint64, target wal.LSN) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.pending) == checkpointsMax {
		p.pending = p.pending[:checkpointsMax-1]
	}
	p.pending = append(p.pending, checkpoint{source, target})
}

// require records that the target's log up to target holds state that did not come from the
// source's log, such as sequence marks. No progress counts until that state is durable.
func (p *progress) require(target wal.LSN) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.required = target
}

// reached returns the source LSN up to which the copy is durable, given that the target's log is durable up
// to durable. It returns 0 while required state is not.
func (p *progress) reached(durable wal.LSN) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.required > durable {
		return 0
	}
	n := 0
	for ; n < len(p.pending) && p.pending[n].target <= durable; n++ {
		p.safe = p.pending[n].source
	}
	p.pending = slices.Delete(p.pending, 0, n)
	return p.safe
}
