package optimizer_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/explain"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/optimizer"
	"github.com/heliosdb/helios/internal/test/plantest"
	"github.com/heliosdb/helios/types"
)

func optimize(t *testing.T, env binder.Env, text string, partitions *optimizer.PartitionExpansion) (ir.Node, *optimizer.Normalized) {
	t.Helper()
	s := plantest.Bind(t, env, text)
	root, normalized, err := optimizer.Optimize(s.Root, &s.Env, &ir.Budget{}, optimizer.Options{Barriers: s.Barriers, Partitions: partitions})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return root, normalized
}

func printed(root ir.Node) string { return strings.Join(explain.Plan(root, nil), "\n") }

// TestExample checks the plans that the overview shows.
func TestExample(t *testing.T) {
	root, normalized := optimize(t, plantest.Env(t, plantest.Shop), plantest.Example, nil)
	const local = `Hash Semi Join
  Hash Cond: (id = customer)
  ->  Index Scan using customers_pkey on customers c
        Index Cond: (id = 7)
  ->  Index Only Scan using orders_customer on orders o
        Index Cond: (customer = 7)`
	routed, _, err := optimizer.Distribute(t.Context(), root, optimizer.DistributeOptions{Normalized: normalized})
	if err != nil {
		t.Fatal(err)
	}
	if got := printed(root); got != local { // after Distribute, which must not change it
		t.Errorf("got\n%s\nwant\n%s", got, local)
	}
	const distributed = `Hash Semi Join
  Hash Cond: (id = customer)
  Partner Query: SELECT t1.customer FROM public.orders AS t1 WHERE t1.customer = 7 AND t1.customer = ANY ($1::integer[])
  ->  Helios Gather
        Shard Query: SELECT t1.id, t1.name FROM public.customers AS t1 WHERE t1.id = 7
        ->  Index Scan using customers_pkey on customers c
              Index Cond: (id = 7)
  ->  Helios Gather
        Shard Query: SELECT t1.customer FROM public.orders AS t1 WHERE t1.customer = 7
        ->  Index Only Scan using orders_customer on orders o
              Index Cond: (customer = 7)`
	if got := printed(routed); got != distributed {
		t.Errorf("got\n%s\nwant\n%s", got, distributed)
	}
}

// TestLiftedSubqueriesAreRewritten requires the later passes to reach a subquery that runs once.
func TestLiftedSubqueriesAreRewritten(t *testing.T) {
	env := plantest.Env(t, plantest.Shop+"CREATE VIEW guarded WITH (security_barrier) AS SELECT * FROM events WHERE kind > 0")
	root, _ := optimize(t, env, "SELECT name FROM customers WHERE id = (SELECT max(kind) FROM guarded WHERE day = 5 + 6)", &optimizer.PartitionExpansion{})
	lifted := root.(*ir.InitPlans).Plans[0].Plan
	if len(plantest.Nodes[*ir.Barrier](lifted)) > 0 {
		t.Error("a barrier is left")
	}
	if scans := plantest.Nodes[*ir.Scan](lifted); len(scans) != 1 || scans[0].Rel.Name != "late" || len(scans[0].Attrs) != 2 {
		t.Errorf("want one scan of two columns of late:\n%s", printed(root))
	}
}

// TestPartitionExpansion prunes by constants, and reports when a parameter would prune further.
func TestPartitionExpansion(t *testing.T) {
	env := plantest.Env(t, plantest.Shop)
	for cond, want := range map[string]struct {
		leaves []string
		varies bool
	}{
		"day < 10":  {[]string{"early"}, false},
		"day = 30":  {nil, false},
		"kind = $1": {[]string{"early", "late"}, false},
		"day = $1":  {[]string{"early", "late"}, true},
	} {
		var x optimizer.PartitionExpansion
		root, _ := optimize(t, env, "SELECT kind FROM events WHERE "+cond, &x)
		var leaves []string
		for _, scan := range plantest.Nodes[*ir.Scan](root) {
			leaves = append(leaves, scan.Rel.Name)
		}
		if !slices.Equal(leaves, want.leaves) || x.Varies != want.varies {
			t.Errorf("%s: reads %v, varies %t; want %+v", cond, leaves, x.Varies, want)
		}
	}
}

func TestOnlyLocksMoveAboveASort(t *testing.T) {
	env := plantest.Env(t, `CREATE TABLE t (id int, txt text);
		CREATE FUNCTION is_number(s text) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RETURN s ~ '^[0-9]+$'; END $$;
		CREATE FUNCTION claim(n int) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RETURN pg_try_advisory_lock(n); END $$`)
	for query, want := range map[string]bool{
		"SELECT txt::int FROM t WHERE is_number(txt)":           false,
		"SELECT txt FROM t WHERE is_number(txt)":                false,
		"SELECT txt::int FROM t WHERE claim(id)":                false,
		"SELECT txt FROM t WHERE claim(id)":                     true,
		"SELECT txt::int FROM t WHERE pg_try_advisory_lock(id)": true,
	} {
		root, _ := optimize(t, env, query+" ORDER BY id LIMIT 10", nil)
		above := func(f *ir.Filter) bool { return len(plantest.Nodes[*ir.Sort](f)) > 0 }
		if moved := slices.ContainsFunc(plantest.Nodes[*ir.Filter](root), above); moved != want {
			t.Errorf("%s: the condition is above the sort: %t, want %t\n%s", query, moved, want, printed(root))
		}
	}
}

func TestUsersFunctionBesideFuzzystrmatch(t *testing.T) {
	env := plantest.Env(t, `CREATE TABLE t (txt text);
		CREATE FUNCTION soundex(s varchar) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 1; END'`)
	for _, name := range []string{"soundex", "public.soundex"} {
		root, _ := optimize(t, env, "SELECT "+name+"(txt) FROM t", nil)
		if got := root.Cols()[0].Type.OID; got != types.Int4OID {
			t.Errorf("%s returns %s, want the integer of the user's function", name, got.Name())
		}
	}
}

// TestSortedSourceIsRestricted requires conditions to reach the sorted source of a write that keeps its order.
func TestSortedSourceIsRestricted(t *testing.T) {
	env := plantest.Env(t, `CREATE TABLE item (id int PRIMARY KEY, n bigint);
		CREATE TABLE place (id int PRIMARY KEY, pos int);
		CREATE SEQUENCE seq`)
	root, _ := optimize(t, env, "UPDATE item SET n = nextval('seq') FROM (SELECT id FROM place ORDER BY pos) s WHERE s.id = item.id AND item.id IN (5, 6)", nil)
	if plan := printed(root); !strings.Contains(plan, "place_pkey") || strings.Count(plan, "Index Cond") < 2 {
		t.Errorf("the source is read whole:\n%s", plan)
	}
}

// TestIndexOnPolymorphicFunction requires a call with a domain to use an index, unless their values may differ.
func TestIndexOnPolymorphicFunction(t *testing.T) {
	env := plantest.Env(t, `CREATE DOMAIN mail AS text CHECK (VALUE LIKE '%@%');
		CREATE TABLE person (id int PRIMARY KEY, address mail);
		CREATE FUNCTION folded(x anyelement) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RETURN lower(x::text); END $$;
		CREATE FUNCTION kind(x anyelement) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RETURN pg_typeof(x); END $$;
		CREATE INDEX ON person (folded(address));
		CREATE INDEX ON person (kind(address))`)
	for name, want := range map[string]bool{"folded": true, "kind": false} {
		root, _ := optimize(t, env, "SELECT id FROM person WHERE "+name+"(address) = 'mail'", nil)
		if plan := printed(root); strings.Contains(plan, "Index Cond") != want {
			t.Errorf("%s: want an index condition: %t\n%s", name, want, plan)
		}
		routed, _, err := optimizer.Distribute(t.Context(), root, optimizer.DistributeOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if plan := printed(routed); strings.Contains(plan, " WHERE ") != want {
			t.Errorf("%s: want the condition on the shards: %t\n%s", name, want, plan)
		}
	}
}
