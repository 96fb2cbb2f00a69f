package session

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// run runs a portal's statement, or goes on with it, and gives the command tag; "" when
// limit rows came before the end.
func (s *Session) run(ctx context.Context, po *portal, limit int, w pgwire.ResultWriter) (string, error) {
	stmt := po.statement.parsed.Statement
	if isQuery(stmt) {
		if value, ok := engineSetting(stmt); ok {
			return s.setEngine(ctx, po, value, w)
		}
		return s.runQuery(ctx, po, limit, w)
	}
	if err := s.restrictor.mayRun(stmt); err != nil {
		return "", err
	}
	if tag, done, err := s.runSession(ctx, po, w); done || err != nil {
		return tag, err
	}
	switch x := stmt.(type) {
	case *sql.Select: // it is no query
		call, _ := citusCall(x)
		return runCitus(ctx, s, call, po, w)
	case *sql.Copy:
		return s.copy(ctx, x, po, w)
	case *sql.Explain:
		return s.explain(ctx, x, po, w)
	case *sql.Execute:
		return s.execute(ctx, x, po, limit, w)
	case *sql.Call:
		if done, err := s.relayer.command(ctx, po, w); done || err != nil {
			return "CALL", err
		}
		return s.call(ctx, x, po, w)
	case *sql.Do:
		if done, err := s.relayer.command(ctx, po, w); done || err != nil {
			return "DO", err
		}
		return "DO", doBlock(ctx, s, x)
	case *sql.Subscription:
		return subscribe(ctx, s, x, po)
	case *sql.Truncate:
		return truncate(ctx, s, x, po)
	case *sql.LockTable:
		return "LOCK TABLE", s.lock(ctx, x)
	case *sql.CreateTable:
		if x.Query != nil && (!x.Materialized || !s.inner()) {
			return s.createTableAs(ctx, x, po)
		}
	case *sql.CreateSchema:
		if len(x.Elements) > 0 {
			return s.createSchema(ctx, x, po)
		}
	case *sql.Refresh:
		if !s.inner() {
			return s.refreshView(ctx, x, po)
		}
	case *sql.Ignored:
		return ignore(x, s.bindEnv(nil), s.info)
	case *sql.Unsupported:
		return "", types.Errorf("0A000", "%s is not supported", x.What).
			WithHint("It exists in PostgreSQL, but Helios does not have it.")
	}
	return s.ddl(ctx, stmt, po)
}

// runSession runs the statements that concern the session alone; done is false for others.
func (s *Session) runSession(ctx context.Context, po *portal, w pgwire.ResultWriter) (tag string, done bool, err error) {
	switch x := po.statement.parsed.Statement.(type) {
	case *sql.Transaction:
		tag, err = s.control(ctx, x)
	case *sql.Set:
		tag, err = s.set(ctx, x)
	case *sql.Show:
		tag, err = s.show(x, po, w)
	case *sql.Prepare:
		tag, err = "PREPARE", s.prepare(x, po.statement.text, po.statement.parsed)
	case *sql.Deallocate:
		tag, err = "DEALLOCATE", s.deallocate(x.Name)
		if x.Name == "" {
			tag = "DEALLOCATE ALL"
		}
	case *sql.DeclareCursor:
		tag, err = "DECLARE CURSOR", s.declare(ctx, x, po)
	case *sql.Fetch:
		tag, err = s.fetch(ctx, x, po, w)
	case *sql.CloseCursor:
		tag, err = s.portals.closeCursor(x.Name)
	case *sql.Unlisten:
		tag = "UNLISTEN"
		s.notifications.unlisten(x.Channel)
	case *sql.Listen:
		tag, err = "LISTEN", s.notifications.listen(x.Channel)
	case *sql.Notify:
		tag, err = "NOTIFY", s.notifications.notify(x.Channel, x.Payload)
	case *sql.Discard:
		tag, err = "DISCARD "+strings.ToUpper(x.What), s.discardState(ctx, x.What)
	default:
		return "", false, nil
	}
	return tag, true, err
}

// ddl runs a statement that changes the catalog.
func (s *Session) ddl(ctx context.Context, stmt sql.Statement, po *portal) (string, error) {
	s.repeated.expose()
	command := commandOf(stmt)
	if x, ok := stmt.(*sql.AlterSettings); ok && !s.inner() {
		resets := permittedResets(x, storedSettings(s.catalog(), x, s.info.User()), s.mayChange)
		for _, reset := range resets {
			if _, err := s.ddl(ctx, reset, po); err != nil {
				return "", err
			}
		}
		if resets != nil {
			return command, nil
		}
	}
	if alone(stmt) && !s.inner() {
		if err := s.outsideBlock(command); err != nil {
			return "", err
		}
	}
	if err := s.mayWrite(command); err != nil {
		return "", err
	}
	stmt, err := s.prepareDDL(ctx, stmt)
	if err != nil {
		return "", err
	}
	if err := (tableUsers{s}).notInUse(ctx, stmt); err != nil {
		return "", err
	}
	tag, stmt, err := s.tempDDL(ctx, stmt, po)
	if err != nil {
		return "", positioned(err, po.statement.parsed, po.statement.text)
	}
	if stmt == nil {
		return tag, nil
	}
	if err := s.host.catalogShare.admit(stmt, s.catalog); err != nil && !s.inner() {
		return "", err
	}
	if forwarded, err := forwardToTrunk(ctx, s, stmt); forwarded || err != nil {
		return command, err
	}
	if x, ok := stmt.(*sql.Analyze); ok && ddl.Erases(x) && !s.inner() {
		if stmt, err = analyzeBeforeErasing(ctx, s, x); err != nil {
			return "", err
		}
	}
	if (online(stmt) || copiesObjects(s.catalog(), stmt)) && !s.inner() {
		tag, err := s.defineOnline(ctx, stmt)
		return tag, positioned(err, po.statement.parsed, po.statement.text)
	}
	return transactionalDDL{s, po.statement}.run(ctx, stmt)
}

// transactionalDDL is a definition that runs within the session's transaction.
type transactionalDDL struct {
	s      *Session
	source *prepared // for the positions of errors
}

// run changes the catalog, and then checks the keys that the change has added or affected.
func (d transactionalDDL) run(ctx context.Context, stmt sql.Statement) (string, error) {
	s := d.s
	tx, err := s.begun(ctx)
	if err != nil {
		return "", err
	}
	if err := (tableUsers{s}).awaitReaders(ctx, tx, stmt); err != nil {
		return "", err
	}
	s.tx.ran, s.tx.ddl = true, true
	env := s.execEnv(nil)
	env.Log, env.Builtin.Ctx = &exec.KeyLog{}, ctx
	tag, err := tx.DDL(ctx, stmt, env)
	tx.EndStatement(err)
	if err != nil {
		return "", positioned(err, d.source.parsed, d.source.text)
	}
	if err := (tableUsers{s}).dropInUse(); err != nil {
		return "", err
	}
	if err := s.watchKeys(ctx, env.Log); err != nil {
		return "", err
	}
	return tag, s.validateKeys(ctx, env.Log.Added)
}

// prepareDDL does what a definition needs to know of sessions and settings.
func (s *Session) prepareDDL(ctx context.Context, stmt sql.Statement) (sql.Statement, error) {
	if _, ok := stmt.(*sql.Checkpoint); ok {
		if cat := s.catalog(); !cat.Acts(s.roleOID(cat), catalog.CheckpointOID) {
			return nil, types.Errorf("42501", "must be superuser or have privileges of pg_checkpoint to do CHECKPOINT")
		}
	}
	if s.inner() { // a router has done it
		return stmt, nil
	}
	stmt, err := boundSettler{s}.statement(ctx, stmt)
	if err != nil {
		return nil, err
	}
	switch x := stmt.(type) {
	case *sql.AlterSettings:
		return s.checkedSettings(x)
	case *sql.CreateRoutine:
		next := *x
		return &next, checkRoutineSettings(s, &next.Options)
	case *sql.AlterRoutine:
		next := *x
		return &next, checkRoutineSettings(s, &next.Options)
	case *sql.AlterTable:
		if s.spread() {
			return s.settleUsing(ctx, x)
		}
	}
	return stmt, s.needsDatabase(ctx, stmt)
}

// alone tells whether a statement refuses to be part of a larger transaction.
func alone(stmt sql.Statement) bool {
	switch x := stmt.(type) {
	case *sql.CreateDatabase:
		return true
	case *sql.Drop:
		return x.Kind == "database" || x.Concurrently
	case *sql.CreateIndex:
		return x.Concurrently
	case *sql.Reindex:
		return x.Concurrently || x.Kind != "index" && x.Kind != "table"
	case *sql.Analyze:
		return x.Vacuum
	}
	return false
}

// online tells whether a statement works on an index while others write its table.
func online(stmt sql.Statement) bool {
	switch x := stmt.(type) {
	case *sql.CreateIndex:
		return x.Concurrently
	case *sql.Reindex:
		return x.Concurrently
	}
	return false
}

// defineOnline changes the catalog in a transaction of its own, then fills the indexes that
// this has made or named, or copies the template of a new database.
func (s *Session) defineOnline(ctx context.Context, stmt sql.Statement) (string, error) {
	tx, err := s.engine.Begin(ctx, TxOptions{Implicit: true, Info: s.info})
	if err != nil {
		return "", err
	}
	env := s.execEnv(nil)
	env.Log = &exec.KeyLog{}
	tag, err := tx.DDL(ctx, stmt, env)
	tx.EndStatement(err)
	if err != nil {
		tx.Rollback(ctx) //nolint:errcheck // why it failed says more
		if request, ok := errors.AsType[*catalogcopy.TemplateCopy](err); ok && s.host.options.CopyTemplate != nil {
			return commandOf(stmt), s.host.options.CopyTemplate(ctx, request)
		}
		return "", err
	}
	if err := tx.Commit(ctx); err != nil {
		return "", err
	}
	for _, index := range env.Log.Online {
		if err := s.engine.FillIndex(ctx, s.info, index); err != nil {
			return "", err
		}
	}
	return tag, nil
}

// mayWrite refuses a writing statement in a read-only transaction.
func (s *Session) mayWrite(command string) error {
	if s.values.often().readOnly {
		return errReadOnly(command)
	}
	s.tx.writes = true
	return nil
}

func errReadOnly(command string) error {
	return types.Errorf("25006", "cannot execute %s in a read-only transaction", command)
}

// commandOf names a statement as PostgreSQL's command tags do.
func commandOf(stmt sql.Statement) string {
	switch x := stmt.(type) {
	case *sql.Select:
		if len(x.Locking) > 0 {
			return "SELECT FOR " + strings.ToUpper(x.Locking[0].Strength)
		}
		return "SELECT"
	case *sql.Insert:
		return "INSERT"
	case *sql.Update:
		return "UPDATE"
	case *sql.Delete:
		return "DELETE"
	case *sql.Merge:
		return "MERGE"
	case *sql.CreateTable:
		if x.Query != nil {
			return "CREATE TABLE AS"
		}
		return "CREATE TABLE"
	case *sql.CreateIndex:
		if x.Concurrently {
			return "CREATE INDEX CONCURRENTLY"
		}
		return "CREATE INDEX"
	case *sql.Drop:
		if x.Concurrently {
			return "DROP INDEX CONCURRENTLY"
		}
		return "DROP " + strings.ToUpper(x.Kind)
	case *sql.AlterTable:
		return "ALTER " + strings.ToUpper(x.Kind)
	case *sql.Rename:
		return "ALTER " + strings.ToUpper(x.Kind)
	case *sql.Grant:
		if x.Revoke {
			return "REVOKE"
		}
		return "GRANT"
	case *sql.Analyze:
		if x.Vacuum {
			return "VACUUM"
		}
		return "ANALYZE"
	case *sql.Copy:
		return "COPY FROM"
	}
	return otherCommand(stmt)
}

func otherCommand(stmt sql.Statement) string {
	switch stmt.(type) {
	case *sql.AlterSettings:
		return "ALTER ROLE"
	case *sql.LockTable:
		return "LOCK TABLE"
	case *sql.Checkpoint:
		return "CHECKPOINT"
	}
	return cmp.Or(ddl.FixedTag(stmt), "this statement")
}

// sendText reports a result of text columns.
func (s *Session) sendText(po *portal, w pgwire.ResultWriter, names []string, rows [][]string) error {
	columns := po.columns
	if columns == nil {
		columns = textColumns(names...)
	}
	if err := w.RowDescription(columns); err != nil {
		return err
	}
	for _, r := range rows {
		row := make(types.Row, len(r))
		for i, text := range r {
			row[i] = types.Text(text)
		}
		if err := w.DataRow(row); err != nil {
			return err
		}
	}
	return nil
}

// execute is EXECUTE: the prepared statement's portal takes the place of this one.
func (s *Session) execute(ctx context.Context, x *sql.Execute, po *portal, limit int, w pgwire.ResultWriter) (string, error) {
	by := po.statement
	st, err := s.statements.use(x.Name)
	for steps := 0; err == nil; steps++ {
		next, again := st.parsed.Statement.(*sql.Execute) // prepared by the protocol, which takes any statement
		if !again {
			break
		}
		if steps > len(s.statements.byName) { // they run one another for ever
			return "", types.Errorf("54001", "stack depth limit exceeded")
		}
		x, by = next, st
		st, err = s.statements.use(x.Name)
	}
	if err != nil {
		return "", err
	}
	if !isQuery(st.parsed.Statement) {
		if len(x.Args) > 0 {
			return "", types.Errorf("42601", "wrong number of parameters for prepared statement \"%s\"", x.Name)
		}
		return s.run(ctx, &portal{statement: st, internal: true}, limit, w)
	}
	params, err := s.executeArgs(ctx, x, st)
	if err != nil {
		return "", positioned(err, by.parsed, by.text)
	}
	po.statement, po.params = st, params
	return s.runQuery(ctx, po, limit, w)
}

// lock is LOCK TABLE.
func (s *Session) lock(ctx context.Context, x *sql.LockTable) error {
	if s.tx.state != inBlock && !s.tx.several && !s.routines.running() {
		return errNeedsBlock("LOCK TABLE")
	}
	if x.Mode != "access share" && x.Mode != "row share" && x.Mode != "row exclusive" {
		if err := s.mayWrite("LOCK TABLE"); err != nil {
			return err
		}
	}
	tx, err := s.begun(ctx)
	if err != nil {
		return err
	}
	for _, name := range x.Tables {
		cat := s.catalog()
		rel, err := s.relation(cat, name)
		again, err := s.renewed(err, cat.Version())
		if again {
			rel, err = s.relation(s.catalog(), name)
		}
		if err != nil {
			return err
		}
		if rel.Kind != catalog.KindTable && rel.Kind != catalog.KindView {
			return types.Errorf("42809", "cannot lock relation \"%s\"", rel.Name).
				WithDetail("This operation is not supported for this kind of relation.")
		}
		needs, err := s.named(rel)
		if err != nil {
			return err
		}
		for _, p := range needs {
			if err := s.mayLock(p, x.Mode); err != nil {
				return err
			}
			if p.Rel.Temp || p.Rel.Virtual { // nobody else has it, or nobody changes it
				continue
			}
			if err := s.tables.lock(ctx, tx, p.Rel, x.Mode, x.NoWait); err != nil {
				return err
			}
		}
	}
	return nil
}

// named gives a table, or a view and all that its query names, with the roles that need them.
func (s *Session) named(rel *catalog.Relation) ([]*binder.Permission, error) {
	if rel.Kind == catalog.KindTable {
		needs := []*binder.Permission{{Rel: rel}}
		for _, partition := range s.catalog().Descendants(rel) { // the privilege on rel covers them
			needs = append(needs, &binder.Permission{Rel: partition, As: catalog.SuperuserOID})
		}
		return needs, nil
	}
	q, err := plan.Bind(&sql.Select{From: []sql.TableExpr{&sql.Table{Name: sql.Name{rel.Schema, rel.Name}, At: -1}}}, s.bindEnv(nil))
	if err != nil {
		return nil, err
	}
	return q.Permissions, nil
}

// mayLock holds that a role may take a lock of a mode: 42501.
func (s *Session) mayLock(p *binder.Permission, mode string) error {
	letters := "wdD"
	switch mode {
	case "access share":
		letters = "rawdD"
	case "row share", "row exclusive":
		letters = "awdD"
	}
	cat := s.catalog()
	if !cat.May(cmp.Or(p.As, s.roleOID(cat)), cat.Access(p.Rel), letters) {
		return binder.Denied(p.Rel)
	}
	return nil
}
