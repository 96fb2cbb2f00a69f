package node

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/test/histories"
	"github.com/heliosdb/helios/internal/test/sample"
)

var restoreCount = flag.Int("restores", 0, "how many histories end with a shard's restore; by default 3, and 300 in a long run")

// TestRestoredShardEqualsItsTwin destroys and restores a shard at the end of random histories. Its twin is the same
// cluster just before the loss, which must equal PostgreSQL. Every table of every database then has the twin's rows.
// If the archive lacks the last steps, a table may instead be listed as a conflict.
func TestRestoredShardEqualsItsTwin(t *testing.T) {
	t.Parallel()
	server, count := startPostgres(t), uint64(3)
	first := count * sample.Number(t)
	if os.Getenv("HELIOS_BUG") != "" {
		first = firstRevealing
	}
	if *firstHistory >= 0 {
		first = uint64(*firstHistory)
	}
	if *restoreCount > 0 {
		count = uint64(*restoreCount)
	} else if sample.Long() {
		count = 300
	}
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			fails := func(h histories.History) bool {
				return !t.Run("run", func(t *testing.T) { runRestore(t, server.Config(), h) })
			}
			if h := histories.GenerateRestore(seed); fails(h) && os.Getenv("HELIOS_BUG") == "" { // a seeded bug needs no shrinking
				limit := time.Now().Add(*shrinkTime)
				t.Errorf("this history fails:\n%s", histories.Shrink(h, func(h histories.History) bool { return time.Now().Before(limit) && fails(h) }))
			}
		})
	}
}

// restoreRules are the rules whose lack the twin test must notice; see package broken.
var restoreRules = map[string]struct{}{
	"a restore follows TRUNCATE": {}, "a restore lists conversions": {}, "a restore keeps to partition bounds": {}, "a later branch gets the restored rows": {},
}

// firstRevealing is the first of three seeds that together reveal each of restoreRules. Not every three seeds do.
const firstRevealing = 6729

// fixedTables give each history one table for each of restoreRules, and one for a merge.
var (
	fixedTables = []string{
		`CREATE TABLE emptied (id int PRIMARY KEY, s serial); CREATE TABLE rescaled (id int PRIMARY KEY, s serial, n bigint); CREATE TABLE merged (id int PRIMARY KEY, s serial);
		CREATE TABLE parted (id int PRIMARY KEY, s serial) PARTITION BY RANGE (id); CREATE TABLE parted_rest PARTITION OF parted DEFAULT`,
		`INSERT INTO emptied SELECT generate_series(1, 40); INSERT INTO rescaled (id, n) SELECT g, g FROM generate_series(1, 40) g;
		INSERT INTO merged SELECT generate_series(1, 40); INSERT INTO parted SELECT generate_series(1, 40)`,
	}
	fixedLateSteps = []histories.Step{
		{Kind: histories.SQL, Text: "TRUNCATE emptied"},
		{Kind: histories.SQL, Text: "ALTER TABLE rescaled ALTER n TYPE bigint USING n * 100"},
		{Kind: histories.SQL, Text: "DELETE FROM parted WHERE id < 30; CREATE TABLE parted_low PARTITION OF parted FOR VALUES FROM (1) TO (30)"},
	}
)

func runRestore(t *testing.T, postgres *pgx.ConnConfig, h histories.History) {
	h.Setup = slices.Concat(h.Setup, fixedTables)
	r := startHistory(t, postgres, h)
	var branches []string
	for _, s := range slices.Concat(h.Steps, h.Late) {
		if s.Kind == histories.Fork {
			branches = append(branches, s.Text)
		}
	}
	if h.Seed%2 == 1 { // both sides delete rows, and the archive has that
		mustExec(t, r.fork("kept"), "DELETE FROM merged WHERE id > 30")
		r.runBoth(r.conn, "DELETE FROM merged WHERE id <= 10")
		branches = append(branches, "kept")
	}
	if !r.runSteps() {
		return
	}
	if h.Late != nil {
		for _, s := range slices.Concat(fixedLateSteps[:h.Seed%4], h.Late, fixedLateSteps[h.Seed%4:]) {
			r.step(s)
		}
		r.fork("narrower") // it lacks a column that its parent then converts
		r.runBoth(r.conn, "ALTER TABLE rescaled ADD c int")
		r.runBoth(r.conn, "ALTER TABLE rescaled ALTER c TYPE int USING c + 1")
		branches = append(branches, "narrower")
		r.compare("the twin", r.conn, true)
	}
	twin := map[string][]string{}
	for _, name := range append(branches, "heliosdb") {
		twin[name] = contents(t, inDatabase(t, r.conn, name))
	}
	r.loseAndRestore(1 + cluster.ShardID(h.Seed/4)%r.shards)
	for name, want := range twin {
		r.compareWithTwin(name, want)
	}
	if slices.Contains(branches, "kept") {
		if _, err := r.conn.Exec(t.Context(), "CALL helios.merge_branch('kept')"); err == nil {
			wantText(t, r.conn, "SELECT count(*) || ' from ' || min(id) FROM merged", "20 from 11")
		} else if !slices.Contains([]string{"55000", "0A000"}, codeOf(err)) {
			t.Errorf("merge: %v", err)
		}
	}
}

// compareWithTwin requires the twin's contents of a database, apart from the tables that the restore has listed.
func (r *historyRun) compareWithTwin(database string, want []string) {
	conn := inDatabase(r.t, r.conn, database)
	listed := strings.Fields(textOf(r.t, conn, "SELECT coalesce(string_agg(DISTINCT table_name, ' '), '') FROM helios.repair_conflicts WHERE table_name <> '' AND database_name = current_database()::text"))
	if r.Late == nil && len(listed) > 0 {
		r.t.Errorf("%s: conflicts after a complete archive: %s", database, textOf(r.t, conn, allRows("helios.repair_conflicts")))
	}
	got := contents(r.t, conn)
	if len(got) != len(want) {
		r.t.Fatalf("%s has %d tables, and its twin %d", database, len(got), len(want))
	}
	for i := range got {
		if table, _, _ := strings.Cut(got[i], " "); got[i] != want[i] && !slices.Contains(listed, "public."+table) {
			r.t.Errorf("%s differs from its twin, and lists only %v:\n got %.1000s\nwant %.1000s", database, listed, got[i], want[i])
		}
	}
}
