package helmtest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// batchRows is the number of rows in one write, enough to reach several shards in one transaction.
const batchRows = 8

// load writes numbered batches through the routers, and remembers which were acknowledged.
type load struct {
	k        *kubelet
	password string
	last     atomic.Int64
	stop     func()

	mu struct {
		sync.Mutex
		acknowledged []int64
	}
}

func (l *load) connect(ctx context.Context, p *pod, options string) (*pgx.Conn, error) {
	return pgx.Connect(ctx, fmt.Sprintf("host=%s port=5432 user=helios dbname=heliosdb password=%s sslmode=require connect_timeout=3 %s", p.ip, l.password, options))
}

func (l *load) anyRouter(ctx context.Context, options string) (*pgx.Conn, error) {
	routers := l.k.pods("db-helios-router")
	if len(routers) == 0 {
		return nil, errors.New("no router runs")
	}
	return l.connect(ctx, routers[rand.IntN(len(routers))], options)
}

// expect waits until a query gives one text.
func (l *load) expect(t *testing.T, options, query, want string) {
	t.Helper()
	await(t, query, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		conn, err := l.anyRouter(ctx, options)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		var got string
		if err := conn.QueryRow(ctx, query).Scan(&got); err != nil || got == want {
			return err
		}
		return fmt.Errorf("got %s, want %s", got, want)
	})
}

func startLoad(t *testing.T, k *kubelet, password string) *load {
	l := &load{k: k, password: password}
	conn, err := l.anyRouter(t.Context(), "")
	must(t, err)
	defer conn.Close(t.Context())
	_, err = conn.Exec(t.Context(), "CREATE TABLE writes (id bigint PRIMARY KEY, batch bigint) WITH (helios.strategy = 'hash')")
	must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	for range 3 {
		writers.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
				if conn, err := l.anyRouter(ctx, ""); err == nil {
					for l.write(ctx, conn) == nil {
						time.Sleep(30 * time.Millisecond)
					}
					conn.Close(ctx)
				}
			}
		})
	}
	l.stop = func() { cancel(); writers.Wait() }
	t.Cleanup(l.stop)
	return l
}

func (l *load) write(ctx context.Context, conn *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	batch := l.last.Add(1)
	_, err := conn.Exec(ctx, "INSERT INTO writes SELECT $1::bigint * $2::bigint + i, $1 FROM generate_series(1, $2::bigint) i", batch, batchRows)
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.mu.acknowledged = append(l.mu.acknowledged, batch)
	}
	return err
}

func (l *load) acknowledged() []int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.acknowledged
}

// verify waits for further writes, and then checks the table.
func (l *load) verify(t *testing.T) {
	t.Helper()
	before := len(l.acknowledged())
	await(t, "writes", func() error {
		if n := len(l.acknowledged()) - before; n < 20 {
			return fmt.Errorf("only %d were acknowledged", n)
		}
		return nil
	})
	l.check(t, "")
}

// check requires every acknowledged batch to be there, and no batch to be partial. It retries errors,
// but not a wrong result.
func (l *load) check(t *testing.T, options string) {
	t.Helper()
	acknowledged, stored := l.acknowledged(), map[int64]int{}
	await(t, "the table", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		conn, err := l.anyRouter(ctx, options)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		var batch int64
		var n int
		rows, _ := conn.Query(ctx, "SELECT batch, count(*) FROM writes GROUP BY batch") // rows carries the error
		_, err = pgx.ForEachRow(rows, []any{&batch, &n}, func() error {
			if stored[batch] = n; n != batchRows {
				t.Errorf("batch %d has %d of %d rows", batch, n, batchRows)
			}
			return nil
		})
		return err
	})
	for _, batch := range acknowledged {
		if stored[batch] == 0 {
			t.Fatalf("batch %d was acknowledged, and is lost", batch)
		}
	}
	t.Logf("all %d acknowledged batches are there", len(acknowledged))
}
