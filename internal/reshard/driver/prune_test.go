package driver

import (
	"testing"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/reshard"
)

func TestOnlyTheLastJobsAreKept(t *testing.T) {
	store := consensus.NewFake().Client("router")
	for id := range uint64(40) {
		job := largeJob(3)
		job.ID, job.State = id+1, reshard.Done
		if _, err := new(storedJob).save(t.Context(), store, job); err != nil {
			t.Fatal(err)
		}
	}
	if err := New(Options{Store: store}).runUnfinished(t.Context()); err != nil {
		t.Fatal(err)
	}
	jobs, err := Jobs(t.Context(), store)
	if err != nil || len(jobs) != jobsKept || jobs[0].ID != 40-jobsKept+1 || len(jobs[0].Moves) != 3 {
		t.Fatalf("got %d jobs, %v; want the last %d with their moves", len(jobs), err, jobsKept)
	}
	if moves, err := store.List(t.Context(), "moves/"); err != nil || len(moves) != 3*jobsKept {
		t.Errorf("%d moves are stored, %v; want %d", len(moves), err, 3*jobsKept)
	}
}
