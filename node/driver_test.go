package node

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/reshard/driver"
	"github.com/heliosdb/helios/reshard"
)

// steps are the states of a reshard job, each told once when it has been stored.
type steps struct {
	stored chan struct{}
	mu     sync.Mutex
	seen   map[string]bool
}

// isNew tells whether a job is in a state that it has not been in. What was undone because its driver
// was away comes again.
func (s *steps) isNew(job *reshard.Job) bool {
	state := string(job.State)
	for _, m := range job.Moves {
		state += " " + string(m.State)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.seen[state]
	s.seen[state] = true
	return !old
}

// storedJobAt tells whether a revision is of a reshard job.
func storedJobAt(ctx context.Context, store consensus.Store, rev int64) bool {
	for _, prefix := range []string{"jobs/", "moves/"} {
		items, err := store.List(ctx, prefix)
		if err == nil && slices.ContainsFunc(items, func(i consensus.Item) bool { return i.Rev == rev }) {
			return true
		}
	}
	return false
}

// steppingStore is the control store of a router that comes no further at such a step.
type steppingStore struct {
	consensus.Store
	steps *steps
}

func (s steppingStore) Swap(ctx context.Context, writes ...consensus.Write) (int64, error) {
	rev, err := s.Store.Swap(ctx, writes...)
	if err != nil {
		return rev, err
	}
	if !storedJobAt(ctx, s.Store, rev) {
		return rev, nil
	}
	jobs, err := driver.Jobs(ctx, s.Store)
	if err != nil || !s.steps.isNew(&jobs[len(jobs)-1]) {
		return rev, nil
	}
	select {
	case s.steps.stored <- struct{}{}:
	case <-ctx.Done():
	}
	<-ctx.Done()
	return 0, ctx.Err()
}

// TestDriversOfGrowth grows a cluster from one shard to two, each step of the job driven by another
// router, while rows come and go: the last one finds nothing wrong.
func TestDriversOfGrowth(t *testing.T) {
	p := newPair(t)
	p.steps = &steps{stored: make(chan struct{}), seen: map[string]bool{}}
	p.start("s1a", first)
	conn := p.route()
	mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, u text UNIQUE, d int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
	mustExec(t, conn, "CREATE TABLE v (id int PRIMARY KEY, e vector(2)) WITH (helios.shard_key = 'e')")
	mustExec(t, conn, "INSERT INTO t SELECT g, 'u' || g, g FROM generate_series(1, 300) g")
	mustExec(t, conn, "INSERT INTO v SELECT g, ARRAY[g, 1]::vector FROM generate_series(1, 300) g")
	conn = p.grow(conn, func(step int, conn *pgx.Conn) {
		// It commits apart from its statement, as d is checked then: its rows may have moved between
		// the two, and clients run it again.
		for tries := 0; ; tries++ {
			_, err := conn.Exec(t.Context(), "UPDATE t SET u = 'v' || id, d = -d WHERE id % 20 = $1", step%20)
			if codeOf(err) == "40001" && tries < 5 {
				continue
			}
			if err != nil {
				t.Errorf("after step %d: %v", step, err)
			}
			break
		}
	})
	if n := count(t, conn, "SELECT count(*) FROM t"); n != 300 {
		t.Errorf("%d rows, want 300", n)
	}
}

// grow reshards from one shard to two, each step driven by another router, and calls meanwhile after
// each of them. In the end all indexes have what is there. It gives a session on the last router;
// p.steps must have been set before the first one.
func (p *pair) grow(conn *pgx.Conn, meanwhile func(step int, conn *pgx.Conn)) *pgx.Conn {
	t := p.t
	t.Helper()
	p.start("s2a", first, func(o *memberOptions) { o.shard = 2 })
	go conn.Exec(t.Context(), "CALL helios.reshard(2)") //nolint:errcheck // its router ends first

	state := reshard.Planned
	for step := 1; !state.Ended(); step++ {
		select {
		case <-p.steps.stored:
		case <-time.After(2 * time.Minute):
			t.Fatalf("no step after %d, the job is %s", step-1, state)
		}
		p.front.stop()
		jobs, err := driver.Jobs(t.Context(), p.store.Client("test"))
		if err != nil {
			t.Fatal(err)
		}
		state = jobs[0].State
		t.Logf("step %d: %s", step, state)
		conn = p.route()
		meanwhile(step, conn)
	}
	if state != reshard.Done {
		t.Errorf("the job is %s", state)
	}
	found, err := p.front.check(t.Context())
	if err != nil || len(found) == 0 {
		t.Errorf("%d indexes were compared: %v", len(found), err)
	}
	for _, c := range found {
		if c.Result != admin.Equal {
			t.Errorf("%s of %s: %s: %s", c.Index, c.Table, c.Result, c.Detail)
		}
	}
	return conn
}
