package difftest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// TestExclusionUnderConcurrentWriters has sessions book and move stays whose rows are on all shards.
func TestExclusionUnderConcurrentWriters(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	cluster := &side{name: "cluster", url: startCluster(t)}
	cluster.open(t, "hotel", "")
	defer cluster.close(t, "hotel")
	r := &workRun{t: t}
	r.must(cluster, "CREATE TABLE stay (id int PRIMARY KEY, room int, days int4range, EXCLUDE USING gist (room WITH =, days WITH &&))")
	var writers sync.WaitGroup
	var refused atomic.Int64
	for w := range 6 {
		conn, rng := cluster.session(t, fmt.Sprint("w", w)).conn, rand.New(rand.NewPCG(uint64(w), 0))
		writers.Go(func() {
			for i := range 30 {
				days := fmt.Sprintf("int4range(%d, %d)", 4*i+rng.IntN(2), 4*i+2+rng.IntN(4)) // all writers want these days now
				text := fmt.Sprintf("INSERT INTO stay VALUES (%d, %d, %s)", 100*w+i, rng.IntN(2), days)
				switch rng.IntN(4) {
				case 0:
					text += " ON CONFLICT DO NOTHING"
				case 1:
					text = fmt.Sprintf("UPDATE stay SET days = %s WHERE id = %d", days, 100*w+i-1)
				case 2:
					text = "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; " + text
				}
				_, err := conn.Exec(t.Context(), text).ReadAll()
				if fault := (*pgconn.PgError)(nil); errors.As(err, &fault) && fault.Code == "23P01" {
					refused.Add(1)
				} else if err != nil && (fault == nil || fault.Code != "40P01" && fault.Code != "40001") {
					t.Errorf("%s: %v", text, err)
				}
			}
		})
	}
	writers.Wait()
	got := r.must(cluster, "SELECT count(*) FROM stay a JOIN stay b ON a.room = b.room AND a.days && b.days AND a.id < b.id")
	if stays := r.must(cluster, "SELECT count(*) FROM stay"); got != "0" || stays == "0" || refused.Load() == 0 {
		t.Errorf("%s pairs of %s stays overlap, and %d were refused", got, stays, refused.Load())
	}
}

// TestExclusionReadsFewRows books one of several resources that have many bookings each.
func TestExclusionReadsFewRows(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a server")
	}
	s := &side{name: "shard", url: startShard(t)}
	s.open(t, "shop", "")
	defer s.close(t, "shop")
	r := &workRun{t: t, read: map[*side]int{}}
	r.must(s, "CREATE TABLE rental (van int, days int4range, EXCLUDE USING gist (van WITH =, days WITH &&))")
	r.must(s, "INSERT INTO rental SELECT v, int4range(4 * d, 4 * d + 2) FROM generate_series(1, 30) v, generate_series(1, 100) d")
	for _, text := range []string{
		"INSERT INTO rental VALUES (7, '[202,204)')",
		"ANALYZE rental",
		"INSERT INTO rental VALUES (8, '[202,204)') ON CONFLICT DO NOTHING",
		"INSERT INTO rental SELECT 9, int4range(d, d + 1) FROM generate_series(500, 520) d",
	} {
		r.rowsRead(s)
		r.must(s, text)
		if read := r.rowsRead(s); read > 25 {
			t.Errorf("%s has read %d rows", text, read)
		}
	}
}
