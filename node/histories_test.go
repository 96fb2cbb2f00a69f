package node

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/backup"
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/test/histories"
	"github.com/heliosdb/helios/internal/test/sample"
)

var (
	firstHistory = flag.Int("first-history", -1, "seed of the first history; by default the sample chooses")
	historyCount = flag.Int("histories", 0, "how many histories to run; by default 4, and 300 in a long run")
	shrinkTime   = flag.Duration("shrink-time", time.Minute, "how long to shrink a failing history")
)

// TestHistories runs random histories on Helios and on PostgreSQL. The source must equal PostgreSQL,
// and so must each follower, unless it has refused with an error. A restore of everything must equal the source.
func TestHistories(t *testing.T) {
	t.Parallel()
	server, count := startPostgres(t, "max_logical_replication_workers=8", "max_worker_processes=16"), uint64(4)
	first := count * sample.Number(t)
	if *firstHistory >= 0 {
		first = uint64(*firstHistory)
	}
	if *historyCount > 0 {
		count = uint64(*historyCount)
	} else if sample.Long() {
		count = 300
	}
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			fails := func(h histories.History) bool {
				return !t.Run("run", func(t *testing.T) { runHistory(t, server.Config(), h) })
			}
			if h := histories.Generate(seed); fails(h) {
				limit := time.Now().Add(*shrinkTime)
				t.Errorf("this history fails:\n%s", histories.Shrink(h, func(h histories.History) bool { return time.Now().Before(limit) && fails(h) }))
			}
		})
	}
}

// TestWriteBesideConversion is a shrunk history: the trunk's insert must not make the rows that the
// same transaction converts count as written.
func TestWriteBesideConversion(t *testing.T) {
	t.Parallel()
	step := func(text string) histories.Step { return histories.Step{Kind: histories.SQL, Text: text} }
	runHistory(t, startPostgres(t).Config(), histories.History{
		Followers: []histories.Follower{histories.Region},
		Setup:     []string{"CREATE TABLE t (id int PRIMARY KEY, s serial, n int)", "INSERT INTO t (id, n) VALUES (1, 1), (2, 2)"},
		Steps: []histories.Step{{
			Kind: histories.Concurrent, Text: string(histories.Region),
			First: []histories.Step{step("DELETE FROM t WHERE id = 1")},
			Second: []histories.Step{
				step("ALTER TABLE t ADD c int DEFAULT (random() * 0 + 6)::int"),
				step("ALTER TABLE t ALTER n TYPE bigint USING n + 1; INSERT INTO t (id, n) VALUES (3, 3)"),
			},
		}},
	})
}

// TestDropKeyUnderOtherPlacements is a shrunk history: regions that place a table differently must still
// give it the same hidden key, or deletes and updates find no row.
func TestDropKeyUnderOtherPlacements(t *testing.T) {
	t.Parallel()
	step := func(text string) histories.Step { return histories.Step{Kind: histories.SQL, Text: text} }
	runHistory(t, startPostgres(t).Config(), histories.History{
		Sharded:   true,
		Followers: []histories.Follower{histories.Region},
		Setup:     []string{"CREATE TABLE t (id int CONSTRAINT k PRIMARY KEY, s serial, n int)", "INSERT INTO t (id, n) SELECT i, i FROM generate_series(1, 20) i"},
		Steps: []histories.Step{
			{Kind: histories.Placement, Text: "ALTER TABLE t SET (strategy = 'range', shard_key = 'id', split_at = '10')"},
			{Kind: histories.Placement, Text: "CALL helios.alter_placement('t', $$strategy = 'hash', shard_key = 'n'$$)"},
			step("ALTER TABLE t DROP CONSTRAINT k"),
			{
				Kind: histories.Concurrent, Text: string(histories.Region),
				First:  []histories.Step{step("DELETE FROM t WHERE id = 1"), step("UPDATE t SET n = 0 WHERE id = 2"), step("UPDATE t SET id = 30 WHERE id = 3")},
				Second: []histories.Step{step("DELETE FROM t WHERE id = 4"), step("UPDATE t SET n = 0 WHERE id = 5"), step("UPDATE t SET id = 60 WHERE id = 6")},
			},
		},
	})
}

// TestDeleteBesidePartitionBackfill is a shrunk history: filling a new column of a partitioned table
// is no write, so it must not bring back rows that the other side of a merge has deleted.
func TestDeleteBesidePartitionBackfill(t *testing.T) {
	t.Parallel()
	step := func(text string) []histories.Step { return []histories.Step{{Kind: histories.SQL, Text: text}} }
	runHistory(t, startPostgres(t).Config(), histories.History{
		Sharded:   true,
		Followers: []histories.Follower{histories.Branch},
		Setup: []string{
			"CREATE TABLE t (id int PRIMARY KEY, s serial) PARTITION BY RANGE (id)",
			"CREATE TABLE low PARTITION OF t FOR VALUES FROM (MINVALUE) TO (5); CREATE TABLE high PARTITION OF t DEFAULT",
			"INSERT INTO t (id) SELECT generate_series(1, 9)",
		},
		Steps: []histories.Step{{
			Kind: histories.Concurrent, Text: string(histories.Branch),
			First:  step("DELETE FROM t WHERE id % 2 = 0"),
			Second: step("ALTER TABLE t ADD c int DEFAULT (random() * 0 + 6)::int"),
		}},
	})
}

// TestWriteBesideBackfillWithoutKey is a shrunk history. Followers find rows by the old values of the
// transaction's writes, which lack the new column.
func TestWriteBesideBackfillWithoutKey(t *testing.T) {
	t.Parallel()
	const add = "ALTER TABLE t ADD c int DEFAULT (random() * 0 + 6)::int"
	runHistory(t, startPostgres(t).Config(), histories.History{
		Sharded:   true,
		Followers: []histories.Follower{histories.Subscriber, histories.Pipeline},
		Setup:     []string{"CREATE TABLE t (id int, s serial); ALTER TABLE t REPLICA IDENTITY FULL", "INSERT INTO t (id) SELECT generate_series(1, 9)"},
		Steps:     []histories.Step{{Kind: histories.SQL, Schema: add, Text: add + "; DELETE FROM t WHERE id = 1; UPDATE t SET c = 7 WHERE id = 2"}},
	})
}

// historyRule says where a fault shows: with a follower, when one side deletes rows of a table while
// the other runs a definition of it that contains a text.
type historyRule struct {
	follower   histories.Follower
	definition string
}

// historyRules are the rules that histories must notice the lack of; see package broken.
var historyRules = map[string]historyRule{
	"a rewrite keeps write times":      {histories.Branch, " TYPE "},
	"a merge converts a region's rows": {histories.Region, " TYPE "},
	"a backfill is no write":           {histories.Region, "random()"},
}

func (r historyRule) showsIn(s histories.Step) bool {
	return slices.ContainsFunc(s.First, func(first histories.Step) bool {
		rest, deletes := strings.CutPrefix(first.Text, "DELETE FROM ")
		table, _, _ := strings.Cut(rest, " ")
		return deletes && slices.ContainsFunc(s.Second, func(second histories.Step) bool {
			return strings.Contains(second.Schema, " "+table+" ") && strings.Contains(second.Schema, r.definition)
		})
	})
}

// findByHistories runs generated histories until one fails. To save time, it skips those that lack
// the rule's statements.
func findByHistories(t *testing.T, rule historyRule) {
	server := startPostgres(t)
	for seed := uint64(0); seed < 2000 && !t.Failed(); seed++ {
		if h := histories.Generate(seed, rule.follower); slices.ContainsFunc(h.Steps, rule.showsIn) {
			t.Run(fmt.Sprint(seed), func(t *testing.T) { runHistory(t, server.Config(), h) })
		}
	}
}

// historyRun is the servers of one history.
type historyRun struct {
	*pair
	histories.History
	postgres     *pgx.ConnConfig // of the server that has the oracle
	conn, oracle *pgx.Conn
	url          string // of the source
	shards       cluster.ShardID
	regions      *testRegions
	followers    map[histories.Follower]*historyFollower
	stopped      map[histories.Follower]bool
	archive      *backup.Repository
	detached     cluster.ShardID    // whose standby has stopped
	standalone   *historyStandalone // nil unless the source is one, outside of a region
	diverged     bool               // a region has recorded lost writes, so the oracle no longer applies
}

var historyDatabases atomic.Int64

// newPostgresDatabase returns a session in a new database of PostgreSQL, where vector is a domain if the history uses it.
func (r *historyRun) newPostgresDatabase() *pgx.Conn {
	admin, err := pgx.ConnectConfig(r.t.Context(), r.postgres)
	if err != nil {
		r.t.Fatal(err)
	}
	name := fmt.Sprint("history", historyDatabases.Add(1))
	mustExec(r.t, admin, "CREATE DATABASE "+name)
	r.t.Cleanup(func() {
		admin.Exec(context.Background(), "DROP DATABASE "+name+" WITH (FORCE)") //nolint:errcheck // it only frees the disk
		admin.Close(context.Background())                                       //nolint:errcheck // as above
	})
	conn := inDatabase(r.t, admin, name)
	if !r.Has(histories.Migration) {
		mustExec(r.t, conn, "CREATE DOMAIN vector AS text")
	}
	return conn
}

func runHistory(t *testing.T, postgres *pgx.ConnConfig, h histories.History) {
	r := startHistory(t, postgres, h)
	equal := r.runSteps()
	if !t.Failed() {
		r.restoreWhole()
	}
	if equal {
		r.disaster()
	}
}

func startHistory(t *testing.T, postgres *pgx.ConnConfig, h histories.History) *historyRun {
	r := &historyRun{History: h, postgres: postgres, followers: map[histories.Follower]*historyFollower{}, stopped: map[histories.Follower]bool{}}
	r.startSource(t)
	r.oracle = r.newPostgresDatabase()
	mustExec(t, r.oracle, strings.Join(h.Setup, "; "))
	if !h.Has(histories.Migration) {
		mustExec(t, r.conn, "CREATE EXTENSION vector; "+strings.Join(h.Setup, "; "))
	}
	for _, kind := range h.Followers {
		if start := historyFollowers[kind]; start != nil {
			r.followers[kind] = start(r)
		}
	}
	return r
}

// runSteps runs the steps, lets the followers finish, and reports whether all equal the oracle.
func (r *historyRun) runSteps() bool {
	for _, s := range r.Steps {
		if r.step(s); r.diverged || r.t.Failed() {
			return false
		}
	}
	r.compare("the source", r.conn, true)
	wantText(r.t, r.conn, failedChecks, "")
	for _, kind := range r.Followers {
		if f := r.followers[kind]; f != nil {
			r.setStopped(kind, false)
			f.finish()
		}
	}
	return !r.t.Failed()
}

func (r *historyRun) startSource(t *testing.T) {
	if r.Sharded {
		r.shards = 2
	}
	var addr string
	var spillBytes int64
	if r.InParts {
		spillBytes = 512
	}
	if r.Has(histories.Region) {
		r.regions = newRegions(t, true)
		r.regions.spillBytes = spillBytes
		trunk := r.regions.start("trunk", r.shards, 0)
		r.regions.start("other", 0, 0)
		r.regions.settle()
		r.pair, addr = trunk.pair, trunk.addr
	} else {
		r.pair = newPair(t)
		if r.Grouped {
			r.cells = 50 * time.Millisecond
		}
		if r.options.world.TxSpillBytes = spillBytes; r.Sharded {
			r.sharded(r.shards)
			addr = r.front.addr
		} else {
			addr = r.startStandalone()
		}
	}
	admin := r.connect(addr)
	if r.Grouped {
		mustExec(t, admin, "ALTER DATABASE heliosdb SET helios.default_strategy = 'auto'")
	}
	if r.Grouped && r.Sharded {
		mustExec(t, admin, "CALL helios.set_auto_placement(table_bytes => 8000)")
	}
	r.conn, r.url = inDatabase(t, admin, "heliosdb"), conninfo(addr)
}

func (r *historyRun) step(s histories.Step) {
	switch s.Kind {
	case histories.SQL:
		r.runSQL(s)
	case histories.Writers:
		r.writeAtOnce(s.First)
	case histories.Placement:
		if r.place(s.Text); r.Grouped { // the larger tables then leave their group, beside the next steps
			mustExec(r.t, r.conn, "ANALYZE")
		}
	case histories.DropRange:
		const noSuchBound = "42704" // the placement before it was refused, or shrunk away
		if r.place(fmt.Sprintf("CALL helios.drop_range('%s', '%d')", s.Text, histories.ExpiredBelow), noSuchBound) {
			mustExec(r.t, r.oracle, fmt.Sprintf("DELETE FROM %s WHERE id < %d", s.Text, histories.ExpiredBelow))
		}
	case histories.Lag:
		r.setStopped(histories.Follower(s.Text), !r.stopped[histories.Follower(s.Text)])
	case histories.Reshard:
		r.reshard()
	case histories.Fork:
		r.fork(s.Text)
	case histories.Detach:
		r.detach(s.Text)
	case histories.Kill, histories.WrongClock:
		if r.Sharded {
			r.kill(nodeID(r.shards, "a"))
			r.startShard(r.shards, func(o *memberOptions) {
				if s.Kind == histories.WrongClock {
					o.world.Wall = func() int64 { return time.Now().AddDate(1, 0, 0).UnixMilli() }
				}
			})
			eventually(r.t, "the shard's return", func() error { _, err := r.conn.Exec(r.t.Context(), "CHECKPOINT"); return err })
		}
	case histories.Concurrent:
		if histories.Follower(s.Text) == histories.Branch {
			r.mergeBranch(s)
		} else {
			r.mergeRegion(s)
		}
	}
}

// place runs a statement on Helios alone, and reports whether it has succeeded. It accepts the
// usual refusals, and those with the further codes.
func (r *historyRun) place(text string, codes ...string) bool {
	// These refuse a placement that does not fit the table, or a table that a shrunk history lacks.
	refusals := []string{"", "0A000", "22023", "23514", "42703", "42809", "42P01", "55000", "55006"}
	_, err := r.conn.Exec(r.t.Context(), text)
	if !slices.Contains(append(refusals, codes...), codeOf(err)) {
		r.t.Errorf("%s: %v", text, err)
	}
	return err == nil
}

func (r *historyRun) setStopped(kind histories.Follower, stopped bool) {
	if f := r.followers[kind]; f != nil && r.stopped[kind] != stopped {
		r.stopped[kind] = stopped
		f.setStopped(stopped)
	}
}

// reshard adds a third shard, and from then on moves slots and other units between the three.
func (r *historyRun) reshard() {
	switch {
	case !r.Sharded:
	case r.shards == 2:
		r.shards++
		r.startShard(r.shards)
		runJob(r.t, r.conn, "reshard(3)")
	default:
		runJob(r.t, r.conn, "set_weight(1, "+textOf(r.t, r.conn, "SELECT 400 - weight FROM helios.shards WHERE shard = 1")+")")
	}
}

// runSQL runs a step at the source, with its definitions at the followers that do not replay them.
func (r *historyRun) runSQL(s histories.Step) {
	var ends []func(commit bool)
	for kind, f := range r.followers {
		if f.define != nil && s.Schema != "" {
			r.setStopped(kind, false)
			ends = append(ends, f.define(s.Schema))
		}
	}
	if r.Sharded && strings.Contains(s.Text, "SERIALIZABLE") {
		r.awaitPurges()
	}
	done := r.runBoth(r.conn, s.Text)
	for _, end := range ends {
		end(done)
	}
}

// awaitPurges waits until the rows of dropped ranges are deleted. The router does that as a concurrent writer,
// which the oracle lacks.
func (r *historyRun) awaitPurges() {
	eventually(r.t, "the purge of dropped ranges", func() error {
		for rel := range r.nodes[nodeID(1, "a")].shard.Catalog().Relations() {
			if rel.Transition == nil && len(rel.Placement.DroppedRanges) > 0 {
				return fmt.Errorf("table %s has some", rel.Name)
			}
		}
		return nil
	})
}

// runBoth runs a text on Helios and, unless that refuses it as unsupported, on the oracle. It
// reports whether the text has committed.
func (r *historyRun) runBoth(conn *pgx.Conn, text string) bool {
	_, err := conn.Exec(r.t.Context(), text)
	if codeOf(err) == "0A000" {
		if r.Grouped && strings.Contains(err.Error(), "dropping a column of the shard key") {
			r.t.Errorf("%s: %v", text, err)
		}
		return false
	}
	oracle := text
	inBlock := r.oracle.PgConn().TxStatus() != 'I'
	if inBlock {
		oracle = "SAVEPOINT step; " + text
	}
	_, want := r.oracle.Exec(r.t.Context(), oracle)
	if want != nil && inBlock {
		mustExec(r.t, r.oracle, "ROLLBACK TO step")
	}
	if codeOf(err) != codeOf(want) {
		r.t.Errorf("%s\n got %v\nwant %v", text, err, want)
	}
	return err == nil
}

// fork creates a branch, and returns a session of it.
func (r *historyRun) fork(name string) *pgx.Conn {
	eventually(r.t, "the branch", func() error {
		_, err := r.conn.Exec(r.t.Context(), "CALL helios.create_branch($1)", name)
		if err != nil && codeOf(err) != "55006" { // which lasts until the rows of a dropped range are purged
			r.t.Fatal(err)
		}
		return err
	})
	return inDatabase(r.t, r.conn, name)
}

// mergeBranch runs First in the source and Second in a branch. Their rows differ, so that only the
// branch's definitions can make the merge refuse.
func (r *historyRun) mergeBranch(s histories.Step) {
	dev := r.fork("dev")
	for _, first := range s.First {
		r.step(first)
	}
	mustExec(r.t, r.oracle, "BEGIN")
	for _, second := range s.Second {
		r.runBoth(dev, second.Text)
	}
	end := "COMMIT"
	if _, err := r.conn.Exec(r.t.Context(), "CALL helios.merge_branch('dev', 'merge')"); err != nil {
		defines := slices.ContainsFunc(s.Second, func(s histories.Step) bool { return s.Schema != "" })
		if end = "ROLLBACK"; !defines || !slices.Contains([]string{"0A000", "23000", "55000"}, codeOf(err)) {
			r.t.Errorf("merge: %v", err)
		}
		r.t.Logf("the merge has refused: %v", err)
	}
	mustExec(r.t, r.oracle, end)
	mustExec(r.t, r.conn, "DROP DATABASE dev WITH (FORCE)")
	r.compare("the parent", r.conn, true)
}

// mergeRegion runs First in a region that is cut off, and Second at the trunk.
func (r *historyRun) mergeRegion(s histories.Step) {
	r.regions.settle()
	other := inDatabase(r.t, r.regions.all[1].conn, "heliosdb")
	for _, first := range s.First {
		r.runBoth(other, first.Text)
	}
	for _, second := range s.Second {
		r.step(second)
	}
	r.regions.settle()
	if lost := textOf(r.t, r.conn, allRows("helios.conflicts")); lost != "" {
		if r.diverged = true; !slices.ContainsFunc(s.Second, func(s histories.Step) bool { return s.Rekeys }) {
			r.t.Errorf("writes of different rows conflict: %s", lost)
		}
		r.t.Log("the region has recorded lost writes")
		if got, want := contents(r.t, other), contents(r.t, r.conn); !slices.Equal(got, want) {
			r.t.Errorf("the regions differ:\n%s\n%s", got, want)
		}
		return
	}
	r.compare("the trunk", r.conn, true)
	r.compare("the region", other, true)
}

const historyTables = `SELECT relname::text, string_agg(attname::text, ', ' ORDER BY attname::text COLLATE "C") FROM pg_class c JOIN pg_attribute ON attrelid = c.oid
	WHERE relnamespace = 'public'::regnamespace AND relkind = 'r' AND attnum > 0 AND NOT attisdropped AND attname <> '` + histories.Serial + `' GROUP BY 1`

// contents returns a line for each table, with its name, columns and rows.
func contents(t *testing.T, conn *pgx.Conn) (lines []string) {
	rows, _ := conn.Query(t.Context(), historyTables)
	tables, err := pgx.CollectRows(rows, pgx.RowToStructByPos[struct{ Name, Columns string }])
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range tables {
		text := textOf(t, conn, fmt.Sprintf("SELECT string_agg(ROW(%s)::text, ' ' ORDER BY id) FROM %s", table.Columns, table.Name))
		lines = append(lines, fmt.Sprintf("%s (%s): %s", table.Name, table.Columns, text))
	}
	slices.Sort(lines)
	return lines
}

// compare requires the oracle's tables and rows. With sequences, no value that one hands out next
// may be in its table.
func (r *historyRun) compare(what string, conn *pgx.Conn, sequences bool) {
	got, want := contents(r.t, conn), contents(r.t, r.oracle)
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			r.t.Errorf("%s differs:\n got %.1500s\nwant %.1500s", what, strings.Join(got[min(i, len(got)):], "\n"), strings.Join(want[min(i, len(want)):], "\n"))
			return
		}
		if table, _, _ := strings.Cut(got[i], " "); sequences {
			const reused = `WITH drawn AS MATERIALIZED (SELECT nextval(pg_get_serial_sequence(coalesce(pg_partition_root('%s')::text, '%[1]s'), '%s')) AS %[2]s FROM generate_series(1, 5))
				SELECT count(*) - count(DISTINCT %[2]s) FROM (SELECT %[2]s FROM %[1]s UNION ALL TABLE drawn) x`
			if n := textOf(r.t, conn, fmt.Sprintf(reused, table, histories.Serial)); n != "0" {
				r.t.Errorf("%s: the sequence of %s repeats %s values", what, table, n)
			}
		}
	}
}
