package driver

import (
	"context"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/reshard"
)

// jobsKept is how many of the newest jobs the control store keeps. The newest also provides the next job's ID.
const jobsKept = 10

// pruneJobs deletes the ended jobs before the last jobsKept. heads are all jobs, oldest first.
func pruneJobs(ctx context.Context, store consensus.Store, heads []reshard.Job) error {
	for _, head := range heads[:max(0, len(heads)-jobsKept)] {
		if !head.State.Ended() {
			continue
		}
		if err := deleteJob(ctx, store, head.ID); err != nil {
			return err
		}
	}
	return nil
}

// deleteJob first takes the moves out of the head, and deletes the head last. After an interruption the job is
// thus still readable, and the next call finds what is left of it.
func deleteJob(ctx context.Context, store consensus.Store, id uint64) error {
	doc := jobDoc(store, id)
	head, rev, err := doc.Load(ctx)
	if err != nil || rev == 0 {
		return err
	}
	head.Moves = plannedMoves{}
	rev, swapped, err := doc.Swap(ctx, head, rev)
	if err != nil || !swapped {
		return err
	}
	docs := consensus.Moves[reshard.Move](store, jobKey(id))
	moves, err := docs.List(ctx)
	for i := 0; err == nil && i < len(moves); i++ {
		_, err = docs.At(moves[i].ID).Remove(ctx, moves[i].Rev)
	}
	if err == nil {
		_, err = doc.Remove(ctx, rev)
	}
	return err
}
