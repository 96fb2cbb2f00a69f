package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/cluster"
)

// appendHistory records transactions that read lists and append their own numbers to lists. The
// final lists give the order of all writes, and so every dependency between transactions.
type appendHistory struct {
	mu    sync.Mutex
	reads map[int32]map[int][]int32 // by transaction and list; those that failed for certain are missing
	next  int32
}

// appendLists is the number of lists. Even ones are arrays in a row; odd ones are sets of rows, whose
// readers must notice phantoms.
const appendLists = 8

const appendSchema = `CREATE TABLE arrays (list int PRIMARY KEY, items int[]);
	INSERT INTO arrays SELECT i, '{}' FROM generate_series(0, 7, 2) i;
	CREATE TABLE sets (item int PRIMARY KEY, list int, place int);
	CREATE INDEX ON sets (list)`

func readList(ctx context.Context, conn *pgx.Conn, list int) (items []int32, err error) {
	query := "SELECT items FROM arrays WHERE list = $1"
	if list%2 == 1 {
		query = "SELECT array_agg(item ORDER BY place, item) FROM sets WHERE list = $1"
	}
	return items, conn.QueryRow(ctx, query, list).Scan(&items)
}

// attempt runs one transaction, and reports whether it has committed.
func (h *appendHistory) attempt(ctx context.Context, conn *pgx.Conn, level string) bool {
	h.mu.Lock()
	h.next++
	id, reads := h.next, map[int][]int32{}
	h.mu.Unlock()
	_, err := conn.Exec(ctx, "BEGIN ISOLATION LEVEL "+level)
	lists := rand.Perm(appendLists)[:3]
	for i := 0; i < len(lists) && err == nil; i++ {
		reads[lists[i]], err = readList(ctx, conn, lists[i])
	}
	switch list := lists[0]; {
	case err != nil, id%5 == 0:
	case list%2 == 1:
		_, err = conn.Exec(ctx, "INSERT INTO sets VALUES ($1, $2, $3)", id, list, len(reads[list]))
	default:
		_, err = conn.Exec(ctx, "UPDATE arrays SET items = items || $1::int WHERE list = $2", id, list)
	}
	if err != nil {
		conn.Exec(ctx, "ROLLBACK") //nolint:errcheck // a broken connection fails the next attempt too
		return false
	}
	if _, err = conn.Exec(ctx, "COMMIT"); err == nil || codeOf(err) == "40003" {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.reads[id] = reads
	}
	return err == nil
}

// anomaly returns a description of a dependency cycle, or "" if the history is serializable.
func (h *appendHistory) anomaly(t *testing.T, conn *pgx.Conn) string {
	before := map[int32][]int32{} // the transactions that must precede each
	for list := range appendLists {
		final, err := readList(t.Context(), conn, list)
		if err != nil {
			t.Fatal(err)
		}
		for i, id := range final {
			if h.reads[id] == nil {
				return fmt.Sprintf("transaction %d has failed, but is in list %d", id, list)
			}
			before[id] = append(before[id], final[max(0, i-1):i]...)
		}
		for id, reads := range h.reads {
			seen, read := reads[list]
			if len(seen) > len(final) || !slices.Equal(seen, final[:len(seen)]) {
				return fmt.Sprintf("transaction %d has read %v, which is no prefix of %v", id, seen, final)
			}
			before[id] = append(before[id], seen[max(0, len(seen)-1):]...)
			if read && len(seen) < len(final) && final[len(seen)] != id {
				before[final[len(seen)]] = append(before[final[len(seen)]], id)
			}
		}
	}
	return dependencyCycle(before)
}

func dependencyCycle(before map[int32][]int32) (cycle string) {
	done := map[int32]bool{}
	var visit func(id int32, path []int32)
	visit = func(id int32, path []int32) {
		if i := slices.Index(path, id); i >= 0 {
			cycle = fmt.Sprint("transactions in a cycle: ", path[i:])
		} else if !done[id] {
			done[id] = true
			for _, other := range before[id] {
				visit(other, append(path, id))
			}
		}
	}
	for id := range before {
		visit(id, nil)
	}
	return cycle
}

// runAppends runs a client on each connection. Each fault happens amid their transactions, and
// more must commit after it. It returns the history's anomaly.
func runAppends(t *testing.T, level string, conns []*pgx.Conn, faults ...func()) string {
	h := &appendHistory{reads: map[int32]map[int][]int32{}}
	mustExec(t, conns[0], "DROP TABLE IF EXISTS arrays, sets;"+appendSchema)
	for _, fault := range append(faults, func() {}) {
		var clients sync.WaitGroup
		ctx, over := context.WithCancel(t.Context())
		for _, conn := range conns {
			clients.Go(func() {
				for commits, failures := 0, 0; commits < 15; {
					switch committed := h.attempt(t.Context(), conn, level); {
					case ctx.Err() == nil:
					case committed:
						commits++
					case failures == 2000:
						t.Error("a client's transactions keep failing")
						return
					default:
						failures++
					}
				}
			})
		}
		func() {
			defer clients.Wait()
			defer over()
			fault()
		}()
	}
	return h.anomaly(t, conns[0])
}

func (p *pair) connectEach(addrs ...string) (conns []*pgx.Conn) {
	for _, addr := range addrs {
		conns = append(conns, p.connect(addr), p.connect(addr))
	}
	return conns
}

// TestSerializableHistories checks concurrent histories for dependency cycles, through restarts of
// primaries and a reshard. REPEATABLE READ must fail the same check.
func TestSerializableHistories(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	admin := p.sharded(3)
	conns := p.connectEach(p.front.addr, p.front.addr)
	for round := 0; runAppends(t, "REPEATABLE READ", conns) == ""; round++ {
		if round == 20 {
			t.Fatal("the check finds no anomaly under REPEATABLE READ")
		}
	}
	restart := func(id cluster.ShardID) func() {
		return func() {
			p.kill(nodeID(id, "a"))
			p.startShard(id)
			wantText(t, admin, "SELECT count(*) FROM arrays", "4")
		}
	}
	reshard := func() {
		p.startShard(4)
		runJob(t, admin, "reshard(4)")
	}
	if anomaly := runAppends(t, "SERIALIZABLE", conns, restart(2), reshard, restart(1)); anomaly != "" {
		t.Error(anomaly)
	}
}

// TestSerializableOverNodes mixes clients of a primary, its standby and a proxy, through a switchover.
func TestSerializableOverNodes(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	a, b := p.start("s1a", first, alone), p.start("s1b", alone)
	p.published("s1a", "s1b")
	admin, _ := p.proxied(time.Minute)
	conns := p.connectEach(p.front.addr, a.sqlAddr, b.sqlAddr)
	if anomaly := runAppends(t, "SERIALIZABLE", conns, func() { p.switchTo("s1b", admin) }); anomaly != "" {
		t.Error(anomaly)
	}
}
