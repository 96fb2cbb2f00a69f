package session

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// cursor is what DECLARE CURSOR adds to a portal. Rows that may be wanted again are kept;
// position 0 is before the first row.
type cursor struct {
	hold    bool
	scroll  bool
	binary  bool
	created bool // in the running transaction: a rollback takes it away

	memory   func() exec.Memory // the limits for kept
	kept     *exec.Spool        // rows read so far, for SCROLL and after a commit; nil for none
	first    int64              // number of the first of them, from 0
	position int64              // of the row fetched last
	ended    bool               // the query has given its last row
	read     int64              // rows read from the query

	list *selectList // nil if the query computes its own

	locks   bool            // it locks its rows: see currentof.go
	rowIDs  []pgwire.Column // what it reads of them behind the client's columns
	current types.Row       // given last; nil before the first row, and behind the last
}

// selectList is the part of a cursor's query that runs when a row is fetched; see plan.Query.OnFetch.
type selectList struct {
	exprs []ir.Expr
	env   func() *exec.Env

	ctx      context.Context // of the FETCH for which exprs are compiled
	compiled []func(types.Row) (types.Value, error)
}

// compute returns the client's row for one that the query has read. l may be nil.
func (l *selectList) compute(ctx context.Context, row types.Row) (_ types.Row, err error) {
	if l == nil {
		return row, nil
	}
	if l.ctx != ctx {
		env, compiled := l.env(), make([]func(types.Row) (types.Value, error), len(l.exprs))
		env.Builtin.Ctx, env.Nested = ctx, &exec.Nesting{}
		for i, e := range l.exprs {
			if compiled[i], err = exec.CompileExpr(ctx, e, env); err != nil {
				return nil, err
			}
		}
		l.ctx, l.compiled = ctx, compiled
	}
	out := make(types.Row, len(l.compiled))
	for i := 0; i < len(out) && err == nil; i++ {
		out[i], err = l.compiled[i](row)
	}
	return out, err
}

// declare is DECLARE CURSOR. The query's snapshot is taken now.
func (s *Session) declare(ctx context.Context, x *sql.DeclareCursor, po *portal) error {
	if !x.Hold && s.tx.state == implicit && !s.tx.several {
		return errNeedsBlock("DECLARE CURSOR")
	}
	if _, ok := s.portals.byName[x.Name]; ok {
		return types.Errorf("42P03", "cursor \"%s\" already exists", x.Name)
	}
	if x.Name == "" {
		return types.Errorf("34000", "invalid cursor name: must not be empty")
	}
	if err := mayLock(x); err != nil {
		return err
	}
	st := &prepared{variables: po.statement.variables, text: po.statement.text, fromSQL: true, cursor: true, rowKeys: true, declared: po.statement.declared, parsed: sql.Parsed{
		Statement: x.Query, Text: po.statement.parsed.Text, Offset: po.statement.parsed.Offset,
	}}
	out := &portal{
		name: x.Name, statement: st, params: po.params, bound: po.bound, made: time.Now(),
		cursor: &cursor{memory: s.memory, hold: x.Hold, scroll: x.Scroll == "scroll", binary: x.Binary, created: true},
	}
	added := s.readRowIDs(out, x.Query)
	if err := s.open(ctx, out); err != nil {
		return err
	}
	if !out.statement.entry.query.ReadOnly && s.tx.tx != nil { // its locks are taken, and savepoints may follow before its rows end
		s.tx.tx.EndStatement(nil)
	}
	out.hideRowIDs(added)
	if x.Binary {
		for i := range out.columns {
			out.columns[i].Format = 1
		}
	}
	return s.portals.add(out)
}

// mayLock refuses locks of rows that a cursor would keep or give again.
func mayLock(x *sql.DeclareCursor) error {
	if len(x.Query.Locking) == 0 {
		return nil
	}
	lock := commandOf(x.Query)[len("SELECT "):]
	switch {
	case x.Hold:
		return types.Errorf("0A000", "DECLARE CURSOR WITH HOLD ... %s is not supported", lock).WithDetail("Holdable cursors must be READ ONLY.")
	case x.Scroll == "scroll":
		return types.Errorf("0A000", "DECLARE SCROLL CURSOR ... %s is not supported", lock).WithDetail("Scrollable cursors must be READ ONLY.")
	}
	return nil
}

// cursorRow gives the row at a position from 1, reading as far as needed; ok is false past the end.
func (po *portal) cursorRow(ctx context.Context, at int64) (types.Row, bool, error) {
	c := po.cursor
	for c.read < at && !c.ended {
		if po.lost != nil {
			return nil, false, po.lost
		}
		row, ok, err := po.next(ctx)
		if err != nil {
			return nil, false, err
		}
		if !ok {
			c.ended = true
			break
		}
		c.read++
		if !c.scroll {
			if c.read == at {
				return row, true, nil
			}
			continue
		}
		if c.kept == nil {
			c.kept, c.first = exec.NewSpool(c.memory()), c.read-1
		}
		if err := c.kept.Add(row); err != nil {
			return nil, false, err
		}
	}
	if at < 1 || at > c.read {
		return nil, false, nil
	}
	if c.kept != nil && at > c.first {
		row, err := c.kept.Row(int(at - c.first - 1))
		return row, err == nil, err
	}
	return nil, false, errForwardOnly()
}

func errForwardOnly() error {
	return types.Errorf("55000", "cursor can only scan forward").
		WithHint("Declare it with SCROLL option to enable backward scan.")
}

// cursorEnd reads to the end and gives the number of rows.
func (po *portal) cursorEnd(ctx context.Context) (int64, error) {
	for !po.cursor.ended {
		if _, _, err := po.cursorRow(ctx, po.cursor.read+1); err != nil {
			return 0, err
		}
	}
	return po.cursor.read, nil
}

// fetch is FETCH and MOVE.
func (s *Session) fetch(ctx context.Context, x *sql.Fetch, po *portal, w pgwire.ResultWriter) (string, error) {
	target, err := s.cursorNamed(ctx, x.Cursor)
	if err != nil {
		return "", err
	}
	s.repeated.expose()
	var send func(types.Row) error
	if !x.Move {
		columns := po.columns // of the portal that runs FETCH: the client's formats
		if columns == nil {
			columns = cursorColumns(target)
		}
		if err := w.RowDescription(columns); err != nil {
			return "", err
		}
		send = s.rowSender(columns, w)
	}
	n, err := target.moveCursor(ctx, x, send)
	if err != nil {
		return "", err
	}
	if x.Move {
		return tagCount("MOVE", n), nil
	}
	return tagCount("FETCH", n), nil
}

// cursorColumns are the columns that FETCH in a query string shows: binary ones of a binary
// cursor alone.
func cursorColumns(po *portal) []pgwire.Column {
	columns := slices.Clone(po.columns)
	for i := range columns {
		columns[i].Format = 0
		if po.cursor.binary {
			columns[i].Format = 1
		}
	}
	return columns
}

// cursorNamed finds what FETCH, MOVE or CLOSE names: a cursor of DECLARE, or a portal of the
// protocol that runs a SELECT, which becomes a cursor that goes forward from where it is.
// asyncpg moves its portals so.
func (s *Session) cursorNamed(ctx context.Context, name string) (*portal, error) {
	po, ok := s.portals.byName[name]
	if !ok || name == "" {
		return nil, types.Errorf("34000", "cursor \"%s\" does not exist", name)
	}
	if po.cursor != nil {
		return po, nil
	}
	if _, ok := po.statement.parsed.Statement.(*sql.Select); !ok {
		return nil, types.Errorf("55000", "portal \"%s\" cannot be run", name)
	}
	if po.lost != nil {
		return nil, po.lost
	}
	if po.rows == nil && !po.done {
		if err := s.open(ctx, po); err != nil {
			return nil, err
		}
	}
	po.cursor = &cursor{memory: s.memory, read: po.sent, position: po.sent, ended: po.done}
	if po.done {
		po.cursor.position++ // behind the last row
	}
	return po, nil
}

// moveCursor moves as the direction says, giving the rows it passes to send (nil for MOVE).
func (po *portal) moveCursor(ctx context.Context, x *sql.Fetch, send func(types.Row) error) (int64, error) {
	c, count := po.cursor, x.Count
	if x.All {
		count = math.MaxInt64
	}
	direction := x.Direction
	if count < 0 && (direction == "forward" || direction == "backward") {
		direction = map[string]string{"forward": "backward", "backward": "forward"}[direction]
		count = -count
	}
	switch direction {
	case "absolute":
		at := count
		if at < 0 {
			end, err := po.cursorEnd(ctx)
			if err != nil {
				return 0, err
			}
			at = max(end+1+at, 0)
		}
		return po.jump(ctx, at, send)
	case "relative":
		return po.jump(ctx, max(c.position+count, 0), send)
	case "backward":
		if count == 0 {
			return po.jump(ctx, c.position, send)
		}
		return po.backward(ctx, count, send)
	}
	if count == 0 {
		return po.jump(ctx, c.position, send)
	}
	return po.forward(ctx, count, send)
}

func (po *portal) forward(ctx context.Context, count int64, send func(types.Row) error) (n int64, err error) {
	for n < count {
		row, ok, err := po.cursorRow(ctx, po.cursor.position+1)
		if err != nil {
			return n, err
		}
		if !ok {
			po.cursor.position, po.cursor.current = po.cursor.read+1, nil
			return n, nil
		}
		po.cursor.position++
		n++
		if err := po.arrive(row, send); err != nil {
			return n, err
		}
	}
	return n, nil
}

func (po *portal) backward(ctx context.Context, count int64, send func(types.Row) error) (n int64, err error) {
	if !po.cursor.scroll {
		return 0, errForwardOnly()
	}
	for n < count && po.cursor.position > 0 {
		po.cursor.position--
		row, ok, err := po.cursorRow(ctx, po.cursor.position)
		if err != nil || !ok {
			po.cursor.current = nil
			return n, err
		}
		n++
		if err := po.arrive(row, send); err != nil {
			return n, err
		}
	}
	return n, nil
}

// jump goes to one position and gives the row there, if there is one.
func (po *portal) jump(ctx context.Context, at int64, send func(types.Row) error) (int64, error) {
	if at <= po.cursor.position && !po.cursor.scroll {
		return 0, errForwardOnly()
	}
	row, ok, err := po.cursorRow(ctx, at)
	if err != nil {
		return 0, err
	}
	if !ok {
		po.cursor.position, po.cursor.current = min(at, po.cursor.read+1), nil
		return 0, nil
	}
	po.cursor.position = at
	return 1, po.arrive(row, send)
}

// executeCursor is Execute of the protocol on a cursor's portal: FETCH FORWARD.
func (s *Session) executeCursor(ctx context.Context, po *portal, maxRows int, w pgwire.ResultWriter) error {
	count := int64(math.MaxInt64)
	if maxRows > 0 {
		count = int64(maxRows)
	}
	if err := w.RowDescription(po.columns); err != nil {
		return err
	}
	n, err := po.forward(ctx, count, s.rowSender(po.columns, w))
	if err != nil {
		return s.cause(ctx, err)
	}
	if n == count {
		return w.Suspended()
	}
	return w.CommandComplete(tagCount("SELECT", n))
}
