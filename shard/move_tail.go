package shard

import (
	"context"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/logtail"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/wal"
)

// Tail reports the row versions that are committed in a set of units after the Tail was created.
// A copy that starts later and then applies what Tail.Run emits is identical to this shard's data.
// Create the Tail first, because a copy omits the writes of prepared transactions. A Tail is not
// safe for concurrent use.
type Tail struct{ tail *logtail.Tail }

// NewTail returns a Tail of units that starts at the shard's applied position.
func NewTail(s *Shard, units []placement.Unit) (*Tail, error) {
	tail, err := logtail.New(tailSource{s}, units)
	if err != nil {
		return nil, err
	}
	return &Tail{tail}, nil
}

// Run first calls emit with the starting LSN and no versions. It then calls emit for each applied
// record, with the record's end and the versions, if any, that it commits in the units. It returns
// when ctx ends or emit fails, and reads nothing while emit blocks.
func (t *Tail) Run(ctx context.Context, emit func(end uint64, versions []storage.Version) error) error {
	return t.tail.Run(ctx, emit)
}

// tailSource adapts a Shard to logtail.Source without adding to the Shard's exported methods.
type tailSource struct{ *Shard }

func (s tailSource) Freeze() (*storage.Frozen, error) { return s.store().Freeze() }

func (s tailSource) Lookup() (*storage.Lookup, error) { return s.store().Lookup() }

func (s tailSource) WaitApplied(ctx context.Context, end wal.LSN) error {
	return s.pipeline.WaitApplied(ctx, end)
}
