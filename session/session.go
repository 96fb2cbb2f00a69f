package session

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/monitor/sqltext"
	"github.com/heliosdb/helios/internal/monitor/stmttrace"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// Session is one client's session; it implements pgwire.Session. One goroutine drives it;
// Cancel may come from any other.
type Session struct {
	host    *Host
	counts  *databaseCounts
	unended unendedChanges
	engine  Engine
	client  pgwire.Client
	info    *Info

	values     *values           // the settings now; Info has them for other goroutines
	place      string            // planKey.place of them, "" until asked for
	told       map[string]string // reported settings as the client knows them
	statements statementSet
	intake     intake
	tx         transaction

	within struct { // of the server, under way or over: its context serves the next one, too
		parent context.Context
		ctx    context.Context
		cancel context.CancelCauseFunc
	}
	asked struct { // inputContext, and what it was made of
		values  *values
		catalog *catalog.Catalog
		context builtin.Context
	}
	left      func()                            // leave
	objects   func(relation string) []types.Row // objectRows
	reported  *values                           // that report has compared last
	lastDrawn types.OID                         // the sequence that lastval is about

	resources     resources // the six below
	deferred      deferredQueue
	portals       portalSet
	temp          tempSchema
	notifications notifications
	advisory      advisoryLocks
	tables        tableLocks

	routines   routineHost
	repeated   repetitions
	restrictor restrictor
	partial    partialView
	relayer    relayer
	standIn    standIn

	mu struct {
		sync.Mutex
		cancel context.CancelCauseFunc // of the running call, nil between calls
		idle   *time.Timer             // idle time-out, nil while a call runs
	}
}

var _ pgwire.Session = (*Session)(nil)

// Info is what engines are given.
func (s *Session) Info() *Info { return s.info }

// Parameters are the reported settings.
func (s *Session) Parameters() []pgwire.Parameter {
	out := make([]pgwire.Parameter, len(reported))
	for i, name := range reported {
		out[i] = pgwire.Parameter{Name: name, Value: s.told[name]}
	}
	if r, ok := s.engine.(Reporter); ok {
		for _, p := range r.Report(s.info) {
			out = append(out, pgwire.Parameter{Name: p[0], Value: p[1]})
		}
	}
	return out
}

// SimpleQuery runs a query string. Its statements form one implicit transaction, unless
// they say BEGIN or COMMIT themselves.
func (s *Session) SimpleQuery(ctx context.Context, text string, w pgwire.ResultWriter) error {
	defer s.awaitNext()
	ctx, done := s.enter(ctx, text)
	defer done()
	s.portals.close("")
	s.statements.remove("")
	s.info.noticeLongNames(text)
	err := s.queryString(ctx, text, w)
	if err != nil {
		err = s.fail(ctx, err)
	}
	s.report()
	return err
}

func (s *Session) queryString(ctx context.Context, text string, w pgwire.ResultWriter) error {
	if l := sqltext.LiftVectors(text, 0); l != nil && l.First == 1 && s.tx.state != failed && !s.inner() {
		planning, stop := s.statementTimer(ctx)
		st, err := prepareLifted(s, text, l, nil)
		if err != nil {
			err = s.cause(planning, err)
		}
		if stop(); err != nil {
			return err
		} else if st != nil {
			return s.simpleStatement(ctx, st, false, true, w)
		}
	}
	key := s.planKey(text, nil)
	entry, ok := s.cached(key)
	if !ok {
		parsed, err := sql.Parse(text)
		if err != nil {
			return err
		}
		entry = &planEntry{key: key, parsed: parsed}
		if !slices.ContainsFunc(parsed, func(p sql.Parsed) bool { return !plain(p.Statement) }) {
			s.keep(entry)
		}
	}
	if len(entry.parsed) == 0 {
		return w.EmptyQuery()
	}
	for i, p := range entry.parsed {
		last := i == len(entry.parsed)-1
		st := &prepared{text: text, parsed: p, sole: len(entry.parsed) == 1}
		if st.sole {
			st.entry = entry
		}
		if err := s.simpleStatement(ctx, st, len(entry.parsed) > 1, last, w); err != nil {
			return err
		}
		if !last && !s.routines.running() {
			s.statements.park()
		}
	}
	return nil
}

// plain tells whether a statement's tree is worth caching without a plan: BEGIN, COMMIT, SET.
func plain(stmt sql.Statement) bool {
	switch stmt.(type) {
	case *sql.Transaction, *sql.Set, *sql.Show:
		return true
	}
	return false
}

// simpleStatement runs one statement of a query string. After the last one the implicit
// transaction is committed before the client hears of success.
func (s *Session) simpleStatement(ctx context.Context, st *prepared, several, last bool, w pgwire.ResultWriter) error {
	ctx, stop := s.statementTimer(ctx)
	defer stop()
	if err := s.startStatement(st.parsed.Statement, several); err != nil {
		return err
	}
	s.tx.only = s.tx.state == implicit && !several
	po := &portal{statement: st, internal: true}
	s.info.tracker.begin(po)
	tag, err := runTopLevel(ctx, s, po, 0, w)
	s.info.tracker.ran(po, tag)
	s.portals.discard(po)
	if err == nil && last && s.tx.state == implicit {
		err = s.commit(ctx)
	}
	if err != nil {
		return s.cause(ctx, err)
	}
	s.info.tracker.end("")
	return w.CommandComplete(tag)
}

// Sync ends an extended-query group: the implicit transaction is committed.
func (s *Session) Sync(ctx context.Context) error {
	defer s.awaitNext()
	ctx, done := s.enter(ctx, "")
	defer done()
	var err error
	if s.standIn.end(); s.tx.state == implicit {
		s.info.runsUnder(ctx) // deferred checks are planned under it
		if err = s.commit(ctx); err != nil {
			err = s.fail(ctx, err)
		}
	}
	s.info.tracker.end("")
	s.report()
	return err
}

// Fail treats the running transaction as after an error of a statement.
func (s *Session) Fail(err *types.Error) {
	if s.standIn.end(); err != nil {
		s.info.tracker.failed(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	s.abort(ctx)
}

// cleanupTimeout bounds a rollback that must be tried although its call is over.
const cleanupTimeout = 10 * time.Second

// fail rolls back what the error ends and gives the error to report.
func (s *Session) fail(ctx context.Context, err error) error {
	s.standIn.end()
	if err = s.discreet(s.cause(ctx, err)); s.info.Login != RouterRole {
		if engine, ok := s.engine.(ErrorTranslator); ok {
			err = engine.ForClient(err)
		}
		err = plpgsql.Unmask(err)
	}
	s.info.tracker.failed(err)
	if types.CodeOf(err) == "40P01" {
		s.counts.deadlocks.Add(1)
	}
	if s.tx.state == inBlock && shardproto.AsksRetry(err) {
		s.portals.closeResults()
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	s.abort(ctx)
	return err
}

// TxStatus is the transaction's state as ReadyForQuery shows it.
func (s *Session) TxStatus() byte {
	switch s.tx.state {
	case inBlock:
		return 'T'
	case failed:
		return 'E'
	}
	return 'I'
}

// errCanceled is what Cancel makes of the running call.
var errCanceled = types.Errorf("57014", "canceling statement due to user request")

// Cancel asks the running call to end with 57014.
func (s *Session) Cancel() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.cancel != nil {
		s.mu.cancel(errCanceled)
	}
}

// Close rolls back what is open and frees what the session holds, at the engine too.
func (s *Session) Close() {
	s.stopIdle()
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	s.rollback(ctx)
	s.portals.closeAll()
	s.statements.clear()
	s.intake.Release()
	s.routines.forget()
	s.notifications.keep(nil)
	s.temp.close()
	for _, f := range s.info.atClose {
		f()
	}
	s.engine.Forget(ctx, s.info, ForgetAll)
	s.host.forget(s)
	if s.within.cancel != nil {
		s.within.cancel(nil)
	}
}

// enter begins a call of the server: the idle timer stops, Cancel has something to cancel.
// The function it gives ends the call. One context serves all calls until it is cancelled:
// whatever is made in a call and shall end with it ends by itself.
func (s *Session) enter(ctx context.Context, text string) (context.Context, func()) {
	s.stopIdle()
	if s.within.parent != ctx || s.within.ctx.Err() != nil {
		if s.within.cancel != nil {
			s.within.cancel(nil)
		}
		s.within.parent = ctx
		s.within.ctx, s.within.cancel = context.WithCancelCause(s.intake.attachTo(stmttrace.NewContext(ctx, &s.info.trace)))
	}
	if s.info.Login == RouterRole && !s.info.trace.Recording() {
		s.info.trace.Start()
	}
	s.mu.Lock()
	s.mu.cancel = s.within.cancel
	s.mu.Unlock()
	s.info.active(text, s.objects)
	return s.within.ctx, s.left
}

// leave ends a call.
func (s *Session) leave() {
	s.mu.Lock()
	s.mu.cancel = nil
	s.mu.Unlock()
	s.intake.ticket.EndTurn() // of a portal that stays open
	s.rest()
}

// rest notes that the session waits for its client.
func (s *Session) rest() {
	state := "idle"
	switch s.tx.state {
	case inBlock, implicit:
		state = "idle in transaction"
	case failed:
		state = "idle in transaction (aborted)"
	}
	s.info.resting(state)
}

// awaitNext arms the idle time-out: the client is told that the server is ready. Between the
// messages of an extended-query group it may take its time, for it may be reading rows.
func (s *Session) awaitNext() {
	limit, code, what := s.values.often().idleTimeout, "57P05", "idle-session timeout"
	if s.tx.state != idle {
		limit, code, what = s.values.often().idleTxTimeout, "25P03", "idle-in-transaction timeout"
	}
	if limit <= 0 {
		return
	}
	e := types.Errorf(code, "terminating connection due to %s", what)
	e.Severity = "FATAL"
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.idle = time.AfterFunc(limit, func() { s.client.Terminate(e) })
}

func (s *Session) stopIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.idle != nil {
		s.mu.idle.Stop()
		s.mu.idle = nil
	}
}

// statementTimer bounds a statement by statement_timeout.
func (s *Session) statementTimer(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := s.values.often().statementTimeout
	s.info.runsUnder(ctx)
	if limit <= 0 {
		return ctx, func() {}
	}
	limited, cancel := context.WithTimeoutCause(ctx, limit, types.Errorf("57014", "canceling statement due to statement timeout"))
	s.info.runsUnder(limited)
	return limited, func() {
		s.info.runsUnder(ctx)
		cancel()
	}
}

// cause gives the reason why the call was cut short in place of the error that came of it;
// but that a commit's outcome is unknown is more than why.
func (s *Session) cause(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil || types.CodeOf(err) == "40003" {
		return err
	}
	var reason *types.Error
	if errors.As(context.Cause(ctx), &reason) {
		return reason
	}
	return err
}

// setValues puts settings in force. Custom names stay known when those of an earlier moment
// come back.
func (s *Session) setValues(v *values) {
	if s.values != nil && len(v.start) < len(s.values.start) {
		v = v.clone()
		v.start = s.values.start
	}
	s.values, s.place = v, ""
	s.info.setValues(v)
}

func (s *Session) reportedValues() map[string]string {
	out := make(map[string]string, len(reported))
	for _, name := range reported {
		out[name], _ = s.values.show(name)
	}
	return out
}

// report tells the client which reported settings have changed, and a router how long its request took.
func (s *Session) report() {
	if s.info.Login == RouterRole {
		if timing := s.info.trace.StopAndReport(); timing != "" {
			s.client.ParameterStatus(stmttrace.Parameter, timing)
		}
	}
	if s.reported == s.values {
		return
	}
	s.reported = s.values
	for _, name := range reported {
		if now, _ := s.values.show(name); now != s.told[name] {
			s.told[name] = now
			s.client.ParameterStatus(name, now)
		}
	}
}

// Settings are the settings that values are read and printed by.
func (s *Session) Settings() *types.Settings { return s.values.often().printing }

// positioned turns an error's byte offset in a statement into characters of the whole text.
func positioned(err error, p sql.Parsed, text string) error {
	var e *types.Error
	if !errors.As(err, &e) || e.Position <= 0 {
		return err
	}
	at := p.Offset + e.Position - 1
	if at > len(text) {
		return err
	}
	moved := *e
	moved.Position = utf8.RuneCountInString(text[:at]) + 1
	return &moved
}

func tagCount(word string, n int64) string {
	if n == 1 && word == "SELECT" {
		return "SELECT 1"
	}
	return word + " " + strconv.FormatInt(n, 10)
}
