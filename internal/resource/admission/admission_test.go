package admission

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/types"
)

var limits = Options{Running: 100, Ceiling: 300, Buffers: 100, Kept: 100}

// request is a call of Grow that may still be waiting.
type request struct {
	*Ticket
	done    chan error
	evicted atomic.Bool
}

func ask(ctx context.Context, g *Gate, bytes int64, since time.Time) *request {
	r := &request{done: make(chan error, 1)}
	r.Ticket = g.NewTicket(func() { r.evicted.Store(true) })
	go func() { r.done <- r.Grow(ctx, bytes, since) }()
	synctest.Wait()
	return r
}

// expect requires the request to be "waiting", "granted", or failed with a code.
func (r *request) expect(t *testing.T, want string) {
	t.Helper()
	synctest.Wait()
	got := "waiting"
	select {
	case err := <-r.done:
		if r.done <- err; err == nil {
			got = "granted"
		} else {
			got = types.CodeOf(err)
		}
	default:
	}
	if got != want {
		t.Fatalf("the request is %s, want %s", got, want)
	}
}

func TestQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(limits)
		ctx, cancel := context.WithCancelCause(t.Context())
		first, cancelled := ask(t.Context(), g, 60, time.Time{}), ask(ctx, g, 60, time.Time{})
		large, behind := ask(t.Context(), g, 250, time.Time{}), ask(t.Context(), g, 20, time.Time{})
		ask(t.Context(), g, 301, time.Time{}).expect(t, "53200")
		ask(t.Context(), g, 3, time.Time{}).expect(t, "granted")
		first.expect(t, "granted")
		behind.expect(t, "waiting")
		cancel(types.Errorf("57014", "cancelled"))
		cancelled.expect(t, "57014")
		first.Release()
		large.expect(t, "granted")
		behind.expect(t, "waiting")
		large.Release()
		behind.expect(t, "granted")
	})
}

// TestLockHolderPasses fills the gate with statements that wait for a transaction, which then sends a large statement.
func TestLockHolderPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, began := NewGate(limits), time.Now()
		var blocked []*request
		for range 10 {
			time.Sleep(time.Millisecond)
			blocked = append(blocked, ask(t.Context(), g, 50, time.Now()))
		}
		outside := ask(t.Context(), g, 50, time.Time{})
		time.Sleep(deadlockAfter / 2)
		if held, _ := g.Usage(); held != 200 {
			t.Fatalf("%d bytes are held, want the limit and half of the reserve", held)
		}
		holder := ask(t.Context(), g, 50, began)
		time.Sleep(2 * stallAfter)
		holder.expect(t, "granted")
		time.Sleep(10 * deadlockAfter)
		blocked[9].expect(t, "40P01")
		outside.expect(t, "waiting")
	})
}

// TestYoungerLockHolderPasses has the oldest transaction use the reserve, and then wait for the lock of a younger one.
func TestYoungerLockHolderPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, began := NewGate(limits), time.Now()
		ask(t.Context(), g, 100, time.Time{}).expect(t, "granted")
		oldest := ask(t.Context(), g, 50, began)
		time.Sleep(2 * stallAfter)
		oldest.expect(t, "granted")
		younger := ask(t.Context(), g, 50, time.Now())
		time.Sleep(2 * deadlockAfter)
		younger.expect(t, "granted")
	})
}

func TestSilentClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(limits)
		silent := ask(t.Context(), g, 200, time.Time{})
		silent.expect(t, "granted")
		silent.AwaitClient()
		beside := ask(t.Context(), g, 100, time.Time{})
		time.Sleep(2 * stallAfter)
		beside.expect(t, "granted")
		beside.Release()
		if time.Sleep(10 * evictAfter); silent.evicted.Load() {
			t.Fatal("a client that keeps nobody out is evicted")
		}
		large := ask(t.Context(), g, 150, time.Time{})
		if time.Sleep(2 * evictAfter); !silent.evicted.Load() {
			t.Fatal("the silent client is not evicted")
		}
		silent.Release()
		large.expect(t, "granted")
	})
}

// TestDrawnLoad has many connections grow their tickets in steps, some while they hold a lock that others need.
func TestDrawnLoad(t *testing.T) {
	for seed := range uint64(3) {
		synctest.Test(t, func(t *testing.T) {
			g, lock := NewGate(limits), make(chan struct{}, 1)
			var all sync.WaitGroup
			for n := range uint64(30) {
				all.Go(func() {
					draw, ticket := rand.New(rand.NewPCG(seed, n)), g.NewTicket(nil)
					for range 10 {
						drawnStatement(t, draw, ticket, lock)
					}
				})
			}
			all.Wait()
			if held, waiting := g.Usage(); held != 0 || waiting != 0 {
				t.Errorf("%d bytes and %d waiters are left", held, waiting)
			}
		})
	}
}

func drawnStatement(t *testing.T, draw *rand.Rand, ticket *Ticket, lock chan struct{}) {
	defer ticket.Release()
	var since time.Time
	if draw.IntN(4) == 0 {
		lock <- struct{}{}
		defer func() { <-lock }()
		since = time.Now()
	}
	for range 1 + draw.IntN(2) {
		if err := ticket.Grow(t.Context(), 1+draw.Int64N(40), since); err != nil {
			if types.CodeOf(err) != "40P01" {
				t.Error(err)
			}
			return
		}
	}
	if held, _ := ticket.gate.Usage(); held > limits.Ceiling+limits.Running/quickAll {
		t.Errorf("%d bytes are held", held)
	}
	if since.IsZero() && draw.IntN(4) == 0 {
		lock <- struct{}{}
		<-lock
	}
	time.Sleep(time.Duration(draw.IntN(100)) * time.Millisecond)
}

// TestPoolFinishesWhatFitsAlone has ten statements that each need most of the pool.
func TestPoolFinishesWhatFitsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Pool{Limit: 1000}
		var all sync.WaitGroup
		for range 10 {
			all.Go(func() {
				c := &Claim{Context: t.Context}
				for range 90 {
					if err := p.Charge(c, 10); err != nil || p.Held() > 2*p.Limit+100 {
						t.Errorf("%v, with %d bytes held", err, p.Held())
						return
					}
					time.Sleep(time.Second)
				}
				if err := p.Charge(c, 1000); !errors.Is(err, ErrFull) {
					t.Errorf("a claim above the limit: %v", err)
				}
				p.Force(c, -900)
			})
		}
		if all.Wait(); p.Held() != 0 {
			t.Errorf("%d bytes are left", p.Held())
		}
	})
}

// TestStrainedPoolRunsLess has an overdrawer that works for a while, and then stands still.
func TestStrainedPoolRunsLess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		SetStrained(true)
		defer SetStrained(false)
		p, first, began := &Pool{Limit: 1000}, &Claim{}, time.Now()
		if err := p.Charge(first, 300); err != nil {
			t.Fatal(err)
		}
		go func() {
			for range 30 {
				time.Sleep(time.Second)
				if err := p.Charge(first, 1); err != nil {
					t.Error(err)
				}
			}
		}()
		second := &Claim{Context: t.Context}
		err := errors.Join(p.Charge(second, 300), p.Charge(second, 300))
		if waited := time.Since(began); err != nil || waited < 30*time.Second || waited > 35*time.Second {
			t.Errorf("got %v after %v", err, waited)
		}
	})
}

// TestStrainCausesNoDeadlock has a claim overdraw only because of strain, and then wait for the lock of one that needs
// more than the rest of the pool.
func TestStrainCausesNoDeadlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		SetStrained(true)
		defer SetStrained(false)
		p, holder := &Pool{Limit: 1000}, &Claim{Context: t.Context}
		if err := errors.Join(p.Charge(&Claim{}, 300), p.Charge(holder, 400), p.Charge(holder, 400), p.Charge(holder, 200)); err != nil {
			t.Fatal(err)
		}
		if err := p.Charge(&Claim{Context: t.Context}, 800); types.CodeOf(err) != "40P01" {
			t.Errorf("a second claim beyond the limit got %v, and the pool holds %d", err, p.Held())
		}
	})
}

func TestPoolWaitsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Pool{Limit: 1000}
		if err := errors.Join(p.Charge(nil, 900), p.Charge(&Claim{}, 900), p.Charge(&Claim{}, 3)); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := p.Charge(&Claim{Context: func() context.Context { return ctx }}, 100); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a cancelled wait: %v", err)
		}
		if err := p.Charge(&Claim{Context: t.Context}, 100); types.CodeOf(err) != "40P01" || p.Held() != 1803 {
			t.Errorf("behind an overdrawer that never ends: %v, with %d bytes held", err, p.Held())
		}
	})
}

// TestPoolWaitsForWork has an overdrawer that takes nothing more for minutes, because it computes or because its client
// has stalled.
func TestPoolWaitsForWork(t *testing.T) {
	for _, stalled := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p, evicted := &Pool{Limit: 1000}, make(chan struct{})
			overdrawer := &Claim{WaitsForLock: func(context.Context) bool { return false }}
			ticket := NewGate(limits).NewTicket(func() { close(evicted) })
			overdrawer.Join(ticket)
			if err := errors.Join(p.Charge(nil, 900), p.Charge(overdrawer, 900)); err != nil {
				t.Fatal(err)
			}
			if stalled {
				ticket.AwaitClient()
			}
			go func() {
				select {
				case <-evicted:
				case <-time.After(3 * time.Minute):
				}
				p.Force(overdrawer, -900)
			}()
			began := time.Now()
			if err := p.Charge(&Claim{Context: t.Context}, 100); err != nil || (time.Since(began) < time.Minute) != stalled {
				t.Errorf("stalled %v: %v after %v", stalled, err, time.Since(began))
			}
		})
	}
}

func TestStrainedProcessRunsLess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		SetStrained(true)
		defer SetStrained(false)
		g := NewGate(limits)
		first, second := ask(t.Context(), g, 40, time.Time{}), ask(t.Context(), g, 40, time.Time{})
		first.expect(t, "granted")
		time.Sleep(2 * stallAfter)
		second.expect(t, "waiting")
		SetStrained(false)
		time.Sleep(stallAfter)
		second.expect(t, "granted")
	})
}

// TestKeptMemory has a connection keep memory between its statements. Others run beside it up to the ceiling.
func TestKeptMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(limits)
		keeper := ask(t.Context(), g, 200, time.Time{})
		keeper.ReleaseBut(150)
		if err := keeper.Grow(t.Context(), 151, time.Time{}); types.CodeOf(err) != "53200" {
			t.Errorf("beyond the ceiling: %v", err)
		}
		beside := ask(t.Context(), g, 150, time.Time{})
		beside.expect(t, "granted")
		next := ask(t.Context(), g, 100, time.Time{})
		keeper.AwaitClient()
		if time.Sleep(time.Minute); keeper.evicted.Load() {
			t.Error("an idle connection is ended for a statement that only has to wait its turn")
		}
		keeper.Resume()
		beside.Release()
		next.expect(t, "granted")
		next.Release()
		large := ask(t.Context(), g, 200, time.Time{})
		time.Sleep(time.Minute)
		if large.expect(t, "waiting"); keeper.evicted.Load() {
			t.Error("a connection that is not silent is ended")
		}
		keeper.AwaitClient()
		if time.Sleep(2 * evictAfter); !keeper.evicted.Load() {
			t.Error("a silent connection keeps another out")
		}
		keeper.Release()
		large.expect(t, "granted")
	})
}

func TestBuffersAndTexts(t *testing.T) {
	o, files := limits, 0
	o.Create = func() (File, error) {
		files++
		return os.CreateTemp(t.TempDir(), "")
	}
	g := NewGate(o)
	for _, size := range []int{40, 100_000} {
		text := strings.Repeat("0123456789", size/10)
		b := g.NewBuffer(size)
		var seen bytes.Buffer
		err := b.Fill(strings.NewReader(text+"next"), func(piece []byte) { seen.Write(piece) })
		body, readErr := b.Bytes()
		if b.Close(); err != nil || readErr != nil || string(body) != text || seen.String() != text {
			t.Errorf("a buffer of %d bytes gives %d and shows %d: %v, %v", size, len(body), seen.Len(), err, readErr)
		}
		kept, err := g.KeepText(text)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := kept.Load(); got != text || err != nil {
			t.Errorf("a text of %d bytes gives %d: %v", size, len(got), err)
		}
		kept.Close()
	}
	if held, _ := g.Usage(); held != 0 || files != 2 {
		t.Errorf("%d bytes are left, and %d files were made", held, files)
	}
	if err := g.Keep(101); types.CodeOf(err) != "53200" {
		t.Errorf("beyond the share of prepared statements: %v", err)
	}
}

func TestFullDiskConsumesTheMessage(t *testing.T) {
	o := limits
	o.Create = func() (File, error) { return nil, syscall.ENOSPC }
	b, src := NewGate(o).NewBuffer(1000), strings.NewReader(strings.Repeat("x", 1000)+"next")
	defer b.Close()
	err := b.Fill(src, func([]byte) {})
	if rest, _ := io.ReadAll(src); err != nil || string(rest) != "next" || types.CodeOf(b.Err()) != "53100" {
		t.Errorf("%v, then %v, and %q is left", err, b.Err(), rest)
	}
}

func TestCost(t *testing.T) {
	long := strings.Repeat("1,", 20_000)
	for text, want := range map[string]int{
		"SELECT a.b + 12.5":          4 * tokenCost,
		"SELECT '" + long + "', x":   3 * tokenCost,
		"SELECT x IN (" + long + ")": 20_003 * tokenCost,
		"VALUES (" + long + "'a')":   20_002 * valueCost,

		"-- it's\nSELECT '" + long + "'":                     3 * tokenCost,
		"/* /* it's */ ' */ SELECT x IN (" + long + ")":      20_005 * tokenCost,
		`SELECT "it's", '` + long + "'":                      3 * tokenCost,
		`SELECT E'it''s \' \\', '` + long + "'":              4 * tokenCost,
		"SELECT $1, $a$ it's $$ $a $a$, $$" + long + "$$, x": 5 * tokenCost,
	} {
		if got := CostOf(text) - ByteCost*int64(len(text)); got != int64(want) {
			t.Errorf("%.30s: the tokens cost %d, want %d", text, got, want)
		}
	}
}

// TestBlockedStatementsStopNoOthers has two statements keep their memory, as they do while they wait for a lock.
func TestBlockedStatementsStopNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(limits)
		first, second := ask(t.Context(), g, 70, time.Now()), ask(t.Context(), g, 70, time.Now())
		time.Sleep(2 * stallAfter)
		second.expect(t, "granted")
		load, large := ask(t.Context(), g, 40, time.Time{}), ask(t.Context(), g, 90, time.Time{})
		if load.Waits() != ForMemory {
			t.Errorf("a queued request waits for %d", load.Waits())
		}
		time.Sleep(standAfter)
		load.expect(t, "granted")
		large.expect(t, "waiting")
		load.Shrink(40)
		first.Shrink(70)
		second.Shrink(60)
		large.expect(t, "granted")
		if bytes, _ := g.Usage(); bytes != 100 || large.Waits() != Running {
			t.Errorf("%d bytes are charged, and the last request waits for %d", bytes, large.Waits())
		}
	})
}

// TestLoadsKeepTheirRateBesideBlockedStatements has statements stand still, one of them with an overdraft.
func TestLoadsKeepTheirRateBesideBlockedStatements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(limits)
		ask(t.Context(), g, 60, time.Now())
		ask(t.Context(), g, 60, time.Now())
		time.Sleep(2 * standAfter)
		tooLarge := ask(t.Context(), g, 150, time.Time{})
		for range 3 {
			first, second := ask(t.Context(), g, 40, time.Time{}), ask(t.Context(), g, 40, time.Time{})
			first.expect(t, "granted")
			second.expect(t, "granted")
			first.Release()
			second.Release()
		}
		tooLarge.expect(t, "waiting")
	})
}

// TestLargeStatementRunsBesideBlockedOnes has blocked statements within the limit, which leave all of the reserve to another.
func TestLargeStatementRunsBesideBlockedOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(limits)
		ask(t.Context(), g, 40, time.Now())
		ask(t.Context(), g, 40, time.Now())
		large := ask(t.Context(), g, 220, time.Time{})
		time.Sleep(2 * standAfter)
		large.expect(t, "granted")
	})
}

// TestLargeStatementOutlastsAStreamOfSmallOnes has clients repeat statements that overlap, and that stand still for a while.
func TestLargeStatementOutlastsAStreamOfSmallOnes(t *testing.T) {
	for _, length := range []time.Duration{stallAfter, 3 * standAfter, 30 * standAfter} {
		synctest.Test(t, func(t *testing.T) {
			const clients = 4
			g := NewGate(limits)
			ctx, stop := context.WithCancel(t.Context())
			var all sync.WaitGroup
			defer all.Wait()
			defer stop()
			for range clients {
				all.Go(func() {
					for ticket := g.NewTicket(nil); ctx.Err() == nil && ticket.Grow(ctx, 25, time.Time{}) == nil; ticket.Release() {
						time.Sleep(length)
					}
				})
				time.Sleep(length / clients)
			}
			large := ask(ctx, g, 280, time.Time{})
			time.Sleep(5 * length)
			large.expect(t, "granted")
		})
	}
}

// TestLargeStatementHoldsUpOthersForAWhile has the statement that keeps a large one out end, after another has taken its place.
func TestLargeStatementHoldsUpOthersForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGate(limits)
		first, large := ask(t.Context(), g, 40, time.Now()), ask(t.Context(), g, 280, time.Time{})
		time.Sleep(time.Hour)
		ask(t.Context(), g, 40, time.Now()).expect(t, "granted")
		first.Release()
		time.Sleep(2 * standAfter)
		ask(t.Context(), g, 40, time.Time{}).expect(t, "granted")
		ask(t.Context(), g, 40, time.Time{}).expect(t, "granted")
		large.expect(t, "waiting")
	})
}
