package session

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/monitor/workload"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
)

// workloadRecorder gives statements to the host's workload.Store. The process that a client is connected to
// records the client's own statements. Those of routines are recorded where they run, which is a shard if the
// client's statement is relayed.
type workloadRecorder struct{ session *Session }

// ofClient records a statement that a client has sent, after it has succeeded.
func (r workloadRecorder) ofClient(st *prepared) {
	tx := &r.session.tx
	r.record(st, 0, tx.state != implicit || tx.several)
}

// ofRoutine records a statement of a routine or trigger, unless no client is behind it.
func (r workloadRecorder) ofRoutine(st *prepared) {
	var caller *prepared
	if s := r.session; s.standIn.active {
		caller = s.standIn.statement
	} else if s.info.tracker != nil {
		caller = s.info.tracker.statement
	}
	if caller != nil {
		r.record(st, caller.fingerprint().ID, true)
	}
}

func (r workloadRecorder) record(st *prepared, caller int64, inBlock bool) {
	s, e := r.session, st.entry
	if e == nil || e.query == nil || !s.values.often().trackStatements || e.recorded.Load().Count(caller, inBlock) {
		return
	}
	stored := func(rel *catalog.Relation) bool { return !rel.Local() }
	if len(st.parsed.Text) > workload.TextMax || !e.query.Nests && !slices.ContainsFunc(e.query.Relations, stored) {
		return
	}
	key := workload.Key{
		Database: s.info.DatabaseOID, Role: s.roleOID(s.catalog()), Path: strings.Join(s.info.SearchPath(), "\x00"),
		Query: st.fingerprint().ID, Caller: caller, InBlock: inBlock,
	}
	e.recorded.Store(s.host.workload.Record(key, func() workload.Statement {
		example := workload.Statement{Text: strings.Clone(st.parsed.Text), Params: slices.Clone(e.query.ParamTypes), Variables: st.named}
		if st.fromSQL { // its Text may be the whole query string
			example.Text = sql.Print(st.parsed.Statement)
		}
		return example
	}))
}

// notedVariables are the variables of a routine, which note what the binder asks of them.
type notedVariables struct {
	*plpgsql.Bindings
	notes *workload.Variables
}

func (v notedVariables) Variable(name sql.Name) (*builtin.Variable, error) {
	found, err := v.Bindings.Variable(name)
	v.notes.Note(name, found)
	return found, err
}

func (v notedVariables) Table(name string) *builtin.Variable {
	found := v.Bindings.Table(name)
	v.notes.NoteTable(name, found)
	return found
}

func (v notedVariables) Prefers() string {
	v.notes.Preference = v.Bindings.Prefers()
	return v.notes.Preference
}
