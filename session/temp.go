package session

import (
	"cmp"
	"context"
	"iter"
	"slices"

	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/ddl"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/sql/temp"
	"github.com/heliosdb/helios/types"
)

// Temporary objects are the session's own: engines never hear of them but in Info.Catalog.
// So they are the same on a shard and on a router, and cost other sessions nothing.

// Catalog gives a catalog as the session's database sees it, with the session's temporary
// objects in it. Engines show it in pg_catalog; what they store they store by the catalog
// without.
func (i *Info) Catalog(base *catalog.Catalog) *catalog.Catalog {
	base = base.In(i.DatabaseOID)
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.mu.temp == nil {
		return base
	}
	if i.mu.base != base || i.mu.combined == nil {
		i.mu.base, i.mu.combined = base, base.WithTemporary(i.mu.temp)
	}
	return i.mu.combined
}

func (i *Info) setTemporary(objects *catalog.Temporary) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.mu.temp != objects {
		i.mu.temp, i.mu.base, i.mu.combined = objects, nil, nil
	}
}

// showTemp puts the temporary objects as they are now in force; plans made before are not
// used again.
func (s *Session) showTemp() {
	if s.temp == nil {
		s.info.setTemporary(nil)
	} else {
		s.info.setTemporary(s.temp.Objects())
	}
	s.tempPlans, s.place = s.host.tempPlans.Add(1), ""
}

// dropTemp drops all temporary objects.
func (s *Session) dropTemp() {
	if s.temp != nil {
		s.temp = nil
		s.showTemp()
	}
}

// endTemp ends the transaction of the temporary tables.
func (s *Session) endTemp(committed bool) {
	if s.temp == nil {
		return
	}
	before := s.temp.Objects()
	if committed {
		s.temp.Commit()
	} else {
		s.temp.Rollback()
	}
	if s.temp.Objects() != before {
		s.showTemp()
	}
}

// dropOnCommit drops the tables ON COMMIT DROP, and what depends on them.
func (s *Session) dropOnCommit(ctx context.Context) error {
	if s.temp == nil {
		return nil
	}
	drop := &sql.Drop{Kind: "table", Cascade: true}
	for _, r := range s.temp.Objects().Relations() {
		if r.OnCommit == "drop" {
			drop.Names = append(drop.Names, sql.Name{r.Schema, r.Name})
		}
	}
	if drop.Names == nil {
		return nil
	}
	_, err := s.changeTemp(ctx, drop, func(*types.Error) {})
	return err
}

// tempDDL runs a definition as far as it is about temporary objects; rest is what is left of
// it for the engine, nil for nothing.
func (s *Session) tempDDL(ctx context.Context, stmt sql.Statement, po *portal) (tag string, rest sql.Statement, err error) {
	if err := cmp.Or(s.leaveTypes(ctx, stmt), relabelTemp(ctx, s, stmt)); err != nil {
		return "", nil, err
	}
	own, rest, err := s.splitTemp(stmt)
	if err != nil || own == nil {
		return commandOf(stmt), rest, err
	}
	if err := s.restrictor.refuse("create or change a temporary object"); err != nil {
		return "", nil, err
	}
	if s.temp == nil {
		user, ok := s.catalog().Role(s.info.User())
		if !ok {
			return "", nil, ddl.DroppedRole(s.info.User())
		}
		s.temp = temp.New(catalog.NewTemporary(s.info.PID, user.OID), s.host.options.TempBytes)
		s.showTemp()
	}
	s.tx.ran = true
	change, err := s.changeTemp(ctx, own, s.info.Notice)
	if err != nil {
		return "", nil, err
	}
	if change.Then != nil {
		err = s.followTemp(ctx, change.Then, po)
	}
	if err == nil && change.Rest != nil {
		_, _, err = s.tempDDL(ctx, change.Rest, po)
	}
	return change.Tag, rest, err
}

// leaveTypes has the temporary tables lose the columns of types that a statement drops: 2BP01
// without CASCADE.
func (s *Session) leaveTypes(ctx context.Context, stmt sql.Statement) error {
	x, ok := stmt.(*sql.Drop)
	if !ok || s.temp == nil {
		return nil
	}
	names := x.Names
	switch {
	case x.Kind == "schema" && x.Cascade:
		names = typesIn(s.catalog(), names)
	case x.Kind != "type" && x.Kind != "domain":
		return nil
	}
	s.tx.ran = true
	for _, name := range names {
		bare := name[len(name)-1]
		for table, column := range s.tempColumns(name) {
			what := "column " + column + " of table " + table.Name
			if !x.Cascade {
				return types.Errorf("2BP01", "cannot drop type %s because other objects depend on it", bare).
					WithDetail("%s depends on type %s", what, bare).WithHint("Use DROP ... CASCADE to drop the dependent objects too.")
			}
			drop := &sql.AlterTable{Kind: "table", Name: sql.Name{table.Schema, table.Name}, Cmds: []sql.AlterCmd{{Kind: "drop column", Name: column, Cascade: true}}}
			if _, err := s.changeTemp(ctx, drop, s.info.Notice); err != nil {
				return err
			}
			n := types.Errorf("00000", "drop cascades to %s", what)
			n.Severity = "NOTICE"
			s.info.Notice(n)
		}
	}
	return nil
}

// typesIn names the types of schemas.
func typesIn(cat *catalog.Catalog, schemas []sql.Name) (out []sql.Name) {
	for _, schema := range schemas {
		for _, d := range cat.Domains() {
			if d.Schema == schema[0] {
				out = append(out, sql.Name{d.Schema, d.Name})
			}
		}
		for _, e := range cat.Enums() {
			if e.Schema == schema[0] {
				out = append(out, sql.Name{e.Schema, e.Name})
			}
		}
	}
	return out
}

// tempColumns gives the columns of temporary tables that have a type, by its name.
func (s *Session) tempColumns(name sql.Name) iter.Seq2[*catalog.Relation, string] {
	cat, path, tables := s.catalog(), s.info.SearchPath(), s.temp.Objects().Relations()
	d, isDomain := cat.Domain(path, name)
	t, _ := plan.ResolveType(sql.TypeName{Name: name}, cat, path) // no column has a type that does not exist
	return func(yield func(*catalog.Relation, string) bool) {
		for _, r := range tables {
			for _, c := range r.Visible() {
				has := isDomain && c.Domain == d.OID || types.IsUserDefined(t.OID) && c.Type.OID&^1 == t.OID
				if has && r.Kind == catalog.KindTable && !yield(r, c.Name) {
					return
				}
			}
		}
	}
}

// followTemp runs the statement that a definition brings with it.
func (s *Session) followTemp(ctx context.Context, stmt sql.Statement, po *portal) error {
	inner := &portal{internal: true, statement: &prepared{
		text: po.statement.text, fromSQL: true, parsed: sql.Parsed{Statement: stmt, Text: po.statement.parsed.Text},
	}}
	if err := s.open(ctx, inner); err != nil {
		return err
	}
	return s.finish(inner, s.drain(ctx, inner))
}

// changeTemp applies a definition to the temporary objects.
func (s *Session) changeTemp(ctx context.Context, stmt sql.Statement, notice func(*types.Error)) (ddl.Change, error) {
	before := s.catalog()
	env := s.bindEnv(nil)
	change, err := ddl.Apply(before, stmt, ddl.Env{
		User: s.info.User(), SearchPath: env.SearchPath, Alone: true,
		Bind: plan.Env{Functions: env.Functions, Builtin: env.Builtin},
	})
	if err != nil {
		return change, err
	}
	for _, n := range change.Notices {
		notice(n)
	}
	err = s.temp.Apply(ctx, before, change)
	s.showTemp()
	return change, err
}

// splitTemp parts a definition into what it says of temporary objects and of others; either
// is nil when there is nothing of it.
func (s *Session) splitTemp(stmt sql.Statement) (own, rest sql.Statement, err error) {
	mine := false
	switch x := stmt.(type) {
	case *sql.CreateTable:
		mine = x.Temp || s.inTempSchema(x.Name)
		if !mine && slices.ContainsFunc(x.Like, s.isTemp) {
			return nil, nil, types.Errorf("0A000", "CREATE TABLE … LIKE of a temporary table is not supported").
				WithHint("Use CREATE TABLE … AS SELECT … WITH NO DATA.")
		}
	case *sql.CreateSequence:
		mine = x.Temp || s.inTempSchema(x.Name)
	case *sql.CreateView:
		if mine = x.Temp || s.inTempSchema(x.Name); !mine && s.readsTemp(x.Query) {
			v := *x
			v.Temp, mine, stmt = true, true, &v
			n := types.Errorf("00000", "view %q will be a temporary view", x.Name[len(x.Name)-1])
			n.Severity = "NOTICE"
			s.info.Notice(n)
		}
	case *sql.CreateTrigger:
		mine = s.isTemp(x.Table)
	case *sql.DropTrigger:
		mine = s.isTemp(x.Table)
	case *sql.RenameTrigger:
		mine = s.isTemp(x.Table)
	case *sql.CommentTrigger:
		mine = s.isTemp(x.Table)
	case *sql.CreateIndex:
		mine = s.isTemp(x.Table)
	case *sql.AlterTable:
		mine = s.isTemp(x.Name)
	case *sql.Rename:
		mine = s.isTemp(x.Name)
	case *sql.Comment:
		name := x.Name
		if x.Kind == "column" || x.Kind == "constraint" {
			name = name[:len(name)-1]
		}
		mine = slices.Contains([]string{"table", "view", "sequence", "index", "column", "constraint"}, x.Kind) && s.isTemp(name)
	case *sql.Drop, *sql.Truncate, *sql.Grant:
		own, rest = s.splitNames(stmt)
		return own, rest, nil
	case *sql.Analyze:
		return nil, s.analyzed(x), nil
	case *sql.Reindex:
		if (x.Kind == "table" || x.Kind == "index") && s.isTemp(x.Name) {
			return nil, nil, nil // it is in memory, and never half built
		}
	}
	if mine {
		return stmt, nil, nil
	}
	return nil, stmt, nil
}

// analyzed is an ANALYZE without the temporary tables, which have no statistics; nil when it
// names no others.
func (s *Session) analyzed(x *sql.Analyze) sql.Statement {
	if !slices.ContainsFunc(x.Tables, s.isTemp) {
		return x
	}
	rest := *x
	rest.Tables, rest.Only = nil, nil
	for i, name := range x.Tables {
		if !s.isTemp(name) {
			rest.Tables, rest.Only = append(rest.Tables, name), append(rest.Only, x.Columns(i))
		}
	}
	if rest.Tables == nil {
		return nil
	}
	return &rest
}

// splitNames parts a statement that names several objects.
func (s *Session) splitNames(stmt sql.Statement) (own, rest sql.Statement) {
	part := func(names []sql.Name) (mine, others []sql.Name) {
		for _, n := range names {
			if s.isTemp(n) {
				mine = append(mine, n)
			} else {
				others = append(others, n)
			}
		}
		return mine, others
	}
	var mine, others []sql.Name
	var with func([]sql.Name) sql.Statement
	switch x := stmt.(type) {
	case *sql.Drop:
		if slices.Contains([]string{"table", "view", "sequence", "index"}, x.Kind) {
			mine, others = part(x.Names)
		}
		with = func(n []sql.Name) sql.Statement { c := *x; c.Names = n; return &c }
	case *sql.Truncate:
		mine, others = part(x.Tables)
		with = func(n []sql.Name) sql.Statement { c := *x; c.Tables = n; return &c }
	case *sql.Grant:
		if x.Kind == "table" || x.Kind == "sequence" {
			mine, others = part(x.Objects)
		}
		with = func(n []sql.Name) sql.Statement { c := *x; c.Objects = n; return &c }
	}
	switch {
	case mine == nil:
		return nil, stmt
	case others == nil:
		return stmt, nil
	}
	return with(mine), with(others)
}

// inTempSchema tells whether a new object of this name would be a temporary one.
func (s *Session) inTempSchema(name sql.Name) bool {
	cat := s.catalog()
	if len(name) > 1 {
		return name[len(name)-2] == catalog.TempSchema || cat.IsTemp(name[len(name)-2])
	}
	for _, schema := range s.info.SearchPath() {
		if schema == catalog.TempSchema || cat.IsTemp(schema) {
			return true
		}
		if found, ok := cat.Schema(schema); ok && !found.System {
			return false
		}
	}
	return false
}

// isTemp tells whether a name means a temporary object.
func (s *Session) isTemp(name sql.Name) bool {
	if s.temp == nil {
		return false
	}
	rel, err := s.catalog().Resolve(s.info.SearchPath(), name)
	return err == nil && rel.Temp
}

// readsTemp tells whether a query reads temporary objects.
func (s *Session) readsTemp(query sql.Statement) bool {
	if s.temp == nil {
		return false
	}
	q, err := plan.Bind(query, s.bindEnv(nil))
	return err == nil && slices.ContainsFunc(q.Relations, func(r *catalog.Relation) bool { return r.Temp })
}

// WritesOnlyTemp tells whether all that a statement writes is temporary: a read-only
// transaction may.
func WritesOnlyTemp(q *plan.Query) bool {
	found, only := false, true
	plan.EachNode(q.Root, func(n plan.Node) bool {
		var rel *catalog.Relation
		switch n := n.(type) {
		case *plan.Insert:
			rel = n.Rel
		case *plan.Update:
			rel = n.Rel
		case *plan.Delete:
			rel = n.Rel
		case *plan.Lock:
			only = false
		}
		if rel != nil {
			found, only = true, only && rel.Temp
		}
		return true
	})
	return found && only
}

// tempSink takes the rows of COPY FROM for a temporary table.
type tempSink struct {
	s    *Session
	tx   Tx
	q    *plan.Query
	rows int64
}

// copyIntoTemp opens a temporary table for COPY FROM.
func (s *Session) copyIntoTemp(tx Tx, rel *catalog.Relation, cols []int16, where sql.Expr) (RowSink, error) {
	q, err := plan.CopyInto(rel, cols, where, s.bindEnv(nil))
	return &tempSink{s: s, tx: tx, q: q}, err
}

// Write stores rows.
func (c *tempSink) Write(ctx context.Context, rows []types.Row) error {
	res, err := c.tx.Query(ctx, plan.WithRows(c.q, rows), c.s.execEnv(nil))
	if err != nil {
		return err
	}
	c.rows += res.Count()
	return res.Rows.Close()
}

// Close ends the COPY.
func (c *tempSink) Close(context.Context) (int64, error) { return c.rows, nil }

// functions gives what functions ask over a catalog.
func (s *Session) functions(cat *catalog.Catalog) *functions {
	return &functions{Catalog: &tempSequences{s.engine.Lookup(cat, s.info), s}, session: s}
}

// tempSequences answers what a session asks of its temporary sequences, and leaves others to
// the engine.
type tempSequences struct {
	builtin.Catalog
	session *Session
}

// Nextval draws the next value.
func (q *tempSequences) Nextval(seq types.OID) (int64, error) {
	next := q.Catalog.Nextval
	if t := q.session.temp; t != nil && t.Owns(seq) {
		next = t.Nextval
	} else if err := q.session.mayDraw("nextval()"); err != nil {
		return 0, err
	}
	v, err := next(seq)
	if err == nil {
		q.session.lastDrawn = seq
	}
	return v, err
}

// mayDraw refuses to move a sequence in a read-only transaction.
func (s *Session) mayDraw(function string) error {
	if s.values.often().readOnly {
		return errReadOnly(function)
	}
	return nil
}

// Currval is the value that was drawn last.
func (q *tempSequences) Currval(seq types.OID) (int64, error) {
	if t := q.session.temp; t != nil && t.Owns(seq) {
		return t.Currval(seq)
	}
	return q.Catalog.Currval(seq)
}

// Lastval is the value that was drawn last of any sequence.
func (q *tempSequences) Lastval() (int64, error) {
	if t := q.session.temp; t != nil && t.Owns(q.session.lastDrawn) {
		return t.Currval(q.session.lastDrawn)
	}
	return q.Catalog.Lastval()
}

// Setval sets a sequence.
func (q *tempSequences) Setval(seq types.OID, value int64, called bool) error {
	if t := q.session.temp; t != nil && t.Owns(seq) {
		return t.Setval(seq, value, called)
	}
	if err := q.session.mayDraw("setval()"); err != nil {
		return err
	}
	return q.Catalog.Setval(seq, value, called)
}

// StateOf tells where a sequence stands.
func (q *tempSequences) StateOf(seq types.OID) (int64, bool, error) {
	if t := q.session.temp; t != nil && t.Owns(seq) {
		value, called := t.StateOf(seq)
		return value, called, nil
	}
	return q.Catalog.StateOf(seq)
}

// localTables gives the temporary tables to a statement, nil when there are none.
func (s *Session) localTables() exec.Local {
	if s.temp == nil {
		return nil
	}
	return s.temp.Statement()
}
