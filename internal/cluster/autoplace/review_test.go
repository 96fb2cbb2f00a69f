package autoplace

import (
	"testing"

	"github.com/heliosdb/helios/internal/cluster/advisor"
	"github.com/heliosdb/helios/internal/monitor/workload"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// reads sets the recent calls of the reads of table a by its columns x and y.
func (f *fake) reads(byX, byY float64) {
	read := func(query int64, column string, calls float64) workload.Statement {
		key := workload.Key{Role: catalog.SuperuserOID, Path: "public", Query: query}
		return workload.Statement{Key: key, Text: "SELECT id FROM a WHERE " + column + " = $1", Calls: calls}
	}
	f.statements = []workload.Statement{read(1, "x", byX), read(2, "y", byY)}
}

// reviews lets the time of so many reviews pass, without the rounds between them.
func (f *fake) reviews(n int) {
	f.t.Helper()
	for range n {
		f.keeper.rounds, f.now = reviewRounds-1, f.now.Add(reviewRounds*f.keeper.Every)
		f.run(2)
	}
}

func (f *fake) placed(name, want string) {
	f.t.Helper()
	if _, got := advisor.Named(f.table(name)); got != want || !f.table(name).Managed() {
		f.t.Errorf("%s has %s, want %s as Helios's choice", name, got, want)
	}
}

const (
	byPrimaryKey = "strategy = 'hash'"
	byID         = "strategy = 'hash', shard_key = 'id'"
	byX          = "strategy = 'hash', shard_key = 'x'"
	byY          = "strategy = 'hash', shard_key = 'y'"
)

// newPlaced has a table a that has left its group by its column x.
func newPlaced(t *testing.T) *fake {
	f := newFake(t, 2000)
	f.reads(1e6, 0)
	f.after(2, "a done")
	f.placed("a", byX)
	return f
}

func TestOutgrownReferenceTableIsSpread(t *testing.T) {
	f := newFake(t, 60, 60)
	f.define("ALTER TABLE a SET (strategy = 'reference', managed = true)")
	f.define("ALTER TABLE b SET (strategy = 'reference')")
	f.analyze("a", 250, 1000)
	f.after(3, "")
	f.analyze("a", 260, 1000)
	f.analyze("b", 9000, 1000)
	f.after(3, "a done")
	f.placed("a", byPrimaryKey)
}

func TestSkewedKeyIsReplaced(t *testing.T) {
	f := newPlaced(t)
	f.analyze("a", 2000, 30) // too few to be chosen, and enough to stay
	f.reviews(2 * reviewsMin)
	f.after(1, "a done")
	f.analyze("a", 2000, 3)
	f.after(2, "a done, a done")
	f.reviews(4 * reviewsMin)
	f.after(1, "a done, a done")
	f.placed("a", byID)
}

func TestLastingGainMovesTable(t *testing.T) {
	f := newPlaced(t)
	f.reads(0, 1000) // it does not repay the copy
	f.reviews(2 * reviewsMin)
	f.reads(1e5, 1e6)
	f.reviews(reviewsMin - 1)
	f.after(1, "a done")
	f.reviews(1)
	f.after(1, "a done, a done")
	f.placed("a", byY)
}

func TestOftenUpdatedKeyIsReplaced(t *testing.T) {
	f := newPlaced(t)
	f.statements[1].Text, f.statements[1].Calls = "UPDATE a SET x = $1 WHERE id = $2", 100
	f.reviews(2 * reviewsMin)
	f.placed("a", byX)
	f.statements[1].Calls = 1e6
	f.reviews(reviewsMin)
	f.placed("a", byID)
}

func TestSteadyLoadMovesNothing(t *testing.T) {
	f := newPlaced(t)
	for _, share := range []float64{0, 0.5, 0.55} { // the last is cheaper by y, but not clearly
		f.reads(1e6*(1-share), 1e6*share)
		f.reviews(2 * reviewsMin)
	}
	f.after(1, "a done")
}

// TestAlternatingLoadSettles swaps the whole load, with nothing left of the former one, after a number of reviews.
func TestAlternatingLoadSettles(t *testing.T) {
	for phase, want := range map[int]string{reviewsMin / 2: "a done", reviewsMin - 1: "a done", 3 * reviewsMin: "a done, a done, a done"} {
		f := newPlaced(t)
		for range 5 {
			f.reads(0, 1e6)
			f.reviews(phase)
			f.reads(1e6, 0)
			f.reviews(phase)
		}
		f.after(1, want)
	}
}

func TestUserTakesTableOver(t *testing.T) {
	for _, change := range []string{"SET (shard_key = 'y')", "RESET (managed)", "SET (managed = false)"} {
		f := newPlaced(t)
		f.define("ALTER TABLE a " + change)
		f.analyze("a", 2000, 2)
		f.after(3, "a done")
	}
}

func TestPartitionsFollowTheirTable(t *testing.T) {
	f := newFake(t)
	f.define("CREATE TABLE a (id int, x int, y int) PARTITION BY LIST (id) WITH (strategy = 'auto')")
	f.define("CREATE TABLE first PARTITION OF a FOR VALUES IN (1)")
	f.define("CREATE TABLE second PARTITION OF a FOR VALUES IN (2)")
	f.analyze("first", 2000, 1000)
	f.reads(1e6, 0)
	f.after(4, "a done")
	f.define("CREATE TABLE created PARTITION OF a FOR VALUES IN (3)")
	f.placed("created", byX)
	f.define("CREATE TABLE attached (LIKE a) WITH (strategy = 'auto')")
	f.define("ALTER TABLE a ATTACH PARTITION attached FOR VALUES IN (4)")
	f.after(3, "a done, a done")
	for _, name := range []string{"a", "first", "second", "attached"} {
		f.placed(name, byX)
	}
}
