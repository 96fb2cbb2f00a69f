package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/reshard"
)

// jobHead is the document that the control store keeps for a job. Each move is a separate document,
// so that the size of a step's write does not depend on the size of the job.
type jobHead struct {
	reshard.Job
	Moves plannedMoves `json:"moves"` // shadows Job.Moves
}

// plannedMoves is the number of a job's moves, which is 0 until the job is planned. The first
// format stored the list of moves in this field, and is still read. A release that knows only that
// format fails on the number, instead of planning the job again.
type plannedMoves struct {
	count  int
	listed []reshard.Move
}

func (p plannedMoves) MarshalJSON() ([]byte, error) {
	if len(p.listed) > 0 {
		return json.Marshal(p.listed)
	}
	return json.Marshal(p.count)
}

func (p *plannedMoves) UnmarshalJSON(text []byte) error {
	if text[0] == '[' || text[0] == 'n' {
		return json.Unmarshal(text, &p.listed)
	}
	return json.Unmarshal(text, &p.count)
}

func jobKey(id uint64) string { return fmt.Sprintf("%012d", id) }

func jobDoc(store consensus.Store, id uint64) consensus.Doc[jobHead] {
	return consensus.Jobs[jobHead](store).At(jobKey(id))
}

func moveKey(id int) string { return fmt.Sprintf("%06d", id) }

// jobHeads returns all reshard jobs without their moves, oldest first.
func jobHeads(ctx context.Context, store consensus.Store) ([]reshard.Job, error) {
	entries, err := consensus.Jobs[jobHead](store).List(ctx)
	var out []reshard.Job
	for _, e := range entries {
		out = append(out, e.Value.Job)
	}
	slices.SortFunc(out, func(a, b reshard.Job) int { return int(int64(a.ID) - int64(b.ID)) })
	return out, err
}

// storedJob caches the documents of a job with their revisions, for compare-and-set writes.
type storedJob struct {
	head  jobHead
	rev   int64                                    // of head
	moves map[string]consensus.Entry[reshard.Move] // includes those of a partly stored plan
}

// openJob loads a job with its moves, and the state that is needed to store its next step.
func openJob(ctx context.Context, store consensus.Store, id uint64) (reshard.Job, storedJob, error) {
	s := storedJob{moves: map[string]consensus.Entry[reshard.Move]{}}
	var err error
	if s.head, s.rev, err = jobDoc(store, id).Load(ctx); err != nil {
		return reshard.Job{}, s, err
	}
	entries, err := consensus.Moves[reshard.Move](store, jobKey(id)).List(ctx)
	if err != nil {
		return reshard.Job{}, s, err
	}
	for _, e := range entries {
		s.moves[e.ID] = e
	}
	job := s.head.Job
	job.Moves = slices.Clone(s.head.Moves.listed)
	for n := range s.head.Moves.count {
		e, ok := s.moves[moveKey(n+1)]
		if !ok {
			return job, s, fmt.Errorf("move %d of reshard job %d is missing from the control store", n+1, id)
		}
		job.Moves = append(job.Moves, e.Value)
	}
	return job, s, nil
}

// movesPerWrite bounds the moves in one transaction, which etcd limits to 128 writes and 1.5 MB.
var movesPerWrite = threshold.Of("driver.movesPerWrite", 100, 2, 16)

// save stores the changes to a job and reports whether an operator has asked to abort it. It writes
// the head last, because the count of moves there marks the plan as complete.
func (s *storedJob) save(ctx context.Context, store consensus.Store, job *reshard.Job) (abort bool, err error) {
	var changed []reshard.Move
	for _, m := range job.Moves {
		if old, ok := s.moves[moveKey(m.ID)]; !ok || !reflect.DeepEqual(old.Value, m) {
			changed = append(changed, m)
		}
	}
	for ; len(changed) > movesPerWrite; changed = changed[movesPerWrite:] {
		if err := s.swap(ctx, store, job.ID, s.head, changed[:movesPerWrite]); err != nil {
			return false, err
		}
	}
	head := jobHead{Job: *job, Moves: plannedMoves{count: len(job.Moves)}}
	head.Job.Moves = nil
	err = s.swap(ctx, store, job.ID, head, changed)
	return s.head.Abort, err
}

// sharedJob is a storedJob for the goroutines of all running moves.
type sharedJob struct {
	turn turn
	storedJob
}

func (s *sharedJob) save(ctx context.Context, store consensus.Store, job *reshard.Job) (abort bool, err error) {
	if err := s.turn.take(ctx); err != nil {
		return false, err
	}
	defer s.turn.leave()
	return s.storedJob.save(ctx, store, job)
}

// saveMove is save for one move of a job whose plan is stored.
func (s *sharedJob) saveMove(ctx context.Context, store consensus.Store, id uint64, m reshard.Move) (abort bool, err error) {
	if err := s.turn.take(ctx); err != nil {
		return false, err
	}
	defer s.turn.leave()
	changed := []reshard.Move{m}
	if reflect.DeepEqual(s.moves[moveKey(m.ID)].Value, m) {
		changed = nil
	}
	err = s.swap(ctx, store, id, s.head, changed)
	return s.head.Abort, err
}

// swap stores the head and some moves atomically. It fails if another driver has written one of the
// moves, which fences a driver that has lost its lease.
func (s *storedJob) swap(ctx context.Context, store consensus.Store, id uint64, head jobHead, moves []reshard.Move) error {
	for {
		head.Abort = head.Abort || s.head.Abort
		if s.rev != 0 {
			head.Paused, head.Limit = s.head.Paused, s.head.Limit
			head.PausedAt, head.PausedMS = s.head.PausedAt, s.head.PausedMS
		}
		same := s.rev != 0 && reflect.DeepEqual(head, s.head)
		writes, err := s.writes(store, id, head, same, moves)
		if err != nil {
			return err
		}
		rev, err := store.Swap(ctx, writes...)
		if err == nil {
			s.remember(head, same, moves, rev)
			return nil
		}
		if !errors.Is(err, consensus.ErrConflict) {
			return err
		}
		now, at, err := jobDoc(store, id).Load(ctx)
		if err != nil {
			return err
		}
		if at == s.rev {
			return fmt.Errorf("another router has taken over reshard job %d", id)
		}
		s.head, s.rev = now, at // an operator has aborted, paused or throttled the job
	}
}

// writes builds the transaction for swap. If the head is the same, it only checks its revision.
func (s *storedJob) writes(store consensus.Store, id uint64, head jobHead, same bool, moves []reshard.Move) ([]consensus.Write, error) {
	writes := []consensus.Write{jobDoc(store, id).Check(s.rev)}
	if !same {
		w, err := jobDoc(store, id).Put(head, s.rev)
		if err != nil {
			return nil, err
		}
		writes[0] = w
	}
	docs := consensus.Moves[reshard.Move](store, jobKey(id))
	for _, m := range moves {
		w, err := docs.At(moveKey(m.ID)).Put(m, s.moves[moveKey(m.ID)].Rev)
		if err != nil {
			return nil, err
		}
		writes = append(writes, w)
	}
	return writes, nil
}

// remember updates the cache after a successful write at revision rev.
func (s *storedJob) remember(head jobHead, same bool, moves []reshard.Move, rev int64) {
	if !same {
		s.head, s.rev = head, rev
	}
	if s.moves == nil {
		s.moves = map[string]consensus.Entry[reshard.Move]{}
	}
	for _, m := range moves {
		s.moves[moveKey(m.ID)] = consensus.Entry[reshard.Move]{ID: moveKey(m.ID), Value: m, Rev: rev}
	}
}
