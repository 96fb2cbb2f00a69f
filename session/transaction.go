package session

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// blockState is where a session stands between BEGIN and COMMIT.
type blockState uint8

const (
	idle     blockState = iota
	implicit            // began by itself: ends with the query string, or at Sync
	inBlock             // after BEGIN
	failed              // after BEGIN and an error: only its end is allowed
)

// transaction is the session's side of a transaction.
type transaction struct {
	state      blockState
	tx         Tx      // nil until a statement needs it, and when it has been rolled back
	several    bool    // implicit, over a query string of several statements
	only       bool    // implicit, and the running statement is all of it
	ran        bool    // a statement has taken a snapshot: the isolation level is fixed
	ddl        bool    // its catalog is its own: plans are not shared
	before     *values // what a rollback restores
	savepoints []savepoint
	start      time.Time
	writes     bool        // it has run a statement that may write
	id         types.Value // txid_current(), once asked for
	exported   []func()    // release its exported snapshots
}

// savepoint remembers the settings at SAVEPOINT. The resources save their own state.
type savepoint struct {
	savepointID
	values *values
}

// startStatement puts the session into a transaction for a statement, or refuses it in a
// failed one.
func (s *Session) startStatement(stmt sql.Statement, several bool) error {
	if s.tx.state == failed && !endsTransaction(stmt) && !s.outsideTransactions(stmt) {
		return errFailedBlock()
	}
	if s.tx.state == idle {
		s.startBlock(implicit)
		s.tx.several = several
	}
	return nil
}

func errFailedBlock() error {
	return types.Errorf("25P02", "current transaction is aborted, commands ignored until end of transaction block")
}

// endsTransaction tells whether a failed transaction lets a statement run.
func endsTransaction(stmt sql.Statement) bool {
	t, ok := stmt.(*sql.Transaction)
	return ok && (t.Kind == "commit" || t.Kind == "rollback" || t.Kind == "rollback to" || t.Kind == "prepare")
}

func (s *Session) startBlock(state blockState) {
	s.tx = transaction{state: state, before: s.values, start: time.Now()}
	s.info.inTransaction(s.tx.start)
}

// begun gives the engine's transaction, which begins with the first statement that needs it.
func (s *Session) begun(ctx context.Context) (Tx, error) {
	if s.tx.tx != nil {
		return s.tx.tx, nil
	}
	tx, err := s.engine.Begin(ctx, s.txOptions())
	if err != nil {
		return nil, err
	}
	s.tx.tx = tx
	return tx, nil
}

func (s *Session) txOptions() TxOptions {
	known := s.values.often()
	return TxOptions{
		ReadOnly: known.readOnly, Isolation: known.isolation, Serializable: known.serializable, Info: s.info,
		Implicit: s.tx.state == implicit, Alone: s.tx.state == implicit && s.tx.only && len(s.advisory.held) == 0, // commit looks after those
	}
}

// endBlock ends the resources and forgets the transaction, after the engine's has ended.
func (s *Session) endBlock(ctx context.Context, how ending) {
	s.resources.end(ctx, how)
	s.unended.end(s.host, s.engine)
	v := s.tx.before
	if how == committed {
		v = s.values.committed()
	}
	for _, release := range s.tx.exported {
		release()
	}
	s.tx = transaction{}
	if v != s.values {
		s.setValues(v)
	}
	s.info.inTransaction(time.Time{})
}

// takeTx takes the engine's transaction from the session, to end it. It returns nil if there is none.
func (s *Session) takeTx() Tx {
	s.portals.closeResults()
	tx := s.tx.tx
	s.tx.tx = nil
	return tx
}

// commit commits; if that fails, the transaction is rolled back, its settings too.
func (s *Session) commit(ctx context.Context) error {
	if err := s.resources.preCommit(ctx); err != nil {
		s.rollback(ctx)
		return err
	}
	if tx := s.takeTx(); tx != nil {
		if err := s.info.trace.Commit(func() error { return tx.Commit(ctx) }); err != nil {
			s.endBlock(ctx, rolledBack)
			return err
		}
	}
	s.counts.commits.Add(1)
	s.endBlock(ctx, committed)
	return nil
}

// rollback rolls back, if there is a transaction. Its error is nothing to a client: the
// transaction is over in any case.
func (s *Session) rollback(ctx context.Context) {
	if s.tx.state == idle {
		return
	}
	s.counts.rollbacks.Add(1)
	if tx := s.takeTx(); tx != nil {
		tx.Rollback(ctx)
	}
	s.endBlock(ctx, rolledBack)
}

// abort is what an error does: an implicit transaction is rolled back, a block fails. A
// block without savepoints gives up its locks at once.
func (s *Session) abort(ctx context.Context) {
	switch s.tx.state {
	case implicit:
		s.rollback(ctx)
	case inBlock:
		s.tx.state = failed
		if len(s.tx.savepoints) > 0 {
			return // after ROLLBACK TO the portals made before go on
		}
		if tx := s.takeTx(); tx != nil {
			tx.Rollback(ctx)
		}
		s.resources.end(ctx, aborted)
	}
}

// control runs BEGIN, COMMIT and their like, and gives the command tag.
func (s *Session) control(ctx context.Context, t *sql.Transaction) (string, error) {
	switch t.Kind {
	case "begin", "start transaction":
		return strings.ToUpper(t.Kind), s.beginBlock(t)
	case "commit":
		return s.commitBlock(ctx, t.Chain)
	case "rollback":
		return s.rollbackBlock(ctx, t.Chain)
	case "savepoint":
		return "SAVEPOINT", s.savepoint(ctx, t.Name)
	case "release":
		return "RELEASE", s.release(ctx, t.Name)
	case "rollback to":
		return "ROLLBACK", s.rollbackTo(ctx, t.Name)
	case "prepare":
		return s.prepareTransaction(ctx, t.Name)
	case "commit prepared", "rollback prepared":
		return s.endPrepared(ctx, t)
	}
	return "", types.Errorf("XX000", "transaction statement of kind %q", t.Kind)
}

// beginBlock turns the implicit transaction that the BEGIN itself (or the statements
// before it) started into a block. A refused BEGIN opens none: connection pools reuse the
// connection without a ROLLBACK.
func (s *Session) beginBlock(t *sql.Transaction) error {
	if s.tx.state == inBlock {
		s.info.warn("25001", "there is already a transaction in progress")
	}
	if err := s.setModes(t); err != nil {
		return err
	}
	s.tx.state, s.tx.only = inBlock, false // BEGIN itself may have been the only statement
	return nil
}

// setModes applies the modes of BEGIN.
func (s *Session) setModes(t *sql.Transaction) error {
	if t.Isolation != "" {
		if err := s.setCharacteristic("transaction_isolation", t.Isolation); err != nil {
			return err
		}
	}
	if t.ReadOnly != nil {
		if err := s.setCharacteristic("transaction_read_only", onOff(*t.ReadOnly)); err != nil {
			return err
		}
	}
	if t.Deferrable != nil {
		return s.setCharacteristic("transaction_deferrable", onOff(*t.Deferrable))
	}
	return nil
}

func onOff(b bool) string {
	if b {
		return "on"
	}
	return "off"
}

// setCharacteristic changes a property of the running transaction, within the rules of
// when it may change.
func (s *Session) setCharacteristic(name, value string) error {
	decl, _ := findSetting(name)
	value, err := decl.check(value)
	if err != nil {
		return err
	}
	now, _ := s.values.get(name)
	switch {
	case now == value:
	case name == "transaction_isolation" && s.tx.ran:
		return types.Errorf("25001", "SET TRANSACTION ISOLATION LEVEL must be called before any query")
	case name == "transaction_isolation" && len(s.tx.savepoints) > 0:
		return types.Errorf("25001", "SET TRANSACTION ISOLATION LEVEL must not be called in a subtransaction")
	case name == "transaction_read_only" && value == "off" && len(s.tx.savepoints) > 0:
		return types.Errorf("25001", "cannot set transaction read-write mode inside a read-only transaction")
	case name == "transaction_read_only" && value == "off" && s.tx.ran:
		return types.Errorf("25001", "transaction read-write mode must be set before any query")
	}
	s.setValues(s.values.with(name, value, true))
	if tx, ok := s.tx.tx.(ModeSetter); ok && !s.tx.ran && len(s.tx.savepoints) == 0 {
		tx.SetModes(s.txOptions())
	}
	return nil
}

func (i *Info) warn(code, message string) {
	e := types.Errorf(code, "%s", message)
	e.Severity = "WARNING"
	i.Notice(e)
}

func (s *Session) commitBlock(ctx context.Context, chain bool) (string, error) {
	switch s.tx.state {
	case failed:
		return s.rollbackBlock(ctx, chain)
	case implicit:
		if chain {
			return "", errNeedsBlock("COMMIT AND CHAIN")
		}
		s.info.warn("25P01", "there is no transaction in progress")
	}
	kept := s.characteristics(chain)
	if err := s.commit(ctx); err != nil {
		return "", err
	}
	s.chain(kept)
	return "COMMIT", nil
}

func (s *Session) rollbackBlock(ctx context.Context, chain bool) (string, error) {
	if s.tx.state == implicit {
		if chain {
			return "", errNeedsBlock("ROLLBACK AND CHAIN")
		}
		s.info.warn("25P01", "there is no transaction in progress")
	}
	kept := s.characteristics(chain)
	s.rollback(ctx)
	s.chain(kept)
	return "ROLLBACK", nil
}

// characteristics are the properties that AND CHAIN hands on; nil without it.
func (s *Session) characteristics(chain bool) map[string]string {
	if !chain {
		return nil
	}
	out := make(map[string]string)
	for _, name := range []string{"transaction_isolation", "transaction_read_only", "transaction_deferrable"} {
		out[name], _ = s.values.get(name)
	}
	return out
}

func (s *Session) chain(kept map[string]string) {
	if kept == nil {
		return
	}
	s.startBlock(inBlock)
	for name, value := range kept {
		s.setValues(s.values.with(name, value, true))
	}
}

// errNeedsBlock is PostgreSQL's error for a statement outside a transaction block.
func errNeedsBlock(what string) error {
	return types.Errorf("25P01", "%s can only be used in transaction blocks", what)
}

func (s *Session) savepoint(ctx context.Context, name string) error {
	if s.tx.state != inBlock {
		return errNeedsBlock("SAVEPOINT")
	}
	tx, err := s.begun(ctx)
	if err != nil {
		return err
	}
	if err := tx.Savepoint(ctx, name); err != nil {
		return err
	}
	sp := savepointID{name, len(s.tx.savepoints)}
	s.resources.savepoint(sp)
	s.tx.savepoints = append(s.tx.savepoints, savepoint{sp, s.values})
	return nil
}

// findSavepoint returns the newest savepoint of a name.
func (s *Session) findSavepoint(name string) (savepoint, error) {
	for _, sp := range slices.Backward(s.tx.savepoints) {
		if sp.name == name {
			return sp, nil
		}
	}
	return savepoint{}, types.Errorf("3B001", "savepoint \"%s\" does not exist", name)
}

func (s *Session) release(ctx context.Context, name string) error {
	if s.tx.state != inBlock {
		return errNeedsBlock("RELEASE SAVEPOINT")
	}
	sp, err := s.findSavepoint(name)
	if err != nil {
		return err
	}
	if err := s.tx.tx.Release(ctx, name); err != nil {
		return err
	}
	s.resources.release(sp.savepointID)
	if before, _ := sp.values.get("transaction_read_only"); before == "off" && s.values.often().readOnly {
		s.setValues(s.values.with("transaction_read_only", before, true)) // it was said for what is released
	}
	s.tx.savepoints = s.tx.savepoints[:sp.level]
	return nil
}

func (s *Session) rollbackTo(ctx context.Context, name string) error {
	if s.tx.state == implicit {
		return errNeedsBlock("ROLLBACK TO SAVEPOINT")
	}
	sp, err := s.findSavepoint(name)
	if err != nil {
		return err
	}
	s.portals.detach(ctx, sp.savepointID)
	if err := s.tx.tx.RollbackTo(ctx, name); err != nil {
		return err
	}
	if err := s.resources.rollbackTo(ctx, sp.savepointID); err != nil {
		return err
	}
	s.setValues(sp.values)
	s.tx.savepoints = s.tx.savepoints[:sp.level+1]
	s.tx.state = inBlock
	return nil
}

func (s *Session) prepareTransaction(ctx context.Context, gid string) (string, error) {
	switch s.tx.state {
	case failed:
		return s.rollbackBlock(ctx, false)
	case implicit:
		s.info.warn("25P01", "there is no transaction in progress")
		s.rollback(ctx)
		return "ROLLBACK", nil
	}
	if len(gid) >= 200 {
		return "", types.Errorf("22023", "transaction identifier \"%s\" is too long", gid)
	}
	// Deferred triggers run first, because they can notify. As in PostgreSQL, that ends the transaction.
	if err := cmp.Or(s.deferred.run(ctx, true), s.notifications.prePrepare()); err != nil {
		s.rollback(ctx)
		return "", err
	}
	if err := s.resources.prePrepare(); err != nil {
		return "", err
	}
	if _, err := s.begun(ctx); err != nil {
		return "", err
	}
	if err := s.info.trace.Commit(func() error { return s.takeTx().Prepare(ctx, gid) }); err != nil {
		s.endBlock(ctx, rolledBack)
		return "", err
	}
	s.endBlock(ctx, committed)
	return "PREPARE TRANSACTION", nil
}

func (s *Session) endPrepared(ctx context.Context, t *sql.Transaction) (string, error) {
	if t.Kind == "commit prepared" {
		if err := s.outsideBlock("COMMIT PREPARED"); err != nil {
			return "", err
		}
		return "COMMIT PREPARED", s.info.trace.Commit(func() error { return s.engine.CommitPrepared(ctx, s.info, t.Name) })
	}
	if err := s.outsideBlock("ROLLBACK PREPARED"); err != nil {
		return "", err
	}
	return "ROLLBACK PREPARED", s.engine.RollbackPrepared(ctx, s.info, t.Name)
}

// outsideBlock refuses what cannot be part of a larger transaction.
func (s *Session) outsideBlock(what string) error {
	if s.tx.state != implicit || s.tx.several || s.tx.ran {
		return types.Errorf("25001", "%s cannot run inside a transaction block", what)
	}
	return nil
}
