//go:build e2e

package e2e

import (
	"fmt"
	"maps"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/test/postgres"
)

// TestTrapsMeetEverything fails for a command, procedure or background job that TestTraps neither runs nor
// excuses. A job counts if it belongs to a package that can open a session.
func TestTrapsMeetEverything(t *testing.T) {
	t.Parallel()
	var all []string
	eachCommand(t, nil, func(path []string) {
		if len(path) > 0 && path[0] != "completion" {
			all = append(all, "helios "+strings.Join(path, " ")+" ")
		}
	})
	for _, name := range new(admin.Procedures).Names() {
		all = append(all, name+"(")
	}
	for _, fn := range append(new(admin.Procedures).Functions(), new(admin.ClusterViews).CentroidsFunction()) {
		all = append(all, fn.Name+"(")
	}
	job := regexp.MustCompile(`optional\.Step\([^,]+, "([^"]+)"`)
	for _, pattern := range []string{"node/*.go", "router/*.go", "internal/cluster/*/*.go", "internal/changes/*/*.go"} {
		files, _ := filepath.Glob(filepath.Join("../../..", pattern)) // the patterns are valid
		for _, file := range files {
			for _, m := range job.FindAllStringSubmatch(readText(t, file), -1) {
				all = append(all, "job: "+m[1]+" ")
			}
		}
	}
	known := slices.Concat(append(slices.Collect(maps.Values(withoutTraps)), clusterSteps, pipelineSteps, migrationSteps, cutoverSteps, regionSteps, otherSteps)...)
	known = append(known, jobSteps...)
	for _, name := range all {
		if !slices.ContainsFunc(known, func(step string) bool { return strings.Contains(step+" ", name) }) {
			t.Errorf("%q meets no trap: add it to traps_steps_test.go", name)
		}
	}
	if len(all) < 100 {
		t.Errorf("found only %q", all)
	}
}

// TestTraps (see testdata/traps.sql) requires that no code of an ordinary role runs as the superuser in anything
// that Helios does with that role's objects.
func TestTraps(t *testing.T) {
	t.Parallel()
	t.Run("cluster", func(t *testing.T) {
		t.Parallel()
		c := start(t, "HELIOS_SHARDS=2")
		r := plantTraps(t, c.url, c.dir)
		r.values["MIRROR"] = r.plantIn("mirror")
		r.run(clusterSteps...)
		r.leaveGroup()
		r.checkRecall()
		r.rebuildIndex()
		r.pipeline()
		r.subscribe()
		r.restoreShard(c)
		r.migrate()
		for _, database := range []string{"heliosdb", "mirror", "restored", "subscriber", "migrated"} {
			r.requireUnsprung(inDatabase(c.url, database))
		}
		r.requireQuietLogs()
		r.requireArmed()
	})
	t.Run("moves", trapMoves)
	t.Run("regions", func(t *testing.T) {
		p := &regionPair{t: t, dir: t.TempDir(), port: freePorts(t, 4)}
		first, b := p.up(0), &trapRun{t, map[string]string{"URL": p.up(1)}}
		b.await(first, "count(*) = 2 FROM helios.regions")
		a := plantTraps(t, first, p.dir)
		eventually(t, time.Minute, "the second region's copy", func() (bool, string) {
			out, errs, code := command(t, "region", "verify", "--url", b.values["URL"])
			return code == 0 && strings.Contains(out, "resolved"), out + errs
		})
		p.servers[1].crash()
		a.run("author: UPDATE resolved SET n = 2; UPDATE hashed SET n = 2; TRUNCATE plain")
		p.servers[0].crash()
		p.up(1)
		b.run("author: UPDATE resolved SET n = 3; UPDATE hashed SET n = 3", "helios region promote")
		p.up(0)
		eventually(t, time.Minute, "the conflicts", func() (bool, string) {
			return value[bool](t, connect(t, b.values["URL"]), "SELECT EXISTS (SELECT FROM helios.conflicts)"), ""
		})
		a.run(regionSteps...)
		b.addRegion()
		for _, r := range []*trapRun{a, b} {
			r.requireUnsprung(r.values["URL"])
			r.requireQuiet("helios.conflicts", psql(t, r.values["URL"], "TABLE helios.conflicts"))
		}
	})
}

// trapMoves has Helios train a table by itself, give up a shard, and move rows in every way.
func trapMoves(t *testing.T) {
	t.Parallel()
	c := start(t, "HELIOS_SHARDS=2")
	r := plantTraps(t, c.url, c.dir)
	c.awaitStandbys()
	r.run(`author: CREATE TABLE tended (id int PRIMARY KEY CHECK (trap('check', id) > 0), e vector(2)) WITH (helios.strategy = 'vector', helios.shard_key = 'e');
		CREATE INDEX ON tended (trap('index', id))`, "author: INSERT INTO tended SELECT g, ARRAY[g % 100, g / 100] FROM generate_series(1, 12000) g",
		"author: CREATE TRIGGER each_row BEFORE INSERT OR UPDATE OR DELETE ON tended FOR EACH ROW EXECUTE FUNCTION trap_trigger(); ALTER TABLE tended ENABLE ALWAYS TRIGGER each_row",
		"ANALYZE tended", "CALL helios.train('celled', 4)")
	eventually(t, 3*time.Minute, "automatic training", func() (bool, string) {
		return strings.Contains(readText(t, filepath.Join(c.dir, "router.log")), "12000 rows moved"), ""
	})
	r.run("DROP TABLE tended")
	c.follow(restoreShard, 1, 0)
	r.run("CALL helios.reset_shard(2, true)", "SELECT helios.repair()")
	c.awaitStandbys()
	conn := connect(t, c.url)
	r.values["SLOT"] = value[string](t, conn, "SELECT min(slot)::text FROM helios.slots WHERE shard = 1")
	r.values["CELL"] = value[string](t, conn, "SELECT max(cell)::text FROM helios.cells WHERE table_name = 'celled' AND shard = 1")
	for _, step := range jobSteps {
		r.run(step)
		r.await(c.url, "bool_and(state = 'done') FROM helios.reshard_jobs")
	}
	for _, name := range []string{"s2a", "s2b"} { // the nodes of a drained shard stop, and leave their files
		eventually(t, time.Minute, "the exit of "+name, func() (bool, string) {
			_, err := c.try("pid", c.dir, name)
			return err != nil, "it is running"
		})
		if err := os.Remove(filepath.Join(c.dir, name+".pid")); err != nil {
			t.Error(err)
		}
	}
	r.requireUnsprung(c.url)
	r.requireQuietLogs()
}

// trapRun runs steps in a database with traps.
type trapRun struct {
	t      *testing.T
	values map[string]string // of the steps' variables; URL is the superuser's
}

const authorRole = "CREATE ROLE author LOGIN PASSWORD 'author'"

func plantTraps(t *testing.T, address, dir string) *trapRun {
	r := &trapRun{t, map[string]string{"URL": address, "DIR": dir}}
	r.run(authorRole)
	r.plant(address, readText(t, "testdata/traps.sql"))
	return r
}

func (r *trapRun) plant(address, traps string) {
	psql(r.t, address, `GRANT CREATE ON SCHEMA public TO author; GRANT CREATE ON DATABASE :"DBNAME" TO author`, "-v", "ON_ERROR_STOP=1")
	psql(r.t, r.asAuthor(address), traps, "-v", "ON_ERROR_STOP=1")
}

// plantIn creates a database with traps, and returns its URL.
func (r *trapRun) plantIn(database string) string {
	r.run("CREATE DATABASE " + database)
	address := inDatabase(r.values["URL"], database)
	r.plant(address, readText(r.t, "testdata/traps.sql"))
	return address
}

func (r *trapRun) asAuthor(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		r.t.Fatal(err)
	}
	u.User = url.UserPassword("author", "author")
	return u.String()
}

var authorStep = regexp.MustCompile(`(?s)^author(?: in (\w+))?: (.*)`)

func (r *trapRun) run(steps ...string) {
	r.t.Helper()
	for _, step := range steps {
		address, text := r.values["URL"], os.Expand(step, func(name string) string { return r.values[name] })
		if m := authorStep.FindStringSubmatch(text); m != nil {
			if address, text = r.asAuthor(address), m[2]; m[1] != "" {
				address = inDatabase(address, m[1])
			}
		}
		cmd := exec.CommandContext(r.t.Context(), "psql", "-X", address, "-c", text)
		if words := strings.Fields(text); words[0] == "helios" {
			cmd = exec.CommandContext(r.t.Context(), helios, words[1:]...)
			cmd.Env = append(os.Environ(), "HELIOS_URL="+address)
		}
		out, err := cmd.CombinedOutput()
		if err != nil {
			r.t.Errorf("%s: %v\n%s", step, err, out)
		}
		r.requireQuiet(step, string(out))
	}
}

func (r *trapRun) await(address, condition string) {
	r.t.Helper()
	conn := connect(r.t, address)
	eventually(r.t, 2*time.Minute, condition, func() (ok bool, _ string) {
		err := conn.QueryRow(r.t.Context(), "SELECT "+condition).Scan(&ok)
		return ok, errorText(err)
	})
}

func (r *trapRun) leaveGroup() {
	const read = "author: SELECT count(*) FROM grouped WHERE id = 1" // a table waits until statements have used it
	r.run(read, read, read)
	r.run("author: INSERT INTO grouped (id) SELECT generate_series(21, 300); ANALYZE grouped", "CALL helios.set_auto_placement('on', table_bytes => 1000)")
	r.await(r.values["URL"], "EXISTS (SELECT FROM helios.placement_decisions WHERE table_name LIKE '%grouped' AND state = 'done')")
	r.run("CALL helios.set_auto_placement('pause')")
}

// rebuildIndex outdates a unique index of the author's, and waits until Helios has rebuilt it.
func (r *trapRun) rebuildIndex() {
	const canon = "author: CREATE OR REPLACE FUNCTION canon(s text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT %s'"
	r.run(fmt.Sprintf(canon, "upper(s)"), `author: CREATE TABLE outdated (id int PRIMARY KEY, n int, s text) WITH (helios.strategy = 'hash');
		CREATE UNIQUE INDEX ON outdated (trap('rebuilt index', n), canon(s)); INSERT INTO outdated VALUES (1, 1, 'a'), (2, 2, 'b')`,
		fmt.Sprintf(canon, `regexp_replace(s, ''\W'', '''', ''g'')`))
	r.await(r.values["URL"], "bool_and(result = 'equal') FROM helios.check() WHERE table_name = 'public.outdated'")
	r.run("author: DROP TABLE outdated; DROP FUNCTION canon")
}

// checkRecall has the monitor repeat searches that the author's code has made within a superuser's session.
func (r *trapRun) checkRecall() {
	r.run(`author: CREATE FUNCTION searches() RETURNS int LANGUAGE plpgsql AS 'BEGIN FOR i IN 1..40 LOOP
			PERFORM id FROM celled WHERE trap(''sampled search'', n) > 0 ORDER BY e <-> ''[1,1]'' LIMIT 2; END LOOP; RETURN 0; END';
		CREATE MATERIALIZED VIEW searched AS SELECT searches() WITH NO DATA`, "REFRESH MATERIALIZED VIEW searched")
	r.await(r.values["URL"], "EXISTS (SELECT FROM helios.vector_recall)")
}

func (r *trapRun) pipeline() {
	cmd := exec.CommandContext(r.t.Context(), helios, "pipeline", "run", "--overwrite", "--include", "plain,celled",
		"--source", r.values["URL"], "--destination", r.values["MIRROR"])
	if cmd.Stderr = r.t.Output(); cmd.Start() != nil {
		r.t.Fatal("the pipeline did not start")
	}
	r.awaitCopies(r.values["MIRROR"], 100)
	if err := cmd.Process.Signal(syscall.SIGINT); err != nil || cmd.Wait() != nil {
		r.t.Errorf("the pipeline ended with %v: %v", cmd.ProcessState, err)
	}
	r.run(pipelineSteps...)
}

// awaitCopies waits for two new rows in a follower. The first may arrive with its copy, the second is streamed.
func (r *trapRun) awaitCopies(follower string, id int) {
	for _, id := range []int{id, id + 1} {
		r.run(fmt.Sprintf("author: INSERT INTO plain VALUES (%d)", id))
		r.await(r.asAuthor(follower), fmt.Sprintf("EXISTS (SELECT FROM plain WHERE id = %d)", id))
	}
}

func (r *trapRun) subscribe() {
	s := &trapRun{r.t, map[string]string{"URL": r.plantIn("subscriber"), "SOURCE": r.values["URL"]}}
	r.run("CREATE PUBLICATION trapped FOR TABLE plain")
	s.run("author: TRUNCATE plain", "CREATE SUBSCRIPTION trapped CONNECTION '$SOURCE' PUBLICATION trapped")
	r.awaitCopies(s.values["URL"], 200)
	s.run("DROP SUBSCRIPTION trapped")
}

// restoreShard restores a shard whose backup predates definitions that the repair must then apply to its rows.
func (r *trapRun) restoreShard(c *cluster) {
	c.awaitStandbys()
	r.run("helios backup --to $DIR/backup",
		"author: ALTER TABLE celled ADD late trapped, ADD CHECK (trap('late check', id) > 0); CREATE INDEX ON celled (trap('late index', id))")
	c.follow(restoreShard, 1, 0)
	r.run("helios restore --from $DIR/backup --shard 2")
	c.awaitStandbys()
}

func (r *trapRun) migrate() {
	source := postgres.Start(r.t)
	portable, _, _ := strings.Cut(readText(r.t, "testdata/traps.sql"), "-- PostgreSQL runs")
	psql(r.t, source, authorRole)
	r.plant(source, portable)
	for i, database := range []string{"aborted", "migrated"} {
		r.run("CREATE DATABASE " + database)
		m := &trapRun{r.t, map[string]string{"URL": inDatabase(r.values["URL"], database), "POSTGRES": source}}
		m.run([][]string{migrationSteps, cutoverSteps}[i]...)
	}
}

// addRegion has an empty region copy the traps, and removes it again.
func (r *trapRun) addRegion() {
	port := freePorts(r.t, 2)
	endpoint := fmt.Sprint("127.0.0.1:", port+1)
	server := &standalone{
		t: r.t, dir: filepath.Join(r.t.TempDir(), "c"), env: []string{"HELIOS_CLUSTER_SECRET=the secret of the regions in tests"},
		flags: []string{"--ha-mode", "multi-primary", "--ha-region", "c", "--ha-bind", endpoint},
	}
	address := server.up(port)
	r.run("helios region add c " + endpoint)
	r.await(address, "count(*) = 20 FROM resolved")
	r.run("helios region remove c")
	r.requireUnsprung(address)
}

func (r *trapRun) requireQuietLogs() {
	logs, _ := filepath.Glob(filepath.Join(r.values["DIR"], "*.log")) // the pattern is valid
	for _, log := range logs {
		r.requireQuiet(log, readText(r.t, log))
	}
}

func (r *trapRun) requireUnsprung(address string) {
	r.t.Helper()
	if value[bool](r.t, connect(r.t, address), "SELECT is_called FROM sprung") {
		r.t.Errorf("a trap has sprung in %s", address)
	}
}

var sprung = regexp.MustCompile(`a trap has sprung.*`)

func (r *trapRun) requireQuiet(where, text string) {
	r.t.Helper()
	if found := sprung.FindString(text); found != "" {
		r.t.Errorf("%s: %s", where, found)
	}
}

// requireArmed shows that the test would notice a trap: the superuser's own statement springs one, as in PostgreSQL.
func (r *trapRun) requireArmed() {
	conn := connect(r.t, r.values["URL"])
	_, err := conn.Exec(r.t.Context(), "INSERT INTO plain VALUES (0)")
	if !sprung.MatchString(errorText(err)) || !value[bool](r.t, conn, "SELECT is_called FROM sprung") {
		r.t.Errorf("the traps are not armed: %v", err)
	}
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
