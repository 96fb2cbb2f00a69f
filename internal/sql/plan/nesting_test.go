package plan_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/explain"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/test/nestedsql"
	"github.com/heliosdb/helios/types"
)

// planForRouter binds, rewrites and distributes a statement under a context.
func planForRouter(ctx context.Context, env binder.Env, stmt sql.Statement) (*plan.Query, error) {
	env.Builtin, env.Spread = &builtin.Context{Ctx: ctx}, true
	q, err := plan.Bind(stmt, env)
	if err != nil {
		return nil, err
	}
	return q.DistributedContext(ctx)
}

// TestNestingIsPolynomial counts allocations: twice the depth may take at most cubic work.
func TestNestingIsPolynomial(t *testing.T) {
	env := binder.Env{Catalog: testCatalog(t), SearchPath: []string{"public"}}
	for _, shape := range nestedsql.Shapes {
		var work [2]float64
		for i, depth := range []int{7, 14} {
			stmt, err := sql.ParseOne(shape.Query(depth))
			if err != nil {
				t.Fatal(shape.Name, err)
			}
			work[i] = testing.AllocsPerRun(1, func() {
				q, err := planForRouter(t.Context(), env, stmt)
				if err != nil {
					t.Fatal(shape.Name, err)
				}
				explain.Plan(q.Root, nil)
			})
		}
		if work[1] > 8*work[0] {
			t.Errorf("%s: %.0f allocations at depth 7, %.0f at depth 14", shape.Name, work[0], work[1])
		}
	}
}

// expiring is a context that is done after its error has been read a number of times.
type expiring struct {
	context.Context
	left *int
}

func (c expiring) Err() error {
	if *c.left--; *c.left < 0 {
		return context.Canceled
	}
	return nil
}

// TestPlanningIsCancellable cancels at points all over binding, rewriting and distribution.
func TestPlanningIsCancellable(t *testing.T) {
	env := binder.Env{Catalog: testCatalog(t), SearchPath: []string{"public"}}
	for _, shape := range nestedsql.Shapes {
		stmt, err := sql.ParseOne(shape.Query(3))
		if err != nil {
			t.Fatal(shape.Name, err)
		}
		for checks := 0; ; checks += 1 + checks/20 {
			left := checks
			_, err := planForRouter(expiring{t.Context(), &left}, env, stmt)
			if left >= 0 && err == nil && checks > 0 {
				break
			}
			if types.CodeOf(err) != "57014" {
				t.Fatalf("%s, cancelled after %d checks: %v", shape.Name, checks, err)
			}
		}
	}
}

// TestManyJoinsAreBounded plans 10 and 20 tables: twice as many take polynomial work, and can be cancelled.
func TestManyJoinsAreBounded(t *testing.T) {
	env := binder.Env{Catalog: testCatalog(t), SearchPath: []string{"public"}}
	for _, join := range []string{" JOIN t t%[1]d ON t%[1]d.id = t%[2]d.id", " JOIN t t%[1]d ON t%[1]d.id = t0.id + %[2]d", " LEFT JOIN t t%[1]d ON t%[1]d.id > t%[2]d.id"} {
		var work [2]float64
		for i, tables := range []int{10, 20} {
			text := "SELECT * FROM t t0"
			for n := 1; n < tables; n++ {
				text += fmt.Sprintf(join, n, n-1)
			}
			stmt, _ := sql.ParseOne(text + " ORDER BY t0.id LIMIT 5")
			work[i] = testing.AllocsPerRun(1, func() {
				if _, err := planForRouter(t.Context(), env, stmt); err != nil {
					t.Fatal(err)
				}
			})
			if _, err := planForRouter(expiring{t.Context(), new(1)}, env, stmt); types.CodeOf(err) != "57014" {
				t.Errorf("%s, cancelled: %v", join, err)
			}
		}
		if work[1] > 32*work[0] {
			t.Errorf("%s: %.0f allocations for 10 tables, %.0f for 20", join, work[0], work[1])
		}
	}
}

// TestCancelledDistributionIsNotKept lets a second session use a query whose first one was cancelled.
func TestCancelledDistributionIsNotKept(t *testing.T) {
	stmt, _ := sql.ParseOne("SELECT id FROM t")
	q, err := plan.Bind(stmt, binder.Env{Catalog: testCatalog(t), SearchPath: []string{"public"}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := q.DistributedContext(ctx); types.CodeOf(err) != "57014" {
		t.Errorf("cancelled: %v", err)
	}
	if d, err := q.Distributed(); err != nil || !strings.Contains(explain.Plan(d.Root, nil)[0], "Gather") {
		t.Errorf("afterwards: %v", err)
	}
}
