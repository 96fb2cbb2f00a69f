package router_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/session"
)

// planWatcher is a router whose transactions report the plans that they run.
type planWatcher struct {
	*router.Router
	last *plan.Query
}

type watchedTx struct {
	*router.Tx
	watcher *planWatcher
}

func (r *planWatcher) Begin(ctx context.Context, o session.TxOptions) (session.Tx, error) {
	tx, err := r.Router.Begin(ctx, o)
	if err != nil {
		return nil, err
	}
	return watchedTx{tx.(*router.Tx), r}, nil
}

func (t watchedTx) Query(ctx context.Context, q *plan.Query, env *exec.Env) (*exec.Result, error) {
	t.watcher.last = q
	return t.Tx.Query(ctx, q, env)
}

func partitioned(name string, partitions int) string {
	var b strings.Builder
	fmt.Fprintf(&b, "CREATE TABLE %s (tenant int, id int, n int, PRIMARY KEY (tenant, id)) PARTITION BY LIST (tenant);", name)
	for i := range partitions {
		fmt.Fprintf(&b, "CREATE TABLE %s_%d PARTITION OF %[1]s FOR VALUES IN (%[2]d);", name, i)
	}
	fmt.Fprintf(&b, "INSERT INTO %s SELECT i, 1, i FROM generate_series(0, %d) i", name, partitions-1)
	return b.String()
}

// TestPlansFollowPruning counts the allocations of a new statement at a number of partitions and at ten times that.
func TestPlansFollowPruning(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	allocations := func(partitions int) float64 {
		table := fmt.Sprint("event", partitions)
		c.must(partitioned(table, partitions))
		c.must("PREPARE many (int) AS SELECT count(*) FROM " + table + " WHERE tenant >= $1")
		if got, want := c.must("EXECUTE many (3)"), fmt.Sprintln(partitions-3); got != want {
			t.Errorf("%s has %q rows, want %q", table, got, want)
		}
		n := 0
		return testing.AllocsPerRun(20, func() {
			n++
			c.must(fmt.Sprintf("DEALLOCATE ALL; PREPARE q (int) AS SELECT n + %d FROM %s WHERE tenant = $1 AND id = 1", n, table))
			if got := c.must("EXECUTE q (15)"); got != fmt.Sprintln(15+n) {
				t.Errorf("%s answers %q", table, got)
			}
		})
	}
	if few, many := allocations(20), allocations(200); many > 1.5*few {
		t.Errorf("a statement takes %.0f allocations with 20 partitions, and %.0f with 200", few, many)
	}
}

// TestPlansSurviveUnrelatedDefinitions tells a kept plan by its tree.
func TestPlansSurviveUnrelatedDefinitions(t *testing.T) {
	w := newWorld(t, 2)
	r := &planWatcher{Router: w.newRouter(1)}
	other, c := w.connect(r.Router), &client{t: t, r: r.Router}
	other.must(partitioned("event", 5) + "; CREATE TABLE plain (id int PRIMARY KEY); INSERT INTO plain VALUES (1); CREATE SCHEMA first")
	host := session.NewHost(session.Options{Engine: func() (session.Engine, error) { return r, nil }})
	var err error
	if c.s, err = host.Open(t.Context(), &pgwire.ConnInfo{PID: w.pids.Add(1), User: "helios", Database: "heliosdb"}, c); err != nil {
		t.Fatal(err)
	}
	defer c.s.Close()
	c.must("SET search_path = first, public; PREPARE q (int) AS SELECT count(*) FROM event WHERE tenant >= $1")
	for i, x := range []struct{ query, before, related, after string }{
		{"EXECUTE q (3)", "2", "CREATE TABLE event_9 PARTITION OF event FOR VALUES IN (9); INSERT INTO event VALUES (9, 1, 1)", "3"},
		{"EXECUTE q (3)", "3", "ALTER TABLE event DETACH PARTITION event_4", "2"},
		{"EXECUTE q (3)", "2", "TRUNCATE event_3", "1"},
		{"SELECT count(*) FROM plain", "1", "CREATE TABLE first.plain (id int)", "0"},
	} {
		c.must(x.query)
		planned := r.last.Root
		other.must(fmt.Sprintf("CREATE TABLE u%d (id int); ALTER TABLE u%[1]d ADD n int; CREATE INDEX ON u%[1]d (n)", i))
		if got := c.must(x.query); got != x.before+"\n" || r.last.Root != planned {
			t.Errorf("%s after unrelated definitions: %q, planned again: %v", x.query, got, r.last.Root != planned)
		}
		other.must(x.related)
		if got := c.must(x.query); got != x.after+"\n" {
			t.Errorf("%s after %s: %q, want %s", x.query, x.related, got, x.after)
		}
	}
	other.must("CREATE TABLE others PARTITION OF event DEFAULT")
	c.must("PREPARE i (int) AS INSERT INTO others VALUES ($1, 1, 1); EXECUTE i (50)")
	other.must("CREATE TABLE event_51 PARTITION OF event FOR VALUES IN (51)")
	if got := c.run("EXECUTE i (51)"); !strings.Contains(got, "23514") {
		t.Errorf("the default partition takes a row of its new sibling: %q", got)
	}
}
