package difftest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// dumpSides are the servers that dumps travel between; postgres is nil when there is none.
type dumpSides struct{ cluster, shard, postgres *database }

// TestDump dumps with pg_dump and restores into Helios and PostgreSQL.
func TestDump(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	clientProgram(t, "pg_dump")
	s := dumpSides{databaseAt(t, startDemo(t, false)), databaseAt(t, startShard(t)), postgres(t)}
	if s.postgres != nil {
		t.Cleanup(func() {
			s.postgres.query(t, `DROP ROLE IF EXISTS helios, dump_owner, dump_reader, "dump ""odd"" role"`)
		})
	}
	if !t.Run("all", s.testDumpAll) {
		return // the other tests need its roles
	}
	t.Run("demo", s.testDemo)
	t.Run("qualified search", s.testQualifiedSearch)
	t.Run("objects", s.testObjects)
	t.Run("types", s.testTypes)
	t.Run("formats", s.testFormats)
	t.Run("vectors", s.testVectors)
	t.Run("corpus", s.testCorpus)
}

var (
	dumpedPlacement = regexp.MustCompile(`ARRAY\['helios\..*?\]`)
	firstDefinition = regexp.MustCompile(`(?m)^CREATE (TYPE|DOMAIN|TABLE|VIEW) `)
)

// roundTrip restores a dump of source into PostgreSQL, if there is one, and PostgreSQL's dump of
// that into a new database of target. It compares the objects, the rows of relations of the given
// kinds and the placement at each step, and returns the last database.
func (s dumpSides) roundTrip(t *testing.T, source, target *database, kinds string, flags ...string) *database {
	t.Helper()
	first := source.run(t, "", "pg_dump", flags...)
	dump, ignored := first, "^$"
	if slices.Contains(flags, "--no-acl") {
		ignored = "^access "
	}
	if s.postgres != nil {
		middle := s.postgres.fresh(t)
		middle.restore(t, first)
		dump = middle.run(t, "", "pg_dump", flags...)
		if creates := createsVector.FindString(first); creates != "" && middle.standIn {
			// The stand-in has no index methods and computes nothing; Helios restores those from its own dump.
			at := firstDefinition.FindStringIndex(dump)[0]
			dump = dump[:at] + creates + dump[at:] + strings.Join(needsPgvector.FindAllString(first, -1), "\n")
		} else {
			sameLines(t, "PostgreSQL", without(middle.facts(t, kinds), ignored), without(source.facts(t, kinds), ignored))
		}
	}
	last := target.fresh(t)
	last.restore(t, dump)
	sameLines(t, "Helios", without(last.facts(t, kinds), ignored), without(source.facts(t, kinds), ignored))
	samePlacement(t, last, first)
	return last
}

// samePlacement compares the placement in a database with that in a dump.
func samePlacement(t *testing.T, d *database, dump string) {
	t.Helper()
	again := d.run(t, "", "pg_dump", "--schema-only")
	sameLines(t, "placement", dumpedPlacement.FindAllString(again, -1), dumpedPlacement.FindAllString(dump, -1))
}

// testDumpAll copies roles, databases and their settings with pg_dumpall.
func (s dumpSides) testDumpAll(t *testing.T) {
	const name = `dump "all"`
	const quoted = `"dump ""all"""`
	const facts = `
		SELECT rolname, rolinherit, rolcreatedb, rolcanlogin, rolconnlimit, rolpassword, rolvaliduntil = '2100-01-01 00:00+00',
			shobj_description(oid, 'pg_authid') FROM pg_authid WHERE rolname LIKE 'dump%';
		SELECT roleid::regrole, member::regrole, grantor::regrole, admin_option FROM pg_auth_members WHERE member::regrole::text LIKE 'dump%';
		SELECT datname, setrole::regrole, setconfig FROM pg_db_role_setting LEFT JOIN pg_database d ON d.oid = setdatabase
			WHERE datname LIKE 'dump%' OR setrole::regrole::text LIKE 'dump%';
		SELECT datdba::regrole, datconnlimit, ARRAY(SELECT unnest(datacl)::text ORDER BY 1),
			shobj_description(oid, 'pg_database') FROM pg_database WHERE datname = current_database();
		TABLE t`
	s.shard.script(t, readDumpData(t, "roles.sql")+fmt.Sprintf(`
		CREATE DATABASE %[1]s OWNER dump_owner CONNECTION LIMIT 9;
		COMMENT ON DATABASE %[1]s IS 'all';
		REVOKE TEMPORARY ON DATABASE %[1]s FROM PUBLIC;
		ALTER DATABASE %[1]s SET work_mem = '8MB';
		ALTER ROLE dump_reader IN DATABASE %[1]s SET hnsw.ef_search = 100;`, quoted))
	s.shard.named(name).script(t, "CREATE TABLE t (id int PRIMARY KEY) WITH (helios.strategy = 'reference'); INSERT INTO t VALUES (1);")
	want := s.shard.named(name).query(t, facts)
	dump := s.shard.run(t, "", "pg_dumpall")
	if strings.Contains(dump, "helios_router") {
		t.Error("the dump has the routers' role")
	}
	// As between two PostgreSQL servers, the target already has its superuser and first database.
	existing := regexp.MustCompile(`(?m)^(CREATE ROLE helios;|ALTER ROLE helios WITH .*|CREATE DATABASE heliosdb .*)$`)
	s.cluster.script(t, existing.ReplaceAllString(dump, ""))
	sameLines(t, "Helios", s.cluster.named(name).query(t, facts), want)
	samePlacement(t, s.cluster.named(name), dump)
	if s.postgres != nil {
		defer s.postgres.query(t, "DROP DATABASE IF EXISTS "+quoted)
		s.postgres.script(t, s.cluster.run(t, "", "pg_dumpall", "--globals-only"))
		s.postgres.script(t, s.cluster.named(name).run(t, "", "pg_dump", "--create"))
		sameLines(t, "PostgreSQL", s.postgres.named(name).query(t, facts), want)
	}
}

// testDemo takes the demo's trained, vector-placed table through PostgreSQL.
func (s dumpSides) testDemo(t *testing.T) {
	restored := s.roundTrip(t, s.cluster, s.cluster, "r")
	const nearest = "SET helios.vector_exact = on; SELECT word FROM words ORDER BY embedding <=> (SELECT embedding FROM words WHERE id = 7) LIMIT 5"
	if got, want := restored.query(t, nearest), s.cluster.query(t, nearest); len(got) != 5 || !slices.Equal(got, want) {
		t.Errorf("nearest words are %q, want %q", got, want)
	}
}

// testQualifiedSearch checks that a search written as dumps write it, with the schema of the
// extension, is routed to cells and answered by the vector index.
func (s dumpSides) testQualifiedSearch(t *testing.T) {
	s.cluster.script(t, `CREATE SCHEMA ext; CREATE EXTENSION IF NOT EXISTS vector; ALTER EXTENSION vector SET SCHEMA ext;
		CREATE INDEX words_qualified ON words USING hnsw (embedding ext.vector_cosine_ops);`)
	vector := s.cluster.query(t, "SELECT embedding FROM words WHERE id = 7")[0]
	explain := "EXPLAIN SELECT id FROM words ORDER BY embedding OPERATOR(ext.<=>) '" + vector + "'::ext.vector LIMIT 3"
	for deadline := time.Now().Add(startLimit); ; time.Sleep(100 * time.Millisecond) { // the index fills in the background
		plan := strings.Join(s.cluster.query(t, explain), "\n")
		if !strings.Contains(plan, "Gather Nearest") || !strings.Contains(plan, "cells=") || strings.Contains(plan, "not trained") || time.Now().After(deadline) {
			t.Fatalf("the search does not use cells and the index:\n%s", plan)
		}
		if strings.Contains(plan, "Nearest Scan using words_qualified") {
			return
		}
	}
}

// testObjects restores every kind of object through a router, and checks that rows are stored
// where they were and that colocated tables still join inside the shards.
func (s dumpSides) testObjects(t *testing.T) {
	source := s.cluster.fresh(t)
	source.script(t, readDumpData(t, "objects.sql"))
	restored := s.roundTrip(t, source, s.cluster, "rSvm")
	for _, query := range []string{
		"SELECT helios_slot, * FROM by_tenant", "SELECT helios_slot, * FROM by_range", "SELECT helios_slot, * FROM by_time",
		"SELECT helios_slot, * FROM by_zone", "SELECT helios_slot, * FROM shop.line", "SELECT helios_slot, * FROM shop.orders",
		"SELECT relname, reloptions FROM pg_class WHERE relname IN ('by_tenant', 'by_range', 'by_zone', 'a_member', 'placed', 'z_customer')",
		"SELECT conname FROM pg_constraint WHERE conname LIKE 'helios%'",
		"EXPLAIN (COSTS OFF) SELECT count(*) FROM a_member FULL JOIN m_member USING (id)",
	} {
		sameLines(t, query, restored.query(t, query), source.query(t, query))
	}
	t.Run("tables", func(t *testing.T) { // without the table that colocate_with names
		part := s.cluster.fresh(t)
		part.restore(t, source.run(t, "", "pg_dump", "-t", "?_member", "-t", "a_beside", "-t", "by_range"))
		got := dumpedPlacement.FindAllString(part.run(t, "", "pg_dump"), -1)
		sameLines(t, "placement", got, []string{
			"ARRAY['helios.colocate_with=by_tenant'::text, 'key=tenant'::text]",
			"ARRAY['helios.colocate_with=z_group'::text, 'key=id'::text, 'group=separate'::text, 'member=public.m_member'::text]",
			"ARRAY['helios.shard_key=id'::text, 'helios.colocate_with=a_member'::text, 'group=separate'::text, 'member=public.a_member'::text]",
			"ARRAY['helios.strategy=range'::text, 'helios.split_at=10, 20'::text, 'key=id'::text]",
		})
	})
}

func (s dumpSides) testTypes(t *testing.T) {
	source := s.cluster.fresh(t)
	source.script(t, readDumpData(t, "types.sql"))
	restored := s.roundTrip(t, source, s.cluster, "rv")
	for _, query := range []string{
		"SELECT aggfnoid::text, aggtransfn::text, aggfinalfn::text, aggcombinefn::text, agginitval, aggsortop FROM pg_aggregate WHERE aggfnoid::text LIKE 'm\\_%'",
		"SELECT rngtypid::regtype::text, rngsubtype, rngsubdiff::text FROM pg_range",
	} {
		sameLines(t, query, restored.query(t, query+" ORDER BY 1"), source.query(t, query+" ORDER BY 1"))
	}
}

// testFormats runs pg_dump and pg_restore with their common flags on a standalone server.
func (s dumpSides) testFormats(t *testing.T) {
	source := s.shard.fresh(t)
	if dump := source.run(t, "", "pg_dump"); regexp.MustCompile(`(?m)^(CREATE|GRANT|REVOKE) `).MatchString(dump) {
		t.Errorf("the dump of an empty database defines something:\n%s", dump)
	}
	source.script(t, readDumpData(t, "objects.sql")+readDumpData(t, "vectors.sql"))
	want, plain, dir := source.facts(t, "rSvm"), source.run(t, "", "pg_dump"), t.TempDir()
	custom, directory := filepath.Join(dir, "custom"), filepath.Join(dir, "directory")
	source.run(t, "", "pg_dump", "-Fc", "-f", custom)
	source.run(t, "", "pg_dump", "-Fd", "-f", directory)
	target := s.shard.fresh(t)
	check := func(what string) {
		t.Helper()
		sameLines(t, what, target.facts(t, "rSvm"), want)
		samePlacement(t, target, plain)
	}
	target.run(t, "", "pg_restore", "-d", target.config.Database, "--single-transaction", custom)
	check("pg_restore -1")
	target.run(t, "", "pg_restore", "-d", target.config.Database, "--clean", "--if-exists", directory)
	check("pg_restore --clean")
	target = s.shard.fresh(t)
	target.restore(t, source.run(t, "", "pg_dump", "--section=pre-data", "--clean", "--if-exists"))
	target.restore(t, source.run(t, "", "pg_dump", "--section=data", "--column-inserts"))
	target.restore(t, source.run(t, "", "pg_dump", "--section=post-data"))
	check("--column-inserts")

	target = s.shard.fresh(t)
	target.restore(t, source.run(t, "", "pg_dump", "-n", "shop"))
	const shop = `^shop\.|^\w+ shop\.`
	only := func(lines []string) []string {
		return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return !regexp.MustCompile(shop).MatchString(line) })
	}
	sameLines(t, "-n", only(target.facts(t, "rSvm")), only(want))

	parallel := filepath.Join(dir, "parallel")
	source.run(t, "", "pg_dump", "-Fd", "-j", "2", "-f", parallel)
	sameLines(t, "pg_dump -j", strings.Split(source.run(t, "", "pg_restore", "-a", "-f", "-", parallel), "\n\nCOPY ")[1:2],
		strings.Split(source.run(t, "", "pg_restore", "-a", "-f", "-", directory), "\n\nCOPY ")[1:2])
}

// testVectors dumps members of the extension vector wherever the extension is, or is not.
func (s dumpSides) testVectors(t *testing.T) {
	for name, prelude := range map[string]string{
		"never created": "",
		"own schema":    `CREATE SCHEMA "Ext"; CREATE EXTENSION vector SCHEMA "Ext"; SET search_path = public, "Ext";`,
	} {
		t.Run(name, func(t *testing.T) {
			source := s.shard.fresh(t)
			source.script(t, prelude+readDumpData(t, "vectors.sql"))
			s.roundTrip(t, source, s.shard, "rvm")
		})
	}
	t.Run("in a view only", func(t *testing.T) {
		source := s.shard.fresh(t)
		source.script(t, "CREATE VIEW v AS SELECT vector_dims('[1,2,3]'::vector) AS n")
		if !createsVector.MatchString(source.run(t, "", "pg_dump")) {
			t.Error("the dump does not create the extension")
		}
	})
}

// corpusSample is how many scripts of the corpus make the round trip without HELIOS_LONG.
const corpusSample = 4

// testCorpus takes what each script of the corpus defines through PostgreSQL.
func (s dumpSides) testCorpus(t *testing.T) {
	paths, err := filepath.Glob("testdata/*.sql")
	if err != nil || len(paths) < corpusSample {
		t.Fatal("no scripts", err)
	}
	helios := s.cluster
	if os.Getenv("HELIOS_LONG") == "" {
		rand.New(rand.NewPCG(17, 1)).Shuffle(len(paths), func(i, j int) { paths[i], paths[j] = paths[j], paths[i] })
		paths, helios = paths[:corpusSample], s.shard
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".sql"), func(t *testing.T) {
			source := helios.fresh(t)
			runWithoutCleanup(t, source, path)
			sides := s
			if s.postgres != nil && s.postgres.standIn && createsVector.MatchString(source.run(t, "", "pg_dump", "--schema-only")) {
				sides.postgres = nil // the stand-in has only the members that the files in testdata/dump name
			}
			sides.roundTrip(t, source, helios, "rS", "--no-owner", "--no-acl")
		})
	}
}

// runWithoutCleanup runs a script of the corpus but for the DROP statements that end it.
func runWithoutCleanup(t *testing.T, d *database, path string) {
	steps, err := readScript(path)
	if err != nil {
		t.Fatal(err)
	}
	for len(steps) > 1 && strings.HasPrefix(strings.ToUpper(steps[len(steps)-1].text), "DROP ") {
		steps = steps[:len(steps)-1]
	}
	c := d.config
	server := &side{name: "Helios", url: fmt.Sprintf("host=%s port=%d user=%s password=%s dbname=%s", c.Host, c.Port, c.User, c.Password, c.Database)}
	server.open(t, schemaOf(path), steps[0].extension)
	for _, st := range steps {
		server.run(t, st)
	}
	for _, session := range server.sessions {
		session.conn.Close(context.Background())
	}
}
