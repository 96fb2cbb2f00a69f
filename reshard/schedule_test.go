package reshard

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hashring"
)

// links is a cluster in which every shard has a link of the same speed, which its copies share.
type links struct {
	unitTime time.Duration   // to copy one unit over a link of its own
	broken   cluster.ShardID // its copies fail
	abortAt  time.Time       // from when an operator wants the job aborted

	mu      sync.Mutex
	copying map[cluster.ShardID]int
	widest  int // the most copies that one shard has had
}

func (l *links) Prepare(context.Context, *Job) error { return nil }
func (l *links) MovesMax(context.Context, *Job) int  { return 1 << 30 }
func (l *links) Lane(Move) (Calls, func())           { return l, func() {} }

func (l *links) Save(context.Context, *Job) (bool, error) {
	return !l.abortAt.IsZero() && time.Now().After(l.abortAt), nil
}

// share adds n to the copies of a move's shards, and returns the greater count.
func (l *links) share(m *Move, n int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.copying[m.From] += n
	l.copying[m.To] += n
	l.widest = max(l.widest, l.copying[m.From], l.copying[m.To])
	return max(l.copying[m.From], l.copying[m.To])
}

func (l *links) Do(ctx context.Context, job *Job, m *Move, e Effect) Event {
	if e.Kind == Copy {
		if m.To == l.broken {
			return Event{Kind: Failed, Text: "no primary"}
		}
		l.share(m, 1)
		defer l.share(m, -1)
		for range m.Units {
			time.Sleep(l.unitTime * time.Duration(l.share(m, 0)))
		}
	}
	return new(script).Do(ctx, job, m, e)
}

// resize plans and runs a job that takes a cluster to another number of shards, and returns how long that took.
func (l *links) resize(t *testing.T, from, to int) (job Job, took time.Duration) {
	var ring []hashring.Shard
	for id := range cluster.ShardID(to) {
		ring = append(ring, hashring.Shard{ID: id + 1, Weight: 100})
	}
	job.Parallel = true
	var err error
	if job.Moves, err = Plan(weighted(t, 1024, slices.Repeat([]int{100}, from)...), ring, nil, nil); err != nil {
		t.Fatal(err)
	}
	l.unitTime = time.Hour * time.Duration(from) / 1024 // a shard has the same data in every cluster
	l.copying = map[cluster.ShardID]int{}
	began := time.Now()
	if err := NewManager(l, slog.New(slog.DiscardHandler)).Run(t.Context(), &job); err != nil {
		t.Fatal(err)
	}
	return job, time.Since(began)
}

// TestDoublingTakesConstantTime holds that a job's time follows the data of one shard, not of the cluster.
func TestDoublingTakesConstantTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, first := new(links).resize(t, 1, 2)
		for _, shards := range []int{3, 4, 32, 50} {
			job, took := new(links).resize(t, shards, 2*shards)
			if job.State != Done || took > first*3/2 {
				t.Errorf("doubling %d shards: %s after %v; doubling one takes %v", shards, job.State, took, first)
			}
		}
	})
}

func TestAllShardsWorkAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, test := range []struct{ from, to, widest int }{{3, 4, 3}, {4, 3, 3}, {9, 8, movesPerShard}} {
			l := new(links)
			if job, _ := l.resize(t, test.from, test.to); job.State != Done || l.widest != test.widest {
				t.Errorf("%d to %d shards: %s, with %d copies at a shard; want %d", test.from, test.to, job.State, l.widest, test.widest)
			}
		}
	})
}

func TestFailedMoveStrandsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		job, _ := (&links{broken: 3}).resize(t, 2, 4)
		if job.State != Aborted || job.Error != "no primary" {
			t.Errorf("the job is %s: %s", job.State, job.Error)
		}
		tried := 0
		for _, m := range job.Moves {
			if tried += min(m.Retries, 1); (m.State == Done) == (m.To == 3) || !m.State.Ended() {
				t.Errorf("the move from %d to %d is %s", m.From, m.To, m.State)
			}
		}
		if tried != 1 {
			t.Errorf("%d moves were tried on the broken route, want 1", tried)
		}
	})
}

func TestAbortEndsAllMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		job, _ := (&links{abortAt: time.Now().Add(time.Second)}).resize(t, 4, 8)
		if job.State != Aborted || job.Error != canceled || slices.ContainsFunc(job.Moves, func(m Move) bool { return m.State != Aborted }) {
			t.Errorf("the job is %s (%s), with moves %+v", job.State, job.Error, job.Moves)
		}
	})
}

// TestSchedule ends moves in any order. Each starts once, within the limits, and those that an earlier driver began
// start at once.
func TestSchedule(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var job Job
		shard, most := rapid.Uint16Range(1, 6), rapid.IntRange(1, 8).Draw(t, "most")
		for i := range rapid.IntRange(1, 30).Draw(t, "moves") {
			from := shard.Draw(t, "from")
			job.Moves = append(job.Moves, Move{ID: i + 1, From: from, To: 1 + (from+shard.Draw(t, "to")%5)%6, State: Planned, Units: []Unit{{Space: rapid.Uint32Range(0, 1).Draw(t, "space")}}})
		}
		job.Moves[len(job.Moves)-1].State = Drained
		running := map[int]bool{}
		for left := len(job.Moves); left > 0; left-- {
			for _, i := range schedule(&job, running, most) {
				if running[i] || job.Moves[i].State == Done {
					t.Fatalf("move %d starts twice", i)
				}
				running[i] = true
			}
			var list []int
			load, adopting := map[cluster.ShardID]int{}, map[cluster.ShardID]int{}
			for i, m := range job.Moves {
				if running[i] {
					list = append(list, i)
					load[m.From]++
					load[m.To]++
					adopting[m.To] += int(m.Units[0].Space)
				}
				if max(load[m.From], load[m.To]) > movesPerShard || adopting[m.To] > 1 || m.State == Drained && !running[i] {
					t.Fatalf("running %v of %+v", running, job.Moves)
				}
			}
			if len(list) == 0 || len(list) > most {
				t.Fatalf("%d moves run, with %d left and at most %d", len(list), left, most)
			}
			i := rapid.SampledFrom(list).Draw(t, "ends")
			job.Moves[i].State = Done
			delete(running, i)
		}
	})
}

func TestEstimate(t *testing.T) {
	began := time.Unix(1e9, 0)
	job := Job{State: Copying, Started: began, Moves: []Move{{State: Done, Size: 1e6, Bytes: 2e6}, {State: Planned, Size: 3e6}}}
	if rate, left, known := job.Estimate(began.Add(10 * time.Second)); rate != 2e5 || left != 30*time.Second || !known {
		t.Errorf("got %v bytes a second, and %v left (%t); want 2e5 and 30s", rate, left, known)
	}
	job.Moves[1].Size = 1e9
	for after, want := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
		if _, left, known := job.Estimate(began.Add(after)); known != want {
			t.Errorf("a thousandth is done after %v: %v left (%t)", after, left, known)
		}
	}
	job.State, job.Finished = Aborted, began.Add(20*time.Second)
	if rate, _, known := job.Estimate(began.Add(time.Hour)); rate != 1e5 || known {
		t.Errorf("after its end: %v bytes a second, time left %t", rate, known)
	}
}

func TestSerialJobEndsWithItsFirstFailure(t *testing.T) {
	for parallel, want := range map[bool]int{false: 0, true: 1} {
		job := Job{Parallel: parallel, Moves: []Move{{From: 1, To: 2, State: Aborted}, {From: 3, To: 4, State: Planned}}}
		if got := schedule(&job, nil, 1); len(got) != want {
			t.Errorf("parallel %v: %v start", parallel, got)
		}
	}
}
