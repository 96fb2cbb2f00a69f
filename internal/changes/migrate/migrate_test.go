package migrate

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/test/alone"
	"github.com/heliosdb/helios/internal/test/postgres"
)

// TestSchemaChangesOnBothWays changes names and columns behind the replication's back.
func TestSchemaChangesOnBothWays(t *testing.T) {
	url, stop := alone.Start()
	defer stop()
	ctx := t.Context()
	m, err := Open(ctx, postgres.Start(t, "lock_timeout=1s"), url, func(text string) { t.Log(text) })
	want := func(err error, text string) {
		t.Helper()
		if text == "" && err != nil || text != "" && !strings.Contains(fmt.Sprint(err), text) {
			t.Fatalf("got error %v, want %q", err, text)
		}
	}
	want(err, "")
	defer m.Close()
	holds := func(conn *pgclient.Conn, query string) {
		t.Helper()
		if ok, err := pgclient.Value[bool](ctx, conn, query); !ok {
			t.Errorf("%s does not hold in %s: %v", query, product(conn), err)
		}
	}
	holds(m.from, "SELECT current_setting('lock_timeout') = '0'")
	want(m.from.Run(ctx, `SET search_path = public; CREATE TABLE t (id serial PRIMARY KEY, state text); INSERT INTO t (state) SELECT 'old' FROM generate_series(1, 50);
		CREATE TABLE restarted (id serial PRIMARY KEY); INSERT INTO restarted VALUES (DEFAULT), (DEFAULT); CREATE SEQUENCE free; SELECT nextval('free');
		CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY); INSERT INTO a VALUES (1);
		CREATE TABLE hooks (payload json[]); ALTER TABLE hooks REPLICA IDENTITY FULL;
		CREATE ROLE u; CREATE ROLE v; GRANT SELECT ON t TO u WITH GRANT OPTION; SET ROLE u; GRANT SELECT ON t TO v; RESET ROLE; RESET search_path`), "")
	findings, err := m.Start(ctx, Options{})
	if want(err, ""); !strings.Contains(fmt.Sprint(findings), "table public.hooks "+wayBackPrefix) {
		t.Errorf("got findings %v, want one about the table without a key", findings)
	}
	_, err = m.AwaitCopy(ctx, func(Status) {})
	want(err, "")
	want(m.to.Run(ctx, "REVOKE SELECT ON public.t FROM u CASCADE"), "")
	holds(m.to, "SELECT NOT has_table_privilege('v', 'public.t', 'select')")

	const swap = "ALTER TABLE public.a RENAME TO c; ALTER TABLE public.b RENAME TO a; ALTER TABLE public.c RENAME TO b"
	cutover := CutoverOptions{Timeout: time.Minute, ReverseURL: url}
	want(m.from.Run(ctx, swap+"; ALTER SEQUENCE public.t_id_seq RENAME TO numbers; ALTER SEQUENCE public.free RENAME TO moved; ALTER SEQUENCE public.restarted_id_seq RESTART"), "")
	want(m.Cutover(ctx, cutover), "row (1) of public.a is extra in Helios")
	want(m.to.Run(ctx, swap), "")
	want(m.Cutover(ctx, cutover), "sequence public.moved is missing in Helios")
	want(m.to.Run(ctx, "ALTER SEQUENCE public.free RENAME TO moved"), "")
	want(m.Cutover(ctx, cutover), "")
	holds(m.to, "SELECT nextval('public.t_id_seq') > 50 AND nextval('public.restarted_id_seq') > 2 AND nextval('public.moved') > 1")

	want(m.to.Run(ctx, "ALTER TABLE public.t DROP state; ALTER TABLE public.t ADD state text DEFAULT 'fresh'"), "")
	want(m.Rollback(ctx, time.Minute), "of public.t is changed in PostgreSQL")
	want(m.to.Run(ctx, "UPDATE public.t SET state = state; INSERT INTO public.t SELECT FROM generate_series(1, 50)"), "")
	want(m.Rollback(ctx, time.Minute), "")
	holds(m.from, "SELECT nextval('public.numbers') > max(id) AND min(state) = 'fresh' AND max(id) > 100 FROM public.t")
}

func TestPrivilegesOfLaterVersions(t *testing.T) {
	for text, want := range map[string]string{
		"GRANT SELECT,INSERT,MAINTAIN ON TABLE t TO u": "GRANT SELECT, INSERT ON TABLE t TO u", "GRANT MAINTAIN ON TABLE t TO u": "",
		"ALTER DEFAULT PRIVILEGES GRANT MAINTAIN,SELECT ON TABLES TO u": "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO u",
	} {
		s := schemacopy.Statement{Text: text}
		s.Tree, _ = sql.ParseOne(text)
		if found, remains := removeMaintain(&s); !found || remains != (want != "") || remains && !strings.EqualFold(s.Text, want) {
			t.Errorf("%s: got %q, %t, %t", text, s.Text, found, remains)
		}
	}
	var c checker
	kept := c.grants([]membership{{"plain", true, true, true}, {"no inherit", true, false, true}, {"no set", true, true, false}})
	if len(kept) != 1 || kept[0].Text != "plain" || len(c.findings) != 2 {
		t.Errorf("got %v with findings %v", kept, c.findings)
	}
}
