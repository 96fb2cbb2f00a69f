package plpgsql

import (
	"cmp"
	"fmt"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// Cursors are the session's: OPEN, FETCH, MOVE and CLOSE run DECLARE and its relatives under the
// name that the variable holds.

// cursorDeclaration is the query of a bound cursor variable.
type cursorDeclaration struct {
	params []*declaration
	query  *query
	scroll string
}

// openCursor is OPEN.
type openCursor struct {
	position
	source
	cursor *declaration
	args   []*query // of a bound cursor, in the order of its parameters
	scroll string
}

func (s *openCursor) run(f *frame) (flow, error) {
	for i, q := range s.args {
		d := s.cursor.cursor.params[i]
		v, typ, err := f.value(q)
		if err == nil {
			err = cmp.Or(f.declare(d), f.set(d, v, typ, 0))
		}
		if err != nil {
			return flowNext, err
		}
	}
	in, queries, err := f.statements(s.source)
	if err != nil {
		return flowNext, err
	}
	var selected *sql.Select
	if len(queries) == 1 {
		selected, _ = queries[0].parsed.Statement.(*sql.Select)
	}
	if selected == nil {
		return flowNext, types.Errorf("0A000", "a cursor over anything but one SELECT is not supported").WithHint("Use a FOR loop.")
	}
	name := &f.vars[s.cursor.index].value
	if name.IsNull() && s.cursor.constant {
		return flowNext, types.Errorf("22005", "variable %q is declared CONSTANT", s.cursor.name)
	}
	if name.IsNull() {
		f.in.portals++
		*name = types.Text(fmt.Sprintf("<unnamed portal %d>", f.in.portals))
	}
	declare := &sql.DeclareCursor{Name: name.AsText(), Query: selected, Scroll: s.scroll}
	if s.scroll == "" && len(selected.Locking) == 0 {
		declare.Scroll = "scroll"
	}
	res, err := in.runQuery(&query{parsed: sql.Parsed{Statement: declare, Text: queries[0].parsed.Text}, scope: queries[0].scope}, 0)
	if err == nil {
		res.close()
	}
	return flowNext, err
}

// onCursor runs the statement that build makes of a cursor's name.
func (f *frame) onCursor(d *declaration, build func(name string) sql.Statement) (*Result, error) {
	name := f.vars[d.index].value
	if name.IsNull() {
		return nil, types.Errorf("22004", "cursor variable %q is null", d.name)
	}
	q, err := f.in.host.Prepare(f.ctx, sql.Parsed{Statement: build(name.AsText())}, &Bindings{frame: f})
	if err != nil {
		return nil, err
	}
	return q.Run(f.ctx, 0)
}

// fetch is FETCH or MOVE.
type fetch struct {
	position
	cursor  *declaration
	command sql.Fetch
	count   *query // replaces that of command
	into    []target
}

func (s *fetch) run(f *frame) (flow, error) {
	command := s.command
	if s.count != nil {
		v, err := f.valueAs(s.count, types.Int8OID)
		if err != nil {
			return flowNext, err
		}
		if v.IsNull() {
			return flowNext, types.Errorf("22004", "relative or absolute cursor position is null")
		}
		command.Count = v.AsInt()
	}
	res, err := f.onCursor(s.cursor, func(name string) sql.Statement { command.Cursor = name; return &command })
	if err != nil {
		return flowNext, err
	}
	defer res.close()
	f.count = res.Count
	f.setFound(res.Count > 0)
	row, err := res.first()
	if s.into == nil || err != nil {
		return flowNext, err
	}
	return flowNext, f.assignRow(s.into, row, shapeOfFields(res.Columns))
}

type closeCursor struct {
	position
	cursor *declaration
}

func (s *closeCursor) run(f *frame) (flow, error) {
	res, err := f.onCursor(s.cursor, func(name string) sql.Statement { return &sql.CloseCursor{Name: name} })
	if err == nil {
		res.close()
	}
	return flowNext, err
}

// cursorLoop is FOR over a bound cursor.
type cursorLoop struct {
	loop
	open   *openCursor
	record *declaration
}

func (s *cursorLoop) run(f *frame) (after flow, err error) {
	name := f.vars[s.open.cursor.index].value
	if _, err := s.open.run(f); err != nil {
		return flowNext, err
	}
	f.redeclare(s.record, variable{typ: plainType(types.RecordOID)})
	c, found := &loopCursor{frame: f, cursor: s.open.cursor}, false
	f.in.loops = append(f.in.loops, c)
	defer func() {
		if f.in.loops = f.in.loops[:len(f.in.loops)-1]; c.held != nil {
			c.held.close()
		}
	}()
	for over := false; !over; {
		ok, err := c.next([]target{{decl: s.record}})
		if over = !ok; ok && err == nil {
			found = true
			over, after, err = s.iterate(f)
		}
		if err != nil { // the rollback closes the cursor
			return flowNext, err
		}
	}
	if f.setFound(found); c.held == nil {
		_, err = (&closeCursor{cursor: c.cursor}).run(f)
	}
	f.vars[c.cursor.index].value = name
	return after, err
}

// loopCursor is the cursor of a FOR loop, which outlives the transactions that the body ends.
type loopCursor struct {
	frame  *frame
	cursor *declaration
	held   *Result // the remaining rows, once the cursor's transaction has ended
	read   int     // of held
}

// hold reads the remaining rows before the transaction ends.
func (c *loopCursor) hold() (err error) {
	if c.held == nil {
		c.held, err = c.frame.onCursor(c.cursor, func(name string) sql.Statement { return &sql.Fetch{Cursor: name, Direction: "forward", All: true} })
	}
	return err
}

// next assigns the next row, and reports whether there was one.
func (c *loopCursor) next(into []target) (bool, error) {
	if c.held == nil {
		_, err := (&fetch{cursor: c.cursor, command: fetchWords["next"], into: into}).run(c.frame)
		return c.frame.count > 0, err
	}
	if c.read++; c.read > c.held.Rows.Len() {
		return false, nil
	}
	row, err := c.held.Rows.Row(c.read - 1)
	if err != nil {
		return false, err
	}
	return true, c.frame.assignRow(into, row, shapeOfFields(c.held.Columns))
}

// atCursor returns q, or if it says WHERE CURRENT OF a variable, a copy with the cursor's name.
func (f *frame) atCursor(q *query) *query {
	named := func(where sql.Expr) sql.Expr {
		if current, ok := where.(*sql.CurrentOf); ok {
			if d := q.scope.find("", current.Cursor); d != nil && f.vars[d.index].value.Kind() == types.KindText {
				return &sql.CurrentOf{Cursor: f.vars[d.index].value.AsText(), At: -1}
			}
		}
		return nil
	}
	var changed sql.Statement
	switch s := q.parsed.Statement.(type) {
	case *sql.Update:
		if where := named(s.Where); where != nil {
			next := *s
			next.Where, changed = where, &next
		}
	case *sql.Delete:
		if where := named(s.Where); where != nil {
			next := *s
			next.Where, changed = where, &next
		}
	}
	if changed == nil {
		return q
	}
	return &query{parsed: sql.Parsed{Statement: changed, Text: q.parsed.Text}, scope: q.scope}
}
