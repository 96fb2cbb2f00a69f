package advisor

import (
	"context"
	"strings"
	"testing"

	"github.com/heliosdb/helios/sql"
)

// answers returns a Query with fixed rows, which are separated by semicolons, and their fields by bars.
func answers(rows map[string]string) Query {
	return func(_ context.Context, text string) (out [][]string, _ error) {
		if strings.Contains(text, "sum(calls)") {
			text = statementsQuery
		}
		for row := range strings.SplitSeq(rows[text], ";") {
			if row != "" {
				out = append(out, strings.Split(row, "|"))
			}
		}
		return out, nil
	}
}

// TestEmbeddings places a large table with a vector index by what its searches have in common.
func TestEmbeddings(t *testing.T) {
	const search = "SELECT id FROM docs ORDER BY v <=> $1 LIMIT $2|900"
	for _, c := range []struct{ rows, distinct, statements, want string }{
		{"1e6", "500", search, "strategy = 'vector', shard_key = 'v'"},
		{"1e6", "500", "", "strategy = 'vector', shard_key = 'v'"},
		{"1e6", "500", "SELECT id FROM docs WHERE owner = $3 ORDER BY v <=> $1 LIMIT $2|900;SELECT cut off (|5", "strategy = 'hash', shard_key = 'owner'"},
		{"1e6", "3", "SELECT id FROM docs WHERE owner = $3 ORDER BY v <=> $1 LIMIT $2|900", "strategy = 'vector', shard_key = 'v'"},
		{"1e6", "500", "SELECT v FROM docs WHERE id = $1|9000;" + search, ""},
		{"1e6", "500", "SELECT v FROM docs WHERE owner = $1 OR id = $2|9000", ""},
		{"1000", "500", search + ";INSERT INTO docs VALUES ($1, $2, $3)|9000", ""},
	} {
		d, err := Load(t.Context(), answers(map[string]string{
			tablesQuery:     "1|public|docs|" + c.rows + "|1e9",
			columnsQuery:    "1|1|id|20|f;1|2|owner|20|f;1|3|v|9000|f",
			indexesQuery:    "1|1|t|t|btree;1|2|f|f|btree;1|3|f|f|hnsw",
			statsQuery:      "public|docs|owner|" + c.distinct + "|0",
			viewsQuery:      "public|pg_stat_statements",
			statementsQuery: c.statements,
		}))
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, p := range Advise(d) {
			got += p.Options
		}
		if got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// TestPolicyFixesTheTenant takes the condition of a policy for part of every statement.
func TestPolicyFixesTheTenant(t *testing.T) {
	for policy, want := range map[string]string{
		"": "strategy = 'single'",
		"1|(tenant = (current_setting('app.t'::text))::integer)": "strategy = 'hash', shard_key = 'tenant'",
		"1|(( SELECT auth.uid() AS uid) = tenant)":               "strategy = 'hash', shard_key = 'tenant'",
	} {
		d, err := Load(t.Context(), answers(map[string]string{
			tablesQuery:     "1|public|notes|1000|1e5",
			columnsQuery:    "1|1|tenant|20|f;1|2|id|20|f;1|3|x|20|f",
			indexesQuery:    "1|1 2|t|t|btree",
			policiesQuery:   policy,
			viewsQuery:      "public|pg_stat_statements",
			statementsQuery: "SELECT * FROM notes n|100;UPDATE notes SET x = $1|100",
		}))
		if err != nil {
			t.Fatal(err)
		}
		if got := Advise(d); len(got) != 1 || got[0].Options != want {
			t.Errorf("policy %q: %+v", policy, got)
		}
	}
}

// TestLeave takes a table out of its group with its relatives.
func TestLeave(t *testing.T) {
	const tenant = "SELECT * FROM orders o JOIN lines l ON l.tenant = o.tenant AND l.ord = o.id WHERE o.tenant = $1|900"
	for statements, want := range map[string]string{
		tenant:                                   "kinds reference; orders hash tenant; lines hash tenant",
		tenant + ";UPDATE kinds SET id = $1|900": "orders hash tenant; lines hash tenant",
	} {
		d, err := Load(t.Context(), answers(map[string]string{
			tablesQuery:     "1|public|orders|1e7|2e9;2|public|lines|1e5|1e7;3|public|kinds|9|8192;4|public|other|1e5|1e7",
			columnsQuery:    "1|1|tenant|20|f;1|2|id|20|f;1|3|kind|20|f;2|1|tenant|20|f;2|2|ord|20|f;3|1|id|20|f;4|1|id|20|f",
			indexesQuery:    "1|1 2|t|t|btree;2|1 2|f|f|btree;3|1|t|t|btree;4|1|t|t|btree",
			referencesQuery: "2|{1,2}|1|{1,2};1|{3}|3|{1}",
			statsQuery:      "public|orders|tenant|500|0;public|lines|tenant|500|0",
			viewsQuery:      "public|pg_stat_statements",
			statementsQuery: statements,
		}))
		if err != nil {
			t.Fatal(err)
		}
		plan := NewPlan(d, func(sql.Name) bool { return true })
		var got []string
		for _, large := range append(plan.Larger(1<<30), sql.Name{"public", "lines"}) {
			for _, m := range plan.Leave(large) {
				got = append(got, m.Table[1]+" "+strings.NewReplacer("strategy = ", "", ", shard_key =", "", "'", "").Replace(m.Options))
			}
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%s: got %q, want %q", statements, got, want)
		}
	}
}

// TestTenantBeatsLeadingKey has a primary key (id, at), as partitioned tables do, and statements that all fix the tenant.
func TestTenantBeatsLeadingKey(t *testing.T) {
	d, err := Load(t.Context(), answers(map[string]string{
		tablesQuery:     "1|public|events|1e7|2e9;2|public|tenants|500|1e4",
		columnsQuery:    "1|1|id|20|f;1|2|at|1082|f;1|3|tenant|20|f;2|1|id|20|f",
		indexesQuery:    "1|1 2|t|t|btree;2|1|t|t|btree",
		referencesQuery: "1|{3}|2|{1}",
		viewsQuery:      "public|pg_stat_statements",
		statementsQuery: "INSERT INTO events VALUES ($1, $2, $3)|400;SELECT * FROM events WHERE tenant = $1|100;UPDATE events SET at = $3 WHERE tenant = $1 AND id = $2|60",
	}))
	if err != nil {
		t.Fatal(err)
	}
	moves := NewPlan(d, func(name sql.Name) bool { return name[1] == "events" }).Leave(sql.Name{"public", "events"})
	if len(moves) != 1 || moves[0].Options != "strategy = 'hash', shard_key = 'tenant'" {
		t.Errorf("the moves are %+v, want a hash of the tenant", moves)
	}
}
