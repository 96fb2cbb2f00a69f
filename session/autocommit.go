package session

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// runTopLevel runs a statement that the client has sent. A router commits an autocommit write before
// the client sees its result, and repeats the whole transaction if a cutover has aborted it.
// PostgreSQL never answers such a statement with 40001 at READ COMMITTED, so clients do not retry it.
// A map may refuse for a while, so later repetitions back off; statement_timeout covers them all.
// A serializable autocommit write is also repeated after a conflict, on every engine.
func runTopLevel(ctx context.Context, s *Session, po *portal, limit int, w pgwire.ResultWriter) (string, error) {
	if s.standIn.active {
		return s.standIn.run(ctx, po, w)
	}
	known := s.values.often()
	_, router := s.engine.(Spreader) // also of one shard, since a second may join during the statement
	if !s.tx.only || s.tx.state != implicit || limit > 0 || po.rows != nil || !known.serializable && (!router || known.isolation != ReadCommitted) {
		return s.restrictor.runStatement(ctx, po, limit, w)
	}
	writes, talks, err := autocommitWrite(s, po.statement)
	if err != nil {
		return "", err
	}
	if !writes {
		return s.restrictor.runStatement(ctx, po, limit, w)
	}
	var held *heldResult
	if talks {
		held = &heldResult{ResultWriter: w, memory: s.memory()}
		defer held.forgetInput()
		defer held.reset()
		w = held
	}
	locks, statement, params := s.advisory.sessionCount(), po.statement, po.params
	token, given := s.info.token.Load(), s.info.given.Load()
	backoff := retry.NewBackoff(10*time.Millisecond, time.Second)
	for tries := 1; ; tries++ {
		tag, err := s.restrictor.runStatement(ctx, po, limit, w)
		if err == nil {
			err = s.commit(ctx)
		}
		if err == nil {
			return tag, held.release(context.WithoutCancel(ctx))
		}
		// The tokens change when the error reports lost commits, which the client must hear of.
		conflict := known.serializable && tries < serializableTries && types.CodeOf(err) == "40001" &&
			token == s.info.token.Load() && given == s.info.given.Load()
		// Session-level advisory locks survive a rollback, so a repetition would take them twice.
		if !conflict && !abortedByCutover(err) || ctx.Err() != nil || locks != s.advisory.sessionCount() || !held.reset() {
			return "", err
		}
		s.portals.discard(po)
		if s.rollback(ctx); !conflict && tries > 1 {
			_ = retry.Sleep(ctx, backoff.Next()) // the next run reports a cancellation
		}
		s.startBlock(implicit)
		s.tx.only = true
		po.statement, po.params, po.done, po.sent = statement, params, false, 0
	}
}

// serializableTries bounds the runs of a serializable autocommit write.
const serializableTries = 5

// autocommitWrite reports whether a statement writes rows or definitions, all in its transaction, and
// whether it exchanges rows with the client.
func autocommitWrite(s *Session, st *prepared) (writes, talks bool, err error) {
	if x, ok := st.parsed.Statement.(*sql.Execute); ok {
		if st, err = s.statements.use(x.Name); err != nil {
			return false, false, err
		}
	}
	if x, ok := st.parsed.Statement.(*sql.Copy); ok {
		return x.From, true, nil
	}
	if stmt := st.parsed.Statement; ddl.Is(stmt) {
		_, callsPublisher := stmt.(*sql.Subscription)
		return !callsPublisher && !alone(stmt), false, nil
	}
	if _, setting := engineSetting(st.parsed.Statement); setting || !isQuery(st.parsed.Statement) {
		return false, false, nil
	}
	if st, err = s.atCursor(st); err != nil {
		return false, false, err
	}
	q, err := s.planned(st)
	if err != nil {
		return false, false, err
	}
	return !q.ReadOnly, len(q.Columns) > 0, nil
}

// abortedByCutover reports whether a transaction failed only because a shard refused its cluster map.
func abortedByCutover(err error) bool {
	e := types.AsError(err)
	return e.Code == "40001" && e.Cause != nil && types.CodeOf(e.Cause) == shardproto.StaleMap
}

// sessionCount returns how many session-level locks are held, counting each acquisition.
func (a *advisoryLocks) sessionCount() (n int) {
	for _, c := range a.held {
		n += c.session[sharedLock] + c.session[exclusiveLock]
	}
	return n
}

// copyReplayBytes is the most input of COPY FROM that a session keeps for a repetition.
const copyReplayBytes = 16 << 20

// heldResult withholds a statement's rows from the client until its transaction has committed, and
// records the input of COPY FROM. A nil *heldResult holds nothing.
type heldResult struct {
	pgwire.ResultWriter
	memory exec.Memory

	rows *exec.Spool
	raw  bool // the rows hold encoded values

	input    io.Reader   // the client's COPY data; nil before CopyIn
	recorded *exec.Spool // a row for each piece of input; nil before CopyIn, and after an overflow
	size     int         // of the input so far
	overflow bool        // the input has exceeded copyReplayBytes, or could not be recorded
	began    bool        // the client has the row description
}

func (h *heldResult) RowDescription(columns []pgwire.Column) error {
	if h.began {
		return nil
	}
	h.began = true
	return h.ResultWriter.RowDescription(columns)
}

func (h *heldResult) DataRow(row types.Row) error {
	if h.rows == nil {
		h.rows = exec.NewSpool(h.memory)
	}
	return h.rows.Add(slices.Clone(row))
}

func (h *heldResult) RawDataRow(values [][]byte) error {
	row := make(types.Row, len(values))
	for i, v := range values {
		if v != nil {
			row[i] = types.Text(string(v))
		}
	}
	h.raw = true
	return h.DataRow(row)
}

// CopyIn starts the client's COPY once. A repetition reads the recorded input, then the rest.
func (h *heldResult) CopyIn(columns int, binary bool) (_ io.Reader, err error) {
	if h.input == nil {
		if h.input, err = h.ResultWriter.CopyIn(columns, binary); err != nil {
			return nil, err
		}
		h.recorded = exec.NewSpool(h.memory)
	}
	return &replayedInput{pieces: h.recorded, count: h.recorded.Len(), held: h}, nil
}

// Read reads and records the client's COPY data.
func (h *heldResult) Read(p []byte) (int, error) {
	n, err := h.input.Read(p)
	if h.size += n; n > 0 && !h.overflow {
		if h.overflow = h.size > copyReplayBytes || h.recorded.Add(types.Row{types.Bytes(bytes.Clone(p[:n]))}) != nil; h.overflow {
			h.forgetInput()
		}
	}
	return n, err
}

func (h *heldResult) forgetInput() {
	if h.recorded != nil {
		_ = h.recorded.Close() // it only removes a temporary file
		h.recorded = nil
	}
}

// replayedInput reads the first pieces of recorded input, and then the client's.
type replayedInput struct {
	pieces      *exec.Spool
	next, count int
	rest        []byte
	held        *heldResult
}

// Await implements pgwire.CopyInput.
func (r *replayedInput) Await(patience time.Duration) bool {
	return len(r.rest) > 0 || r.next < r.count || awaitInput(r.held.input, patience)
}

func (r *replayedInput) Read(p []byte) (int, error) {
	if len(r.rest) == 0 {
		if r.next == r.count {
			return r.held.Read(p)
		}
		piece, err := r.pieces.Row(r.next)
		if err != nil {
			return 0, err
		}
		r.rest, r.next = piece[0].AsBytes(), r.next+1
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// reset drops the rows of an attempt, and reports whether the statement can run again.
func (h *heldResult) reset() bool {
	if h == nil {
		return true
	}
	if h.rows != nil {
		_ = h.rows.Close() // it only removes a temporary file
		h.rows = nil
	}
	return !h.overflow
}

// release sends the rows to the client.
func (h *heldResult) release(ctx context.Context) error {
	if h == nil || h.rows == nil {
		return nil
	}
	rows := h.rows.Read()
	for {
		batch, err := rows.Next(ctx)
		for i := 0; i < len(batch) && err == nil; i++ {
			err = h.send(batch[i])
		}
		if err == io.EOF {
			return rows.Close()
		}
		if err != nil {
			return errors.Join(err, rows.Close())
		}
	}
}

func (h *heldResult) send(row types.Row) error {
	if !h.raw {
		return h.ResultWriter.DataRow(row)
	}
	values := make([][]byte, len(row))
	for i, v := range row {
		if !v.IsNull() {
			values[i] = append([]byte{}, v.AsText()...)
		}
	}
	return h.ResultWriter.RawDataRow(values)
}
