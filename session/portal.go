package session

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/cluster/relay"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// portal is a statement with its parameters, run once, perhaps in pieces. A cursor of
// DECLARE is one too.
type portal struct {
	name      string
	statement *prepared
	params    []types.Value
	columns   []pgwire.Column // with the client's formats; nil before the first run of a simple query
	bound     int             // bytes of the parameters, as they were sent
	internal  bool            // of a query string: in no table

	locked *plan.Query // whose relations the query has locked
	rows   *rowReader  // of a query that has begun
	locks  *lockedRows // nil unless the query locks rows and is fetched in pieces
	result *exec.Result
	sent   int64 // rows given to the client so far
	done   bool  // ran to its end
	whole  bool  // the call that begins it ends it, and its transaction
	level  int   // savepoints open when it was made
	relays int   // attempts that may still be relayed

	elapsed time.Duration // of the calls that left it suspended

	found    rowReader // of a brief statement: rows, without a stream behind
	foundRow [1]types.Row
	env      exec.Env       // of a brief statement
	room     [4]types.Value // for params

	cursor *cursor // set for DECLARE CURSOR
	made   time.Time
	lost   error // why it cannot be read any more
}

// rowReader reads a result row by row, with a context that outlives the calls which read, unless one
// call reads all.
type rowReader struct {
	rows   exec.Rows
	ctx    context.Context
	cancel context.CancelCauseFunc
	within bool // ctx ends with that of the call
	batch  []types.Row
	busy   bool // it is reading: a function of its query is under way

	snapshot *exec.Snapshot // that the query shares with its routines, or nil
}

func newRowReader(ctx context.Context, rows exec.Rows) *rowReader {
	r := &rowReader{rows: rows}
	r.ctx, r.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	return r
}

// reader makes the reader of what the portal's statement gives.
func (po *portal) reader(ctx context.Context, rows exec.Rows) *rowReader {
	if !po.whole {
		return newRowReader(ctx, rows)
	}
	r := &rowReader{rows: rows, within: true}
	r.ctx, r.cancel = context.WithCancelCause(ctx)
	return r
}

// next gives the next row; ok is false at the end. ctx bounds this call alone.
func (r *rowReader) next(ctx context.Context) (row types.Row, ok bool, err error) {
	for len(r.batch) == 0 {
		if r.rows == nil {
			return nil, false, nil
		}
		if r.busy {
			return nil, false, types.Errorf("55000", "a function cannot read the cursor that calls it")
		}
		r.busy = true
		stop := r.link(ctx)
		r.batch, err = r.rows.Next(r.ctx)
		r.busy = false
		stop()
		if err == io.EOF {
			return nil, false, nil
		}
		if err != nil {
			return nil, false, err
		}
	}
	row, r.batch = r.batch[0], r.batch[1:]
	return row, true, nil
}

// link cancels the result when the call is cancelled.
func (r *rowReader) link(ctx context.Context) func() bool {
	if r.within {
		return linked
	}
	return context.AfterFunc(ctx, func() { r.cancel(context.Cause(ctx)) })
}

func linked() bool { return true }

func (r *rowReader) close() error {
	if r.rows == nil {
		return nil
	}
	err := r.rows.Close()
	r.cancel(nil)
	r.snapshot.Release()
	r.snapshot = nil
	return err
}

// open starts a portal's query and ends at its first row. A plan that the engine finds
// out of date is made anew.
func (s *Session) open(ctx context.Context, po *portal) (err error) {
	if po.statement, err = s.atCursor(po.statement); err != nil {
		return err
	}
	err = s.replanning(ctx, func() error {
		err := s.openOnce(ctx, po)
		if err != nil && !po.internal && WantsReplan(err) {
			return cmp.Or(rereadLabels(s, po), err)
		}
		return err
	})
	if err != nil || !po.statement.rowKeys {
		return err
	}
	if po.locks, err = observeLocked(ctx, po.statement.entry.query, s.execEnv(po.params), s.host.options.Admission); err != nil {
		return s.finish(po, err)
	}
	if po.locks != nil {
		po.columns = slices.Clip(po.columns[:po.locks.keys.Shown])
	}
	return nil
}

// replanning plans and runs a statement, again as long as the engine asks for that.
func (s *Session) replanning(ctx context.Context, run func() error) error {
	begin := s.repeated.enter()
	defer s.repeated.leave(ctx)
	outer := s.repeated.rerun // of a statement that calls this one before it runs
	defer func() { s.repeated.rerun = outer }()
	s.repeated.rerun = nil
	for plans, runs := 0, 0; ; runs++ {
		err := run()
		if err == nil {
			return nil
		}
		var old *replan
		if !errors.As(err, &old) {
			return err
		}
		if s.repeated.rerun, _ = errors.AsType[*recheck.Rerun](old.cause); s.repeated.rerun == nil {
			if plans++; plans > replans {
				return errReplans(old.cause)
			}
		} else if runs >= recheck.RunsMax {
			return s.repeated.rerun.Cause
		}
		if s.repeated.abandon(begin); old.anew {
			tx := s.tx.tx
			s.tx.tx = nil
			if err := tx.Rollback(ctx); err != nil {
				return err
			}
		}
	}
}

func (s *Session) openOnce(ctx context.Context, po *portal) error {
	q, err := s.planned(po.statement)
	if err != nil {
		return err
	}
	if err := s.permitted(po.statement); err != nil {
		return err
	}
	po.params = po.statement.values(po.params)
	relayed, err := s.relayer.begin(ctx, po.statement, po.params, &po.relays)
	if relayed == nil && err == nil {
		err = prepareNesting(ctx, s, q)
	}
	if err != nil {
		return err
	}
	if po.internal && len(po.params) < len(q.ParamTypes) { // a query string has no parameters
		return types.Errorf("42P02", "there is no parameter $%d", len(po.params)+1)
	}
	if !q.ReadOnly {
		if err := s.mayWrite(commandOf(po.statement.parsed.Statement)); err != nil && !WritesOnlyTemp(q) {
			return err
		}
	}
	tx, err := s.begun(ctx)
	if err != nil {
		return err
	}
	po.locked = q
	if q.Sketch() { // only the partitions that this execution reads are locked
		if po.locked, err = exec.Pruned(ctx, q, s.execEnv(po.params)); err != nil {
			return err
		}
	}
	if waited, err := s.tables.enter(ctx, tx, po.locked); err != nil {
		return err
	} else if waited {
		return s.openOnce(ctx, po)
	}
	if s.tx.ran = true; relayed != nil {
		return po.start(ctx, s, relayed.Plan, relayed)
	}
	if reads, exprs := q.OnFetch(); reads != nil && po.cursor != nil && q.StableCalls == 0 {
		po.columns, po.cursor.list = queryColumns(q), &selectList{exprs: exprs, env: func() *exec.Env { return s.execEnv(po.params) }}
		q = reads
	}
	if q.Brief() {
		return s.openBrief(ctx, tx, q, po)
	}
	return po.start(ctx, s, q, nil)
}

// start runs a plan until its first row. relayed is nil unless the plan is its.
func (po *portal) start(ctx context.Context, s *Session, q *plan.Query, relayed *relay.Call) (err error) {
	tx := s.tx.tx
	reader := po.reader(ctx, nil)
	stop := reader.link(ctx)
	defer stop()
	env := s.execEnv(po.params)
	reader.snapshot = s.routines.shareSnapshot(q, env)
	if q.Watched {
		env.Log = &exec.KeyLog{}
	}
	if q.Volatile || !q.ReadOnly {
		env.Attempts = &engineAttempts{of: &s.repeated}
	}
	err = s.relayer.run(relayed, env, &po.relays, func() (err error) {
		po.result, err = runPlan(reader.ctx, s, q, env)
		return err
	})
	if err != nil {
		if env.Local != nil {
			env.Local.Undo()
		}
		if !env.Inherits {
			env.Snapshot.Store(nil)
		}
		reader.snapshot.Release()
		reader.snapshot = nil
		tx.EndStatement(err)
		reader.cancel(nil)
		return err
	}
	if s.tooLate(q) {
		reader.ctx = context.WithoutCancel(reader.ctx)
	}
	reader.rows = po.result.Rows
	po.rows, po.level = reader, len(s.tx.savepoints)
	if po.columns == nil {
		po.columns = queryColumns(q)
	}
	if q.Watched {
		if err := s.endWatched(ctx, po, q, env.Log); err != nil {
			return s.finish(po, err)
		}
	}
	return nil
}

// openBrief runs a statement that may have been answered when Query returns.
func (s *Session) openBrief(ctx context.Context, tx Tx, q *plan.Query, po *portal) error {
	var err error
	po.env = exec.Env{Params: po.params, Memory: s.memory(), InRoutine: s.routines.running(), Writers: &s.routines.writers}
	if !q.ReadOnly {
		po.env.Builtin, po.env.Routines, po.env.Changes = s.builtinContext(), routinesOf(s), &s.host.workload
	}
	if q.Volatile {
		po.env.Attempts = &engineAttempts{of: &s.repeated}
	}
	defer s.routines.shareSnapshot(q, &po.env).Release()
	if po.result, err = tx.Query(ctx, q, &po.env); err != nil {
		if !po.env.Inherits {
			po.env.Snapshot.Store(nil)
		}
		tx.EndStatement(err)
		return err
	}
	po.rows = &po.found
	switch found := po.result.Found; {
	case !q.ReadOnly: // it gives no rows, and cannot be cancelled any more
		po.found = rowReader{rows: po.result.Rows, ctx: context.Background(), cancel: func(error) {}, within: true}
	case found == nil:
		po.rows = po.reader(ctx, po.result.Rows)
	case found.Row != nil:
		po.foundRow[0] = found.Row
		po.found.batch = po.foundRow[:]
	}
	po.level = len(s.tx.savepoints)
	if po.columns == nil {
		po.columns = queryColumns(q)
	}
	return nil
}

// endWatched ends a statement whose changes concern foreign keys: it does all its work
// before it gives a row.
func (s *Session) endWatched(ctx context.Context, po *portal, q *plan.Query, log *exec.KeyLog) error {
	if q.Kind == "SELECT" {
		if err := s.complete(ctx, po); err != nil {
			return err
		}
	}
	s.tx.tx.EndStatement(nil)
	return afterStatement(ctx, s, q.Triggers, log)
}

// finish closes a portal's query; err is how it ended.
func (s *Session) finish(po *portal, err error) error {
	if po.rows == nil {
		return err
	}
	err = errors.Join(err, po.rows.close())
	po.rows = nil
	po.locks.Close()
	if q := po.statement.entry; err == nil && q != nil && q.query != nil && q.query.Target != nil && po.result != nil {
		po.result.EachWrite(q.query, s.changed)
	}
	if s.tx.tx != nil {
		s.tx.tx.EndStatement(err)
	}
	return err
}

// runQuery runs a query, or goes on with it, and gives up to limit rows (0: all) to the
// client. The tag is "" when rows are left.
func (s *Session) runQuery(ctx context.Context, po *portal, limit int, w pgwire.ResultWriter) (string, error) {
	if po.rows == nil {
		po.whole = limit <= 0 && s.tx.only && s.tx.state == implicit
		if limit > 0 && po.name != "" && mayLockRows(po.statement) { // the unnamed portal ends with the next statement
			po.statement = po.statement.withRowKeys()
		}
		po.relays = s.relayer.tries(po.statement)
		if err := s.open(ctx, po); err != nil {
			return "", err
		}
		if limit > 0 && !po.statement.entry.query.ReadOnly {
			if err := s.complete(ctx, po); err != nil {
				return "", s.finish(po, err)
			}
			if s.tx.tx != nil && !s.tx.only { // savepoints may follow before its rows end
				s.tx.tx.EndStatement(nil)
			}
		}
	}
	if s.tooLate(po.statement.entry.query) {
		ctx = context.WithoutCancel(ctx)
	}
	if po.columns != nil {
		if err := w.RowDescription(po.columns); err != nil {
			return "", s.finish(po, err)
		}
	}
	sent, more, err := s.sendRows(ctx, po, limit, w)
	po.sent += sent
	if err != nil {
		return "", s.finish(po, err)
	}
	if more {
		return "", nil
	}
	po.done = true
	if err := s.finish(po, nil); err != nil {
		return "", err
	}
	if query := po.statement.entry.query; query.Kind == "SELECT" {
		return tagCount(cmp.Or(query.Command, query.Kind), sent), nil
	}
	return po.result.Tag(), nil
}

// tooLate tells that a statement which has run can no longer be cancelled: it has done all
// its work, and may have committed by itself.
func (s *Session) tooLate(q *plan.Query) bool { return s.tx.only && !q.ReadOnly && q.Kind != "SELECT" }

// complete reads all rows of a query that writes before the first is sent, so that a
// client which stops reading leaves no half-done work.
func (s *Session) complete(ctx context.Context, po *portal) error {
	all := exec.NewSpool(s.memory())
	for {
		row, ok, err := po.rows.next(ctx)
		if err == nil && ok {
			err = all.Add(row)
		}
		if err != nil {
			return errors.Join(err, all.Close())
		}
		if !ok {
			break
		}
	}
	err := po.rows.close()
	po.rows = newRowReader(ctx, all.Batches())
	return err
}

// sendRows gives rows to the client; more is true if the limit came first.
func (s *Session) sendRows(ctx context.Context, po *portal, limit int, w pgwire.ResultWriter) (sent int64, more bool, err error) {
	if limit <= 0 && po.rows.rows == nil && po.locks == nil && len(po.rows.batch) == 1 && !printsNames(po.columns) && !mayHaveLabels(po.columns) { // a point query
		return 1, false, po.sendFound(w)
	}
	send := s.rowSender(po.columns, w)
	for limit <= 0 || sent < int64(limit) {
		row, ok, err := po.next(ctx)
		if err != nil || !ok {
			return sent, false, err
		}
		if po.columns != nil {
			if err := send(row); err != nil {
				return sent, false, err
			}
		}
		sent++
	}
	return sent, true, nil
}

// rowSender gives the function that sends a row: the server's own encoding, unless a column
// prints by names that only the catalog knows.
func (s *Session) rowSender(columns []pgwire.Column, w pgwire.ResultWriter) func(types.Row) error {
	if !printsNames(columns) {
		return relabelling(s, columns, w.DataRow)
	}
	functions := s.builtinContext()
	cells := make([][]byte, len(columns))
	return relabelling(s, columns, func(row types.Row) error {
		for i, v := range row {
			switch {
			case v.IsNull():
				cells[i] = nil
			case columns[i].Format == 1:
				cells[i] = types.AppendBinary([]byte{}, columns[i].Type, v)
			default:
				cells[i] = functions.AppendText([]byte{}, columns[i].Type, v)
			}
		}
		return w.RawDataRow(cells)
	})
}

// sendFound sends the row of a point query.
func (po *portal) sendFound(w pgwire.ResultWriter) error {
	row := po.rows.batch[0]
	po.rows.batch = nil
	return w.DataRow(row)
}

// printsNames tells whether a column prints by names that only the catalog knows.
func printsNames(columns []pgwire.Column) bool {
	for i := range columns {
		if columns[i].Format == 0 && printsName(columns[i].Type.OID) {
			return true
		}
	}
	return false
}

// printsName tells whether values of a type are numbers that print as names: regclass and
// its kin, and arrays of them.
func printsName(oid types.OID) bool {
	if elem := types.ElemOf(oid); elem != 0 {
		oid = elem
	}
	switch oid {
	case types.RegprocOID, types.RegprocedureOID, types.RegoperOID, types.RegoperatorOID, types.RegclassOID,
		types.RegtypeOID, types.RegroleOID, types.RegnamespaceOID, types.RegcollationOID, types.RegconfigOID, types.RegdictionaryOID:
		return true
	}
	return false
}
