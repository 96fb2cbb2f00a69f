package session

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/heliosdb/helios/internal/monitor/sqlmetrics"
	"github.com/heliosdb/helios/internal/monitor/sqltext"
	"github.com/heliosdb/helios/internal/monitor/stmtlog"
	"github.com/heliosdb/helios/internal/monitor/stmtstats"
	"github.com/heliosdb/helios/internal/monitor/stmttrace"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// tracker reports the statements of one session to pg_stat_statements, the metrics and the log.
// It allocates nothing for a statement that has run before. The session's goroutine calls it;
// other goroutines of a statement may add shards. All methods do nothing on a nil tracker.
type tracker struct {
	session *Session

	// The statement under way; statement is nil between statements.
	statement *prepared
	sent      *prepared // as the client sent it: EXECUTE, where statement is what that runs
	began     time.Time
	earlier   time.Duration // stmtstats.Execution.Earlier
	rows      int64

	user     string // whose OID userOID is
	userOID  types.OID
	shardsMu sync.Mutex
	shards   []uint16
}

// newTracker returns nil for sessions that no application is behind: those of routers, of the
// process itself, and of a client with the method Untracked, such as the console.
func newTracker(s *Session, client pgwire.Client) *tracker {
	_, untracked := client.(interface{ Untracked() })
	if untracked || s.info.own || s.inner() {
		return nil
	}
	return &tracker{session: s}
}

// UsedShard notes that the running statement has sent work to a shard. i may be nil.
func (i *Info) UsedShard(id uint16) {
	if i == nil || i.tracker == nil {
		return
	}
	t := i.tracker
	t.shardsMu.Lock()
	defer t.shardsMu.Unlock()
	if !slices.Contains(t.shards, id) {
		t.shards = append(t.shards, id)
	}
}

// begin starts the clock for a portal's statement, or for its continuation.
func (t *tracker) begin(po *portal) {
	if t == nil {
		return
	}
	s := t.session
	t.statement, t.sent, t.earlier, t.rows = po.statement, po.statement, po.elapsed, -po.sent
	if x, ok := po.statement.parsed.Statement.(*sql.Execute); ok {
		if st, err := s.statements.use(x.Name); err == nil { // the statement reports the error
			t.statement = st
		}
	}
	settings := s.values.often()
	if settings.user != t.user {
		t.user, t.userOID = settings.user, s.roleOID(s.catalog())
	}
	if level := settings.logStatement; level != stmtlog.None && t.earlier == 0 && level >= stmtlog.LevelOf(t.statement.parsed.Statement) {
		s.host.log.Statement(s.info.source(), t.sent.clientText())
	}
	t.shardsMu.Lock()
	t.shards = t.shards[:0]
	t.shardsMu.Unlock()
	if settings.logMinDuration >= 0 {
		s.info.trace.Start()
	}
	t.began = time.Now()
}

// runsAlone reports whether a portal is a client's simple query of one statement, outside a transaction
// block. Nothing follows such a statement but its commit.
func (t *tracker) runsAlone(po *portal) bool {
	return t != nil && t.sent == po.statement && po.internal && t.session.tx.state == implicit && t.session.tx.only
}

// ran takes the result of the statement; tag is "" if the portal is suspended or has failed. The
// clock runs until end, so that the commit of an implicit transaction counts.
func (t *tracker) ran(po *portal, tag string) {
	if t == nil {
		return
	}
	if tag == "" {
		po.elapsed += max(time.Since(t.began), 1)
	} else if t.statement != nil {
		workloadRecorder{t.session}.ofClient(t.statement)
	}
	if t.rows += po.sent; t.rows == 0 && t.earlier == 0 && tag != "" && tag[len(tag)-1] <= '9' {
		t.rows, _ = strconv.ParseInt(tag[strings.LastIndexByte(tag, ' ')+1:], 10, 64)
	}
}

// end records the statement under way, if there is one. sqlstate is "" if it succeeded.
func (t *tracker) end(sqlstate string) {
	if t == nil || t.statement == nil {
		return
	}
	s, st, now := t.session, t.statement, time.Now()
	elapsed, settings := now.Sub(t.began), s.values.often()
	t.shardsMu.Lock()
	shards := len(t.shards)
	s.host.metrics.Observe(sqlmetrics.KindOf(st.parsed.Statement), now, elapsed, t.shards)
	t.shardsMu.Unlock()
	if shards > 0 { // on a node, the shard reports
		s.host.options.Scheduler.Observe(1, t.began, now)
	}
	if sqlstate == "" && settings.counts(st.parsed.Statement) && !(settings.tool && st.polls()) {
		f := st.fingerprint()
		s.host.statements.Record(stmtstats.Key{User: t.userOID, Database: s.info.DatabaseOID, Query: f.ID}, f.Text,
			stmtstats.Execution{Elapsed: elapsed, Earlier: t.earlier, Rows: t.rows, Shards: shards})
	}
	if limit := settings.logMinDuration; limit >= 0 && elapsed >= limit {
		var trace stmttrace.Summary
		if s.info.trace.Recording() { // unless this statement has turned the log on
			trace = s.info.trace.Summary()
		}
		s.host.log.Duration(s.info.source(), t.sent.clientText(), elapsed, shards, trace, sqlstate)
	}
	s.info.trace.Stop()
	t.statement, t.sent = nil, nil
}

// failed counts an error that the client receives, and ends the statement that raised it.
func (t *tracker) failed(err error) {
	if t != nil {
		sqlstate := types.CodeOf(err)
		t.session.host.metrics.Error(sqlstate, time.Now())
		t.end(sqlstate)
	}
}

// counts reports whether pg_stat_statements counts a statement under these settings.
func (k *knownValues) counts(stmt sql.Statement) bool {
	switch stmt.(type) {
	case nil, *sql.Prepare, *sql.Execute, *sql.Deallocate:
		return false
	}
	return k.trackStatements && (k.trackUtility || isQuery(stmt))
}

// toolPrefix begins the application_name of Helios's own commands and workers.
const toolPrefix = "helios "

// polls reports whether a statement of such a client only asks about the server or prepares its session. It uses no
// table or routine of a user, so a client that takes such a name cannot hide its work.
func (st *prepared) polls() bool {
	if st.entry == nil || st.entry.query == nil {
		return plain(st.parsed.Statement)
	}
	ofUser := func(rel *catalog.Relation) bool { return !rel.Virtual && !strings.HasPrefix(rel.Schema, "helios") }
	return !st.entry.query.Nests && !slices.ContainsFunc(st.entry.query.Relations, ofUser)
}

// fingerprint normalizes the statement once. The plan cache shares the result among sessions.
func (st *prepared) fingerprint() *sqltext.Fingerprint {
	shared := st.sole && st.entry != nil
	if st.normalized == nil && shared {
		st.normalized = st.entry.normalized.Load()
	}
	if st.normalized == nil {
		text := st.parsed.Text
		if st.fromSQL { // its Text is the whole query string
			text = text[st.parsed.Offset:]
		}
		st.normalized = sqltext.Normalize(st.parsed.Statement, text)
		if shared {
			st.entry.normalized.Store(st.normalized)
		}
	}
	return st.normalized
}

func (i *Info) source() stmtlog.Source {
	return stmtlog.Source{PID: i.PID, User: i.SessionUser(), Database: i.Database}
}
