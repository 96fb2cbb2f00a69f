package driver

import (
	"context"
	"reflect"
	"strings"
	"testing"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/reshard"
)

// largeJob is a plan of many full moves.
func largeJob(moves int) *reshard.Job {
	job := &reshard.Job{ID: 1, Target: 20, State: reshard.Copying}
	for id := 1; id <= moves; id++ {
		m := reshard.Move{ID: id, From: 1, To: 2, State: reshard.Planned}
		for n := range reshard.UnitsPerMove {
			m.Units = append(m.Units, reshard.Unit{Space: 16384, N: uint32(id*reshard.UnitsPerMove + n)})
		}
		job.Moves = append(job.Moves, m)
	}
	return job
}

// TestLargeJob checks that a job of 96,000 cells can be stored in etcd, and that a step of a move
// writes no more than that move: etcd keeps each write for minutes.
func TestLargeJob(t *testing.T) {
	store, err := consensus.OpenEmbedded(t.Context(), consensus.Options{
		Name: "o1", Cluster: "test", Dir: t.TempDir(), Listen: "127.0.0.1:0", ListenPeers: "127.0.0.1:0",
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	job := largeJob(1500)
	v := &mover{Driver: New(Options{Store: store}), stored: &sharedJob{turn: newTurn()}}
	if _, err := v.Save(t.Context(), job); err != nil {
		t.Fatal(err)
	}
	before := revisions(t, store)
	job.Moves[7].State = reshard.Copying
	if _, err := v.Save(t.Context(), job); err != nil {
		t.Fatal(err)
	}
	written := 0
	for key, item := range revisions(t, store) {
		if item.Rev != before[key].Rev {
			written += len(item.Value)
		}
	}
	if written > 4096 {
		t.Errorf("a step of one move wrote %d bytes", written)
	}
	jobs, err := Jobs(t.Context(), store)
	if err != nil || len(jobs) != 1 || !reflect.DeepEqual(jobs[0], *job) {
		t.Errorf("the loaded job differs from the stored one: %d jobs, %v", len(jobs), err)
	}
}

func revisions(t *testing.T, store consensus.Store) map[string]consensus.Item {
	t.Helper()
	items, err := store.List(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]consensus.Item{}
	for _, i := range items {
		out[i.Key] = i
	}
	return out
}

// TestJobWithListedMoves resumes a job in the first format, which lists the moves in the head.
func TestJobWithListedMoves(t *testing.T) {
	store := consensus.NewFake().Client("a")
	text := `{"id":1,"target":2,"streams":4,"state":"copying","started":"2026-01-02T03:04:05Z","shards":[1,2],
		"moves":[{"id":1,"from":1,"to":2,"units":[{"n":1},{"n":2}],"epochs":[1,1],"state":"drained","floor":7,"rows":5,"bytes":6,"pause_ms":0,"retries":1},
		{"id":2,"from":1,"to":2,"units":[{"space":9,"n":1}],"state":"planned","rows":0,"bytes":0,"pause_ms":0,"retries":0}]}`
	if _, err := store.Swap(t.Context(), consensus.Put("jobs/000000000001", []byte(text), 0)); err != nil {
		t.Fatal(err)
	}
	job, stored, err := openJob(t.Context(), store, 1)
	if err != nil {
		t.Fatal(err)
	}
	if len(job.Moves) != 2 || job.Moves[0].State != reshard.Drained || job.Moves[0].Floor != 7 || len(job.Moves[0].Epochs) != 2 {
		t.Fatalf("read %+v", job)
	}
	job.Moves[0].State = reshard.Flipped
	if _, err := stored.save(t.Context(), store, &job); err != nil {
		t.Fatal(err)
	}
	again, _, err := openJob(t.Context(), store, 1)
	if err != nil || !reflect.DeepEqual(again, job) {
		t.Errorf("stored %+v, read %+v, %v", job, again, err)
	}
	// A release that expects the list must reject the job rather than plan it again.
	if _, err := consensus.Jobs[reshard.Job](store).List(t.Context()); err == nil || !strings.Contains(err.Error(), "moves") {
		t.Errorf("a reader of listed moves gets %v", err)
	}
}

// TestJobOfTwoDrivers checks that a driver sees an operator's abort request, and that a driver
// which has been replaced cannot store anything.
func TestJobOfTwoDrivers(t *testing.T) {
	store := consensus.NewFake().Client("a")
	var first storedJob
	job := largeJob(2)
	save := func(s *storedJob, job *reshard.Job) bool {
		t.Helper()
		abort, err := s.save(context.Background(), store, job)
		if err != nil {
			t.Fatal(err)
		}
		return abort
	}
	if save(&first, job) {
		t.Error("save reports an abort that was not requested")
	}
	if _, err := jobDoc(store, 1).Update(t.Context(), func(j *jobHead) error { j.Abort = true; return nil }); err != nil {
		t.Fatal(err)
	}
	job.Moves[0].State = reshard.Copying
	if !save(&first, job) {
		t.Error("save does not report the abort request")
	}
	taken, second, err := openJob(t.Context(), store, 1)
	if err != nil || !taken.Abort {
		t.Fatal(taken, err)
	}
	taken.Moves[0].State = reshard.Verifying
	save(&second, &taken)
	job.Moves[0].State = reshard.Aborting
	if _, err := first.save(t.Context(), store, job); err == nil {
		t.Error("a driver that was replaced has stored its state")
	}
}
