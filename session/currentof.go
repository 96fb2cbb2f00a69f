package session

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// WHERE CURRENT OF names the row that a cursor has given last. A cursor FOR UPDATE, or with
// another lock, therefore reads the ctid of its tables' rows behind the columns that the client
// asked for; and UPDATE and DELETE are planned anew for each row, with ctid = that value.

// readRowIDs makes the query of a cursor that locks rows read the ctids, too, and gives their
// number.
func (s *Session) readRowIDs(po *portal, q *sql.Select) int {
	if len(q.Locking) == 0 {
		return 0
	}
	po.cursor.locks = true
	more, st := s.withRowIDs(q), *po.statement
	st.parsed.Statement, st.rowIDs = more, true
	planned, err := s.planned(&st)
	if err != nil {
		return 0 // the query's own error is to be told
	}
	if cat := s.catalog(); binder.Permitted(cat, s.roleOID(cat), planned.Permissions) != nil {
		return 0 // who may not read all of a row may not read its ctid
	}
	po.statement = &st
	return len(more.Targets) - len(q.Targets)
}

// withRowIDs adds the ctid of each table in FROM that a query locks rows of, also of one behind a
// simple view or subquery.
func (s *Session) withRowIDs(q *sql.Select) *sql.Select {
	out := sql.Clone(q)
	lock := func(name string) {
		if slices.ContainsFunc(q.Locking, func(l sql.Locking) bool { return len(l.Of) == 0 || slices.Contains(l.Of, name) }) {
			out.Targets = append(out.Targets, sql.Target{Expr: &sql.ColumnRef{Parts: sql.Name{name, "ctid"}, At: -1}})
		}
	}
	var add func(sql.TableExpr)
	add = func(item sql.TableExpr) {
		switch t := item.(type) {
		case *sql.Derived:
			if t.Alias != nil && binder.NotSimple(t.Query) == "" {
				lock(t.Alias.Name)
			}
		case *sql.Join:
			add(t.Left)
			add(t.Right)
		case *sql.Table:
			named := func(c sql.CTE) bool { return len(t.Name) == 1 && c.Name == t.Name[0] }
			if q.With != nil && slices.ContainsFunc(q.With.CTEs, named) {
				return
			}
			rel, err := s.relation(s.catalog(), t.Name)
			if err == nil && (rel.Kind == catalog.KindTable || rel.Kind == catalog.KindView && !rel.Virtual && binder.NotSimple(rel.ViewQuery()) == "") {
				lock(binder.RowIDOf(t).Parts[0])
			}
		}
	}
	for _, item := range q.From {
		add(item)
	}
	return out
}

// hideRowIDs takes the columns that readRowIDs has added from those that the client sees.
func (po *portal) hideRowIDs(added int) {
	shown := len(po.columns) - added
	po.columns, po.cursor.rowIDs = po.columns[:shown:shown], po.columns[shown:]
}

// arrive makes a row the cursor's current one and gives it to send, if that is not nil.
func (po *portal) arrive(row types.Row, send func(types.Row) error) error {
	po.cursor.current = row
	if send == nil {
		return nil
	}
	return send(row[:len(row)-len(po.cursor.rowIDs)])
}

// currentOf gives the table that a statement … WHERE CURRENT OF changes, and where it says so;
// nil for any other statement.
func currentOf(stmt sql.Statement) (*sql.Table, *sql.Expr) {
	var table *sql.Table
	var where *sql.Expr
	switch x := stmt.(type) {
	case *sql.Update:
		table, where = x.Table, &x.Where
	case *sql.Delete:
		table, where = x.Table, &x.Where
	default:
		return nil, nil
	}
	if _, ok := (*where).(*sql.CurrentOf); !ok {
		return nil, nil
	}
	return table, where
}

// atRow gives a statement … WHERE CURRENT OF that means the row with this ctid; NULL is none,
// which is enough to describe it.
func atRow(stmt sql.Statement, id types.Value) sql.Statement {
	out := sql.Clone(stmt)
	table, where := currentOf(out)
	value := &sql.Literal{Kind: 'n', At: -1}
	if !id.IsNull() {
		value = &sql.Literal{Kind: 's', Text: types.ToText(types.T(types.TIDOID), id), At: -1}
	}
	tid := sql.TypeName{Name: sql.Name{"pg_catalog", "tid"}, At: -1}
	*where = &sql.Op{Name: "=", Left: binder.RowIDOf(table), Right: &sql.Cast{Arg: value, Type: tid, At: -1}, At: -1}
	return out
}

// atCursor gives a statement as it is run now: one with WHERE CURRENT OF for the row that the
// cursor is at.
func (s *Session) atCursor(st *prepared) (*prepared, error) {
	table, where := currentOf(st.parsed.Statement)
	if table == nil {
		return st, nil
	}
	id, err := s.currentRow((*where).(*sql.CurrentOf).Cursor, table)
	if err != nil {
		return nil, positioned(err, st.parsed, st.text)
	}
	out := *st
	out.parsed.Statement, out.entry, out.sole = atRow(st.parsed.Statement, id), nil, false
	return &out, nil
}

// currentRow gives the ctid of the row of a table that a cursor is at, NULL where an outer join
// has none. 24000 if there is no telling.
func (s *Session) currentRow(name string, table *sql.Table) (types.Value, error) {
	po, ok := s.portals.byName[name]
	if !ok || name == "" {
		return types.Null, types.Errorf("34000", "cursor \"%s\" does not exist", name)
	}
	rel, err := s.relation(s.catalog(), table.Name)
	switch {
	case err != nil:
		return types.Null, err
	case rel.Kind != 'r':
		return types.Null, types.Errorf("0A000", "WHERE CURRENT OF on a view is not implemented")
	case po.cursor == nil || !po.cursor.locks:
		return types.Null, types.Errorf("0A000", "WHERE CURRENT OF cursor \"%s\", which does not lock its rows, is not supported", name).
			WithHint("Declare the cursor with FOR UPDATE.")
	}
	at, times := 0, 0
	for i, c := range po.cursor.rowIDs {
		if c.Table == rel.OID {
			at, times = i, times+1
		}
	}
	row := po.cursor.current
	switch {
	case times == 0:
		return types.Null, types.Errorf("24000", "cursor \"%s\" does not have a FOR UPDATE/SHARE reference to table \"%s\"", name, rel.Name)
	case times > 1:
		return types.Null, types.Errorf("24000", "cursor \"%s\" has multiple FOR UPDATE/SHARE references to table \"%s\"", name, rel.Name)
	case row == nil:
		return types.Null, types.Errorf("24000", "cursor \"%s\" is not positioned on a row", name)
	}
	return po.locks.follow(rel.OID, row[len(row)-len(po.cursor.rowIDs)+at]), nil
}
