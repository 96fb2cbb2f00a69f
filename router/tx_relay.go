package router

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/relay"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// relayer runs a statement that is sent unchanged to the one shard that can answer it: see package relay.
// Its plan is one Gather, so snapshots, retries and commits are those of any fragment for one shard.
type relayer struct {
	*relay.Call
	sequences *sequences
}

// A loan is a set of sequence values that the router draws in advance and sends with a relayed statement. One
// that proves too small grows by loanGrowth, and the statement is sent again. Beyond loanMax values, or
// loanTries attempts, the router runs the statement by its usual plan.
const (
	loanGrowth = 8
	loanTries  = 8
)

var loanMax = threshold.Of("router.loanMax", 512, 8, 64)

func (r relayer) run(ctx context.Context, t *Tx, q *plan.Query, env *exec.Env) (*exec.Result, error) {
	if err := t.aimer().aim(ctx, r.Call, env); err != nil {
		return nil, err
	}
	drawn := t.s.draws.mark()
	for try := 1; ; try++ {
		if err := r.lend(); err != nil { // such as the end of a sequence, which the statement may never reach
			r.closeLoans(ctx, nil)
			return nil, r.HandBack("cannot get its sequence values in advance")
		}
		res, err := t.run(ctx, q, env)
		if errors.Is(err, errLostDraw) && try < loanTries { // the statement has had no effect
			if t.s.draws.rewind(drawn); t.s.draws.validate(ctx, &t.r.o) == nil {
				continue
			}
		}
		switch {
		case relay.IsRefusal(err), r.Heard && session.WantsReplan(err):
			r.closeLoans(ctx, nil)
		case r.Heard:
			r.closeLoans(ctx, r.Report.Draws)
		} // without an answer, any value may be in a committed row
		if err == nil {
			return r.result(q, res), nil
		}
		if relay.IsRefusal(err) { // under helios.tx_scope, the snapshot would bind the transaction to this shard
			t.dropSnapshot()
		}
		if u, elsewhere := relay.UnitOf(err); elsewhere && t.running.undo(ctx, false) && r.Redirect(u) {
			continue // undo has left the wrong shard out of the transaction
		}
		seq := r.Report.Lacks
		if !relay.IsRefusal(err) || seq == 0 || r.Wanted[seq] >= loanMax || try >= loanTries {
			return nil, withoutPosition(err)
		}
		r.Wanted[seq] = max(1, min(r.Wanted[seq]*loanGrowth, loanMax))
	}
}

// relayedBytesMax bounds the rows that a router holds of a relayed read which its shard may still hand back.
var relayedBytesMax = threshold.Of("router.relayedBytesMax", 16<<20, 16<<10, 256<<10)

// holdRelayed reads all rows of such a read, and closes them. It hands a read with more rows back itself: that
// has had no effect, and its usual plan passes rows on as they come.
func holdRelayed(ctx context.Context, rows exec.Rows) (exec.Rows, error) {
	held, err := holdRows(ctx, rows, relayedBytesMax)
	closed := rows.Close()
	if errors.Is(err, errTooBig) {
		return nil, relay.Refusal("returns many rows")
	}
	if err = errors.Join(err, closed); err != nil {
		if held != nil {
			held.further.Close()
		}
		return nil, err
	}
	held.rest = nil
	return held, nil
}

// result returns res, for a write with the row count from the shard's command tag.
func (r relayer) result(q *plan.Query, res *exec.Result) *exec.Result {
	if q.Kind == "SELECT" || !r.Heard { // without an answer, Tx.run has asked for the count
		return res
	}
	counted := exec.Changed(q, r.Rows)
	counted.Rows = res.Rows
	return counted
}

// withoutPosition removes an error's position, which refers to the relayed text and not to the client's.
func withoutPosition(err error) error {
	if e := types.AsError(err); e.Position != 0 && !session.WantsReplan(err) {
		bare := *e
		bare.Position = 0
		return &bare
	}
	return err
}

// lend draws the sequence values that the next attempt takes to the shard, into r.Request.Loans.
func (r relayer) lend() error {
	q := r.sequences
	r.Request.Loans = nil
	for _, seq := range slices.Sorted(maps.Keys(r.Wanted)) {
		if _, exists := q.cat.ByOID(seq); !exists || r.Request.ReadOnly {
			continue
		}
		loan := relay.Loan{Sequence: seq}
		err := q.onCounter(seq, func(ctx context.Context, rel *catalog.Relation) error {
			for len(loan.Values) < r.Wanted[seq] {
				v, err := q.cat.RegionOf(rel).Draw(rel, func() (int64, error) { return q.nextval(ctx, rel) })
				if err != nil {
					return err
				}
				loan.Values = append(loan.Values, v)
			}
			return nil
		})
		if r.Request.Loans = append(r.Request.Loans, loan); err != nil {
			return err
		}
	}
	return nil
}

// closeLoans records the values that the shard has drawn for the session's currval and lastval, and returns
// the unused ones to the router's blocks, unless a failover may have lost them: a new block may have issued
// the same values.
func (r relayer) closeLoans(ctx context.Context, draws []relay.Draw) {
	q, used := r.sequences, relay.Report{Draws: draws}
	for _, loan := range r.Request.Loans {
		unused := loan.Values[min(used.Used(loan.Sequence), len(loan.Values)):]
		if rel, err := q.relation(loan.Sequence); err == nil && len(unused) > 0 && q.s.draws.validate(ctx, &q.r.o) == nil {
			q.r.sequences.of(rel.OID).takeBack(ctx, unused)
		}
	}
	q.s.mu.Lock()
	defer q.s.mu.Unlock()
	for _, d := range draws {
		q.s.mu.current[d.Sequence], q.s.mu.last = d.Current, d.Sequence
	}
}

// takeBack returns unused values to the front of the block, provided that nothing was drawn after them. The
// others leave a gap, as the values of a transaction that is rolled back do.
func (b *sequenceBlock) takeBack(ctx context.Context, values []int64) {
	if b.take(ctx) != nil {
		return
	}
	defer b.leave()
	for _, v := range slices.Backward(values) {
		if b.left == 0 && (!b.called || b.next != v) || b.left > 0 && b.next != v+b.step {
			return
		}
		b.next, b.left, b.called = v, b.left+1, false
	}
}

// prepare turns o into the request of the relayed statement, for one attempt over l. It returns the function
// that reads the shard's report at the end, or nil if rows stream and there is no report.
func (r relayer) prepare(l *link, o *shardRequest) (answered func(tag string)) {
	r.Request.ID = rand.Uint64()
	r.Heard, r.Report, r.Notices = false, relay.Report{}, nil
	o.Relay, o.SQL, o.Once = r.Request.String(), r.Text, r.Once
	if !r.IsHeld() {
		return nil
	}
	l.conn.Notices() // discard those of earlier statements
	return func(tag string) {
		if l.dead || types.CodeOf(l.err) == "40003" {
			return
		}
		report, err := relay.ParseReport(l.conn.Parameter(relay.ReportParameter), r.Request.ID)
		if err != nil {
			l.r.log.Warn("a shard sent a malformed report", "shard", l.shard, "err", err)
			return
		}
		r.Heard, r.Report, r.Notices = true, report, l.conn.Notices()
		r.Rows, _ = affected(tag)
	}
}
