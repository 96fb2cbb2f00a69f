//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// outcome is what a client knows of a write.
type outcome byte

const (
	unknown outcome = iota // no answer, or SQLSTATE 40003: it may be there
	failed                 // an error that says so: it must not be there
	acked                  // it must be there
)

// judge reads an error as PostgreSQL's manual tells clients to: an ERROR undid the
// statement unless it says that nobody knows; anything else broke the connection.
func judge(err error) outcome {
	var pg *pgconn.PgError
	switch {
	case err == nil:
		return acked
	case pgconn.SafeToRetry(err),
		errors.As(err, &pg) && pg.Severity == "ERROR" && pg.Code != "40003" && !strings.HasPrefix(pg.Code, "08"):
		return failed
	}
	return unknown
}

// codeOf is an error's SQLSTATE, or "connection" if a client has no answer.
func codeOf(err error) string {
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok {
		return pg.Code
	}
	return "connection"
}

// history is what writers did while something went wrong, and what they were told. They
// insert rows into a table without a key, where a second one would show, and swap the values
// of a few registers: each swap tells what it found.
type history struct {
	t        testing.TB
	way      string // the node, router or proxy by which clients come
	began    time.Time
	first    int64 // register
	acks     atomic.Int64
	stopping atomic.Bool
	writers  sync.WaitGroup

	mu struct {
		sync.Mutex
		events map[int64]outcome
		swaps  []porcupine.Operation
		codes  map[string]int // why writes failed
	}
}

// swap sets a register to a value; found is what it held, if the writer was told.
type swap struct{ register, value int64 }

type found struct {
	value int64
	known bool
}

const registers = 8

var lastID atomic.Int64 // of events, registers and their values

// newHistory makes registers of its own: what a lossy failover did to others is not its
// matter.
func newHistory(t testing.TB, conn *pgx.Conn, way string) *history {
	t.Helper()
	h := &history{t: t, way: way, began: time.Now(), first: lastID.Add(registers) - registers}
	h.mu.events, h.mu.codes = map[int64]outcome{}, map[string]int{}
	mustExec(t, conn, "CREATE TABLE IF NOT EXISTS events (id bigint, n bigserial)")
	mustExec(t, conn, "CREATE TABLE IF NOT EXISTS registers (id bigint PRIMARY KEY, v bigint, was bigint)")
	mustExec(t, conn, "INSERT INTO registers SELECT i, 0, 0 FROM generate_series($1::bigint, $2) i", h.first, h.first+registers-1)
	return h
}

// start has clients write until stop.
func (h *history) start(url string, clients int) {
	for range clients {
		h.writers.Go(func() {
			for !h.stopping.Load() {
				ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
				conn, err := pgx.Connect(ctx, url)
				cancel()
				if err != nil {
					h.count(codeOf(err))
					time.Sleep(100 * time.Millisecond)
					continue
				}
				for !h.stopping.Load() && !conn.IsClosed() {
					h.write(conn)
				}
				conn.Close(context.Background())
			}
		})
	}
}

// open begins transactions that insert an event each. Their primary is gone when commit tries to end
// them: none may take effect.
func (h *history) open(url string, clients int) (commit func()) {
	h.t.Helper()
	var all []pgx.Tx
	for range clients {
		id := lastID.Add(1)
		tx, err := connect(h.t, url).Begin(h.t.Context())
		if err == nil {
			_, err = tx.Exec(h.t.Context(), "INSERT INTO events VALUES ($1)", id)
		}
		if err != nil {
			h.t.Fatal(err)
		}
		all = append(all, tx)
		h.mu.Lock()
		h.mu.events[id] = failed
		h.mu.Unlock()
	}
	return func() {
		var ends sync.WaitGroup
		for _, tx := range all {
			ends.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
				defer cancel()
				if tx.Commit(ctx) == nil {
					h.t.Error("a transaction outlives its primary")
				}
			})
		}
		ends.Wait()
	}
}

func (h *history) stop() {
	h.stopping.Store(true)
	h.writers.Wait()
}

// write does one thing. Some clients lose patience at once.
func (h *history) write(conn *pgx.Conn) {
	patience, hurry := 15*time.Second, rand.IntN(100) == 0
	if hurry {
		patience = time.Duration(rand.IntN(20)) * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	id := lastID.Add(1)
	if rand.IntN(2) == 0 {
		_, err := conn.Exec(ctx, "INSERT INTO events VALUES ($1)", id)
		h.mu.Lock()
		h.mu.events[id] = judge(err)
		h.mu.Unlock()
		h.note(err, hurry)
		return
	}
	op := porcupine.Operation{ClientId: int(id), Call: int64(time.Since(h.began)), Return: math.MaxInt64}
	in, out := swap{h.first + rand.Int64N(registers), id}, found{}
	err := conn.QueryRow(ctx, "UPDATE registers SET v = $2, was = v WHERE id = $1 RETURNING was", in.register, in.value).Scan(&out.value)
	if errors.Is(err, pgx.ErrNoRows) {
		h.t.Errorf("register %d is not there after %v", in.register, time.Since(h.began))
	}
	if judge(err) == acked {
		out.known, op.Return = true, int64(time.Since(h.began))
	}
	op.Input, op.Output = in, out
	if judge(err) != failed {
		h.mu.Lock()
		h.mu.swaps = append(h.mu.swaps, op)
		h.mu.Unlock()
	}
	h.note(err, hurry)
}

// hurried stands for the SQLSTATE of a write whose client lost patience at once.
const hurried = "hurried"

func (h *history) note(err error, hurry bool) {
	if err == nil {
		h.acks.Add(1)
		return
	}
	code := codeOf(err)
	if strings.HasPrefix(code, "XX") {
		h.t.Errorf("an internal error: %v", err)
	}
	if hurry && (code == "57014" || code == "connection") {
		code = hurried
	}
	h.count(code)
	time.Sleep(10 * time.Millisecond)
}

func (h *history) count(code string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.codes[code]++
}

// goesOn waits for more writes to be answered, unless clients come by a node that cannot.
func (h *history) goesOn(limit time.Duration, without ...string) {
	h.t.Helper()
	if slices.Contains(without, h.way) {
		return
	}
	before := h.acks.Load()
	eventually(h.t, limit, "answered writes", func() (bool, string) {
		h.mu.Lock()
		defer h.mu.Unlock()
		return h.acks.Load() > before+50, fmt.Sprint(h.acks.Load()-before, " more; failed: ", h.mu.codes)
	})
}

// undisturbed holds that clients have met no error so far and lost no connection, but for those that
// lost patience.
func (h *history) undisturbed() {
	h.t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	for code, n := range h.mu.codes {
		if code != hurried {
			h.t.Errorf("%d writes failed: %s", n, code)
		}
	}
}

// check compares what is there with what writers were told. lossy: answered writes may be
// lost, each of which helios.lost_writes shows; but none is there that failed, and none twice. Nor
// does a sequence give a value twice (F21).
func (h *history) check(conn *pgx.Conn, lossy bool) {
	h.t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	there, counts := map[int64]int{}, map[outcome]int{}
	for _, id := range column[int64](h.t, conn, "SELECT id FROM events") {
		there[id]++
	}
	kept := map[int64]bool{}
	for _, id := range column[int64](h.t, conn, "SELECT (row_data->>'id')::bigint FROM helios.lost_writes WHERE table_name = 'public.events'") {
		kept[id] = true
	}
	lost := 0
	for id, o := range h.mu.events {
		counts[o]++
		switch n := there[id]; {
		case n > 1:
			h.t.Errorf("event %d is there %d times", id, n)
		case o == failed && n > 0:
			h.t.Errorf("event %d is there, though its insert failed", id)
		case o == acked && n == 0:
			if lost++; !kept[id] {
				h.t.Errorf("event %d was answered, and is neither there nor in helios.lost_writes", id)
			}
		}
	}
	if lost > 0 && !lossy {
		h.t.Errorf("%d of %d answered events are lost", lost, counts[acked])
	}
	if n := value[int64](h.t, conn, "SELECT count(*) - count(DISTINCT n) FROM events"); n != 0 {
		h.t.Errorf("a sequence gave %d values twice", n)
	}
	if !lossy {
		h.linear(conn)
	}
	h.t.Logf("%d answered, %d unknown, %d failed %v, %d lost, %d swaps", counts[acked], counts[unknown], counts[failed], h.mu.codes, lost, len(h.mu.swaps))
}

// seen looks whether the values of swaps without an answer were found. One that was has happened before
// whoever found it was answered. One that was not may have happened never, or after all others, so that it
// forbids nothing and is left out. Each that stays open would double the orders to try.
func seen(swaps []porcupine.Operation) []porcupine.Operation {
	found := foundBy(swaps)
	var out []porcupine.Operation
	for _, op := range swaps {
		if op.Return == math.MaxInt64 {
			answered, ok := found[op.Input.(swap).value]
			if !ok {
				continue
			}
			op.Return = max(answered, op.Call+1)
		}
		out = append(out, op)
	}
	return out
}

// foundBy tells by value when who found it was answered.
func foundBy(swaps []porcupine.Operation) map[int64]int64 {
	out := map[int64]int64{}
	for _, op := range swaps {
		if f := op.Output.(found); f.known {
			out[f.value] = op.Return
		}
	}
	return out
}

// linear holds that the swaps happened one after the other, each between its begin and its
// answer; what had no answer may have happened at any time since, or never.
func (h *history) linear(conn *pgx.Conn) {
	h.t.Helper()
	ops := h.mu.swaps
	for i := range int64(registers) {
		v := value[int64](h.t, conn, "SELECT v FROM registers WHERE id = $1", h.first+i)
		now := int64(time.Since(h.began))
		ops = append(ops, porcupine.Operation{Input: swap{h.first + i, v}, Output: found{v, true}, Call: now, Return: now + 1, ClientId: -1})
	}
	ops = seen(ops)
	model := porcupine.Model{
		Partition: func(ops []porcupine.Operation) [][]porcupine.Operation {
			parts := make([][]porcupine.Operation, registers)
			for _, op := range ops {
				i := op.Input.(swap).register - h.first
				parts[i] = append(parts[i], op)
			}
			return parts
		},
		Init: func() any { return int64(0) },
		Step: func(state, input, output any) (bool, any) {
			out := output.(found)
			return !out.known || out.value == state.(int64), input.(swap).value
		},
	}
	if got := porcupine.CheckOperationsTimeout(model, ops, time.Minute); got != porcupine.Ok {
		h.t.Errorf("%d swaps of %d registers: %s, want them in some order", len(ops), registers, got)
	}
}
