package migrate

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/internal/test/alone"
	"github.com/heliosdb/helios/internal/test/postgres"
)

// TestLossesNeedTheirFlags meets each refusal that keeps a migration faithful, and then writes on the side that was left.
func TestLossesNeedTheirFlags(t *testing.T) {
	url, stop := alone.Start()
	defer stop()
	ctx, server := t.Context(), postgres.Start(t)
	want := func(got any, texts ...string) {
		t.Helper()
		for _, text := range texts {
			if !strings.Contains(fmt.Sprint(got), text) {
				t.Fatalf("got %v, want %q", got, text)
			}
		}
	}
	const ok = "<nil>"
	first, err := Open(ctx, server, url, func(string) {})
	want(err, ok)
	want(first.from.Run(ctx, "CREATE DATABASE shop TEMPLATE template0 ENCODING UTF8 LOCALE_PROVIDER icu ICU_LOCALE 'sv'"), ok)
	want(first.to.Run(ctx, "CREATE DATABASE swedish TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'sv'"), ok)
	first.Close()
	server = server[:strings.LastIndex(server, "/")] + "/shop"
	other, err := Open(ctx, server, url, func(string) {})
	want(err, ok)
	defer other.Close()
	want(other.from.Run(ctx, `CREATE ROLE helios; CREATE TABLE public.t (id int PRIMARY KEY);
		CREATE POLICY p ON public.t AS RESTRICTIVE USING (id::money > '1'); REVOKE ALL ON FUNCTION pg_sleep FROM PUBLIC;
		REVOKE ALL ON LANGUAGE plpgsql FROM PUBLIC`), ok)
	findings, err := other.Check(ctx, Options{SkipUnsupported: true})
	want(err, ErrObstacles.Error())
	want(findings, "error collation sv", "ICU_LOCALE 'sv'", "error role helios", "error CREATE POLICY")
	want(findings, "error REVOKE ALL ON FUNCTION pg_catalog.pg_sleep", "privileges of a built-in function", "GRANT the privilege again")
	want(findings, "error REVOKE ALL ON LANGUAGE plpgsql")
	want(other.from.Run(ctx, `DROP ROLE helios; DROP POLICY p ON public.t; GRANT ALL ON FUNCTION pg_sleep TO PUBLIC; CREATE ROLE app;
		GRANT ALL ON LANGUAGE plpgsql TO PUBLIC;
		CREATE FUNCTION public.own(int) RETURNS bool RETURN true; ALTER FUNCTION public.own OWNER TO app; ALTER TABLE public.t ADD CHECK (public.own(id))`), ok)
	_, err = other.Check(ctx, Options{IgnoreCollation: true})
	want(err, ok)

	url = strings.Replace(url, "heliosdb", "swedish", 1)
	m, err := Open(ctx, server, url, func(string) {})
	want(err, ok)
	defer m.Close()
	findings, err = m.Start(ctx, Options{})
	want(fmt.Sprint(findings, err), "warning code of ordinary roles", ok)
	_, err = m.AwaitCopy(ctx, func(Status) {})
	want(err, ok)
	o := CutoverOptions{Timeout: time.Minute, ReverseURL: url}
	want(m.Cutover(ctx, o), "--trust-source-roles")
	o.TrustRoles = true
	want(m.from.Run(ctx, "ALTER TABLE public.t ENABLE ROW LEVEL SECURITY"), ok)
	want(m.Cutover(ctx, o), "--ignore-access-changes")
	o.IgnoreAccessChanges, o.ReverseURL = true, url+"_absent"
	want(m.Cutover(ctx, o), "PostgreSQL cannot subscribe")
	want(other.from.Run(ctx, "INSERT INTO public.t VALUES (1)"), ok)
	o.ReverseURL = url
	want(m.Cutover(ctx, o), ok)
	for _, write := range []string{"INSERT INTO public.t VALUES (2)", "DELETE FROM public.t", "TRUNCATE public.t"} {
		want(other.from.Run(ctx, write), "has moved to Helios", "25006")
	}
	want(m.to.Run(ctx, "INSERT INTO public.t VALUES (3)"), ok)
	want(m.Rollback(ctx, time.Minute), ok)
	want(m.to.Run(ctx, "INSERT INTO public.t VALUES (4)"), "has moved to PostgreSQL")
	want(other.from.Run(ctx, "INSERT INTO public.t VALUES (5)"), ok)
	rows, err := pgclient.Values[int](ctx, other.from, "SELECT id FROM public.t ORDER BY 1")
	want(fmt.Sprint(rows, err), "[1 3 5] "+ok)
}

func TestAccessDigestNoticesTighterRules(t *testing.T) {
	ctx := t.Context()
	server, err := pgclient.Parse(postgres.Start(t), "test")
	if err != nil {
		t.Fatal(err)
	}
	source, err := server.Connect(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	err = source.Run(ctx, `CREATE ROLE bob PASSWORD 'old'; CREATE TABLE public.s (id int, secret bool);
		CREATE VIEW public.v AS SELECT id FROM public.s; CREATE FUNCTION public.parsed(bool) RETURNS bool RETURN true;
		CREATE FUNCTION public.quoted(bool) RETURNS bool LANGUAGE sql AS 'SELECT true'`)
	if err != nil {
		t.Fatal(err)
	}
	for change, want := range map[string]error{
		"INSERT INTO public.s VALUES (1); ANALYZE public.s; CREATE VIEW public.w AS SELECT 1":         nil,
		"CREATE OR REPLACE VIEW public.v AS SELECT id FROM public.s WHERE NOT secret":                 errAccessChanged,
		"ALTER VIEW public.v SET (security_barrier)":                                                  errAccessChanged,
		"CREATE OR REPLACE FUNCTION public.parsed(bool) RETURNS bool RETURN NOT $1":                   errAccessChanged,
		"CREATE OR REPLACE FUNCTION public.quoted(bool) RETURNS bool LANGUAGE sql AS 'SELECT NOT $1'": errAccessChanged,
		"ALTER ROLE bob PASSWORD 'new'":                                                               errAccessChanged,
	} {
		digest, err := accessDigest(ctx, source)
		if err = errors.Join(err, source.Run(ctx, change)); err != nil {
			t.Fatal(err)
		}
		if got := checkAccess(ctx, source, "id "+digest+" schema"); !errors.Is(got, want) {
			t.Errorf("after %s: got %v, want %v", change, got, want)
		}
	}
}

// TestRepeatedCutoverKeepsFence repeats a cutover that has ended right after dropping its subscription.
func TestRepeatedCutoverKeepsFence(t *testing.T) {
	url, stop := alone.Start()
	defer stop()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	m, err := Open(ctx, postgres.Start(t), url, func(string) {})
	must(err)
	defer m.Close()
	must(m.from.Run(ctx, "CREATE TABLE public.t (id int PRIMARY KEY)"))
	_, err = m.Start(ctx, Options{IgnoreCollation: true})
	must(err)
	_, err = m.AwaitCopy(ctx, func(Status) {})
	must(err)
	must(schemacopy.Fence(ctx, m.from, "Helios"))
	must(m.to.Run(ctx, "ALTER SUBSCRIPTION "+forward+" DISABLE; ALTER SUBSCRIPTION "+forward+" SET (slot_name = NONE)"))
	must(m.to.Run(ctx, "DROP SUBSCRIPTION "+forward))
	if err := m.Cutover(ctx, CutoverOptions{Timeout: time.Minute}); err == nil {
		t.Error("a cutover without replication succeeds")
	}
	if err := m.from.Run(ctx, "INSERT INTO public.t VALUES (1)"); pgclient.Code(err) != "25006" {
		t.Errorf("a write to the source: got %v, want 25006", err)
	}
}

func TestPublicationOfGeneratedColumns(t *testing.T) {
	name := pgclient.Name{Schema: "public", Name: "t"}
	const plain, option = "CREATE PUBLICATION p FOR TABLE ONLY public.t", " WITH (publish_generated_columns = stored)"
	for _, c := range []struct {
		major    int
		identity string // "" for FULL
		virtual  bool
		want     string // "" for a refusal
	}{
		{17, "", false, plain},
		{17, "g", false, ""},
		{18, "id", false, plain},
		{18, "", false, plain + option},
		{18, "g", false, plain + option},
		{18, "", true, ""},
	} {
		table := &pgclient.Table{Name: name, Identity: strings.Fields(c.identity), FullIdentity: c.identity == ""}
		table.Columns = []pgclient.Column{{Name: "id"}, {Name: "g", Generated: true, Virtual: c.virtual}}
		got, err := publication("p", []pgclient.Name{name}, c.major, []*pgclient.Table{table})
		if (err != nil) != (c.want == "") || err == nil && got != c.want {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}
