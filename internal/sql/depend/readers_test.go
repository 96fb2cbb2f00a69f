package depend_test

import (
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/test/plantest"
	"github.com/heliosdb/helios/types"
)

var tokyo = time.FixedZone("JST", 9*3600)

// earlierVisits returns an environment with texts as release 0.6.0 stored them.
func earlierVisits(t *testing.T) binder.Env {
	env := plantest.Env(t, `CREATE TABLE visit (id int PRIMARY KEY, at timestamptz CHECK (at > '2020-01-01'), x float8, v vector(2),
			day date GENERATED ALWAYS AS (NULL) STORED, sound timestamptz DEFAULT '2020-01-01');
		CREATE INDEX by_day ON visit ((id + 1)); CREATE INDEX by_exp ON visit ((id + 2)); CREATE INDEX by_distance ON visit ((id + 3));
		CREATE INDEX by_ln ON visit (ln(x))`)
	visit := relation(t, env.Catalog, "visit").Clone()
	visit.Columns[4].Default = "at::date"
	for i, text := range []string{"at::date", "exp(x)", "v <-> '[1,2]'"} {
		visit.Indexes[i].Keys[0].Expr = text
	}
	for i, c := range visit.Constraints {
		if c.Kind == 'c' {
			visit.Constraints[i].Expr = "at > '2020-01-01'"
		}
	}
	edit := catalog.NewEdit(env.Catalog)
	if err := edit.ReplaceRelation(visit); err != nil {
		t.Fatal(err)
	}
	env.Catalog = edit.Finish(env.Catalog.Version() + 1)
	return env
}

func doubted(env binder.Env) string {
	var names []string
	g := depend.New(env)
	for _, d := range g.Doubts(g.Definitions()...) {
		names = append(names, depend.Describe(env.Catalog, path, d.Owner))
	}
	return strings.Join(names, "; ")
}

func applied(t *testing.T, env binder.Env, text string) binder.Env {
	change, err := ddl.Apply(env.Catalog, plantest.Parse(t, text), ddl.Env{User: "postgres", SearchPath: path})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	env.Catalog = change.Edit.Finish(env.Catalog.Version() + 1)
	return env
}

func TestDoubts(t *testing.T) {
	env := earlierVisits(t)
	want := "column day of table visit; constraint visit_at_check on table visit; index by_day; index by_exp; index by_distance"
	if got := doubted(env); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	env = applied(t, applied(t, env, "REINDEX TABLE visit"), "ALTER TABLE visit RENAME id TO number")
	if got, want := doubted(env), strings.Replace(want, "index by_exp; ", "", 1); got != want {
		t.Errorf("after REINDEX: got %s, want %s", got, want)
	}
}

func TestEarlierIndexesServeOnlyReadersWhoAgree(t *testing.T) {
	env := earlierVisits(t)
	for _, c := range []struct {
		where string
		zone  *time.Location
		used  bool
	}{
		{"at::date = '2020-02-02'", time.UTC, true},
		{"at::date = '2020-02-02'", tokyo, false},
		{"exp(x) = 2", time.UTC, false},
		{"ln(x) = 2", tokyo, true},
		{"v <-> '[1,2]' = 2", time.UTC, false},
	} {
		env.Builtin, env.Avoid.SeqScan = &builtin.Context{Location: c.zone}, true
		q, err := plan.Bind(plantest.Parse(t, "SELECT * FROM visit WHERE "+c.where), env)
		if err != nil {
			t.Fatal(err)
		}
		access := plantest.Nodes[*ir.Scan](q.Root)[0].Access
		if used := access != nil && !access.Index.Primary; used != c.used {
			t.Errorf("%s in %s: an index is used: %t, want %t", c.where, c.zone, used, c.used)
		}
	}
}

func TestEarlierConstantsAreReadInUTC(t *testing.T) {
	env := earlierVisits(t)
	env.Builtin = &builtin.Context{Location: tokyo}
	insert := plantest.Nodes[*ir.Insert](plantest.Bind(t, env, "INSERT INTO visit (id) VALUES (1)").Root)[0]
	limit := insert.Checks[len(insert.Checks)-1].Expr.(*ir.Call).Args[1].(*ir.Const)
	if got, want := types.ToText(limit.Typ, limit.Value), "2020-01-01 00:00:00+00"; got != want {
		t.Errorf("the check compares with %s, want %s", got, want)
	}
}

func TestEarlierTextRules(t *testing.T) {
	env := plantest.Env(t, `CREATE TABLE code (id int, c char(5) CHECK (c NOT LIKE 'X'), s text, r real, v vector(2),
			raw text COLLATE "C", j json, free bpchar);
		CREATE INDEX partial ON code (id) WHERE c NOT LIKE 'AB'; CREATE INDEX padded ON code (octet_length(c));
		CREATE INDEX frugal ON code (substring(s, 'a.*?b+')); CREATE INDEX greedy ON code (substring(s, 'a.*b+'));
		CREATE INDEX word ON code (regexp_replace(s, '\W', '')); CREATE INDEX alpha ON code (id) WHERE s ~ '^[[:alpha:]]';
		CREATE INDEX similar_ ON code (id) WHERE s SIMILAR TO '\w%'; CREATE INDEX digit ON code (id) WHERE s ~ '\d';
		CREATE INDEX path ON code (jsonb_path_exists(s::jsonb, '$ ? (@ like_regex "\\w")'));
		CREATE INDEX printed ON code ((r::text)); CREATE INDEX digest ON code (md5(v::text)); CREATE INDEX number ON code ((id::text));
		CREATE INDEX divided ON code (substring(s, '(a|ab)(b*)')); CREATE INDEX undivided ON code (substring(s, '(.*)@(.*)'));
		CREATE INDEX folded ON code (lower(raw)); CREATE INDEX unicode ON code (lower(s)); CREATE INDEX blanks ON code (octet_length(free));
		CREATE INDEX cased ON code (regexp_replace(s, 'a', 'x', 'ic')); CREATE INDEX caseless ON code (regexp_replace(s, 'a', 'c', 'i'));
		CREATE INDEX deep ON code ((j #>> '{a,b}')); CREATE INDEX shallow ON code ((j #>> '{a}'))`)
	expect := func(when, doubts string, used bool) {
		t.Helper()
		if got := doubted(env); got != doubts {
			t.Errorf("%s: got %s, want %s", when, got, doubts)
		}
		env.Avoid.SeqScan = true
		for _, where := range []string{
			"id = 1 AND c NOT LIKE 'AB'", "octet_length(c) = 5", "substring(s, 'a.*?b+') = 'ab'",
			`regexp_replace(s, '\W', '') = 'a'`, "md5(v::text) = ''",
			"substring(s, '(a|ab)(b*)') = 'a'", "lower(raw) = 'a'", "j #>> '{a,b}' = 'a'",
		} {
			q, err := plan.Bind(plantest.Parse(t, "SELECT * FROM code WHERE "+where), env)
			if err != nil {
				t.Fatal(err)
			}
			access := plantest.Nodes[*ir.Scan](q.Root)[0].Access
			if got := access != nil && !access.Index.Primary; got != used {
				t.Errorf("%s, %s: an index is used: %t, want %t", when, where, got, used)
			}
		}
	}
	const check = "constraint code_c_check on table code"
	expect("new", check, true)
	code := relation(t, env.Catalog, "code").Clone()
	for _, x := range code.Indexes {
		x.FixedRounding = false
	}
	edit := catalog.NewEdit(env.Catalog)
	if err := edit.ReplaceRelation(code); err != nil {
		t.Fatal(err)
	}
	env.Catalog = edit.Finish(env.Catalog.Version() + 1)
	expect("of release 0.6.0", check+"; index partial; index padded; index frugal; index word; index alpha; index similar_; index path; index printed; index digest; "+
		"index divided; index folded; index blanks; index cased; index deep", false)
	env = applied(t, env, "REINDEX TABLE code")
	expect("after REINDEX", check, true)
}

// TestEarlierCaseRules holds that an index from before a locale's rules for case is distrusted until it is built again.
func TestEarlierCaseRules(t *testing.T) {
	env := plantest.Env(t, `CREATE TABLE town (name text COLLATE "tr-x-icu", plain text COLLATE "en_US");
		CREATE INDEX turkish ON town (lower(name)); CREATE INDEX english ON town (lower(plain))`)
	if got := doubted(env); got != "" {
		t.Errorf("new: got %s", got)
	}
	town := relation(t, env.Catalog, "town").Clone()
	for _, x := range town.Indexes {
		x.FixedRounding = false
	}
	edit := catalog.NewEdit(env.Catalog)
	if err := edit.ReplaceRelation(town); err != nil {
		t.Fatal(err)
	}
	env.Catalog = edit.Finish(env.Catalog.Version() + 1)
	if got := doubted(env); !strings.Contains(got, "index turkish") || strings.Contains(got, "english") {
		t.Errorf("of release 0.6.0: got %s", got)
	}
	if got := doubted(applied(t, env, "REINDEX INDEX turkish")); got != "" {
		t.Errorf("after REINDEX: got %s", got)
	}
}
