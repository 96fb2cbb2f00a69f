package node

import (
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/cluster/protocol"
)

// slowLog adds a delay to each sync of a write-ahead log.
type slowLog struct {
	vfs.FS
	delay *atomic.Int64
}

type slowSegment struct {
	vfs.File
	delay *atomic.Int64
}

func (fs slowLog) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.OpenReadWrite(name, c, o...)
	if err != nil {
		return nil, err
	}
	return slowSegment{f, fs.delay}, nil
}

func (f slowSegment) SyncData() error {
	time.Sleep(time.Duration(f.delay.Load()))
	return f.File.SyncData()
}

const commitSchema = `
	CREATE TABLE branches (id int PRIMARY KEY, balance int);
	CREATE TABLE tellers (id int PRIMARY KEY, balance int);
	CREATE TABLE accounts (id int PRIMARY KEY, balance int);
	CREATE TABLE history (account int, delta int);
	CREATE TABLE users (id bigint PRIMARY KEY, mail text UNIQUE);
	INSERT INTO branches SELECT generate_series(0, 9), 0;
	INSERT INTO tellers SELECT generate_series(0, 99), 0;
	INSERT INTO accounts SELECT generate_series(0, 99999), 0`

// commitWorkloads are the statements of one transaction. $1 is a random number.
var commitWorkloads = []struct {
	name       string
	statements []string
}{
	{"tpcb", []string{
		"BEGIN",
		"UPDATE accounts SET balance = balance + 1 WHERE id = $1::bigint % 100000",
		"SELECT balance FROM accounts WHERE id = $1::bigint % 100000",
		"UPDATE tellers SET balance = balance + 1 WHERE id = $1::bigint / 100000 % 100",
		"UPDATE branches SET balance = balance + 1 WHERE id = $1::bigint / 10000000 % 10",
		"INSERT INTO history VALUES ($1::bigint % 100000, 1)",
		"COMMIT",
	}},
	{"unique-insert", []string{"INSERT INTO users VALUES ($1::bigint, $1::bigint::text)"}},
}

// BenchmarkStagedCommit compares staged with two-phase commit through a router of three shards with
// standbys, all in this process. Each iteration runs both for a second. Rates are reported as staged
// over two-phase, and so is the processor time of a transaction.
func BenchmarkStagedCommit(b *testing.B) {
	delay := new(atomic.Int64)
	d := &demo{o: DemoOptions{Listen: "127.0.0.1:0", Shards: 3, Out: io.Discard}, world: sharedWorld(7), dir: b.TempDir(), failed: make(chan error, 1)}
	d.world.FS, d.world.Logger = slowLog{vfs.Default, delay}, slog.New(slog.DiscardHandler)
	d.world.versions = &versionGate{supported: protocol.Newest}
	defer d.stop()
	password, err := d.start(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	connect := func(staged string) *pgx.Conn {
		conn, err := pgx.Connect(b.Context(), fmt.Sprintf("postgres://helios:%s@%s/heliosdb?helios.staged_commit=%s", password, d.front.addr, staged))
		if err != nil {
			b.Fatal(err)
		}
		return conn
	}
	var staged, classic []*pgx.Conn
	for range 8 {
		staged, classic = append(staged, connect("on")), append(classic, connect("off"))
	}
	if _, err := staged[0].Exec(b.Context(), commitSchema); err != nil {
		b.Fatal(err)
	}
	for _, w := range commitWorkloads {
		for _, added := range []time.Duration{0, 2 * time.Millisecond, 5 * time.Millisecond} {
			for _, clients := range []int{1, 8} {
				b.Run(fmt.Sprintf("%s/sync=+%v/clients=%d", w.name, added, clients), func(b *testing.B) {
					delay.Store(int64(added))
					var one, two commitCost
					for b.Loop() {
						one.run(b, staged[:clients], w.statements)
						two.run(b, classic[:clients], w.statements)
					}
					b.ReportMetric(one.count/float64(b.N), "staged-tx/s")
					b.ReportMetric(one.count/two.count, "rate-ratio")
					b.ReportMetric(one.processor.Seconds()/one.count/(two.processor.Seconds()/two.count), "cpu-ratio")
				})
			}
		}
	}
}

// commitCost sums up the runs of one side.
type commitCost struct {
	count     float64
	processor time.Duration
}

// run has each client repeat a transaction for a second.
func (c *commitCost) run(b *testing.B, clients []*pgx.Conn, statements []string) {
	var running sync.WaitGroup
	var done atomic.Int64
	before, end := processorTime(b), time.Now().Add(time.Second)
	for _, conn := range clients {
		running.Go(func() {
			for ; time.Now().Before(end); done.Add(1) {
				n := rand.Int64()
				for _, text := range statements {
					args := []any{n}
					if text == "BEGIN" || text == "COMMIT" {
						args = nil
					}
					if _, err := conn.Exec(b.Context(), text, args...); err != nil {
						b.Error(err)
						return
					}
				}
			}
		})
	}
	running.Wait()
	c.count, c.processor = c.count+float64(done.Load()), c.processor+processorTime(b)-before
}
