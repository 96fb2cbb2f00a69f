package session

import (
	"context"
	"encoding/json"
	"maps"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/relay"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/types"
)

// relayer is the client's side of relayed statements, on a router. See package relay.
type relayer struct {
	session *Session
	unit    placement.Unit // of the last statement that a shard has answered
	encoded struct {       // relay.Request.Settings, and of which
		values *values
		text   string
	}
}

// relayTries is how often a statement is relayed before it takes its usual plan. The second try is for a
// router whose catalog was old.
const relayTries = 2

// tries returns how many attempts of a statement may be relayed: none unless the client has sent it, and
// the session has no state that a shard cannot stand in for.
func (r *relayer) tries(st *prepared) int {
	s := r.session
	if _, router := s.engine.(Spreader); !router || s.info.own || s.routines.running() || st.own || st.rowKeys || s.routines.writers.Tables() != nil {
		return 0
	}
	known := s.values.often()
	if table, _ := currentOf(st.parsed.Statement); table != nil || s.tx.ddl || s.restrictor.active() ||
		known.runAsOwner || known.replica || s.deferred.modes.all != "" || len(s.deferred.modes.each) > 0 {
		return 0
	}
	return relayTries
}

// statement returns the relayed form of an execution of a statement that has just been planned, or nil.
func (r *relayer) statement(ctx context.Context, st *prepared, params []types.Value) (_ *relay.Statement, err error) {
	s, generic := r.session, st.entry.query
	if s.temp.isNamedBy(generic) || len(params) < len(generic.ParamTypes) {
		return nil, nil
	}
	q := generic
	if q.Prunes() {
		if q, err = exec.Pruned(ctx, q, s.execEnv(params)); err != nil {
			return nil, err
		}
	}
	known, err := plan.Memo(q, func() (*relay.Statement, error) {
		made, err := relay.Prepare(ctx, generic, q, s.catalog(), func() string {
			if st.fromSQL { // its Text is the whole query string
				return sql.Print(st.parsed.Statement)
			}
			return st.parsed.Text
		})
		if made != nil {
			made.Once = namesMoment(made.Text)
		}
		return made, err
	})
	if known == nil || r.seemsToWrite(q, known) {
		return nil, err
	}
	return known, nil
}

// seemsToWrite reports whether a serializable transaction would count a statement as a write only because it is
// relayed. One that has only read must not be validated.
func (r *relayer) seemsToWrite(q *plan.Query, relayed *relay.Statement) bool {
	return r.session.values.often().serializable && q.ReadOnly && !relayed.Plan.ReadOnly
}

// begin decides whether to relay this attempt of a statement, and returns nil if not. tries counts the
// attempts that may still be relayed.
func (r *relayer) begin(ctx context.Context, st *prepared, params []types.Value, tries *int) (*relay.Call, error) {
	if *tries == 0 {
		return nil, nil
	}
	statement, err := r.statement(ctx, st, params)
	if statement == nil {
		return nil, err
	}
	return r.newCall(statement, st.fingerprint().ID, tries), nil
}

// newCall begins an attempt of a statement with a fingerprint. It returns nil if there is to be none.
func (r *relayer) newCall(statement *relay.Statement, fingerprint int64, tries *int) *relay.Call {
	s := r.session
	key := relay.Key{Query: fingerprint, Table: statement.Table()}
	c := &relay.Call{Statement: statement, Key: key, Alone: s.tx.state == implicit && s.tx.only, Unit: r.unit}
	if s.tx.writes {
		c.Unit = relay.Anywhere
	}
	if *tries == 0 || !s.host.relays.Advise(c) {
		*tries = 0
		return nil
	}
	*tries--
	return c
}

// run calls query, which runs c.Plan with env. If the shard refuses it, run asks for another attempt that
// is not relayed. For a nil c it only calls query.
func (r *relayer) run(c *relay.Call, env *exec.Env, tries *int, query func() error) error {
	if c == nil {
		return query()
	}
	s := r.session
	known := s.values.often()
	c.Request = relay.Request{
		PID: s.info.PID, TxnStart: env.Builtin.TxnStart.UnixMicro(), Now: env.Builtin.Now.UnixMicro(),
		ReadOnly: known.readOnly, Reads: c.Plan.ReadOnly, Fixed: known.isolation != ReadCommitted, Settings: r.settings(),
		Gated: s.host.gates.Closed(1<<tablelock.AccessShare | 1<<tablelock.RowShare | 1<<tablelock.RowExclusive),
	}
	c.Request.OutsideBlock = c.IsCommand && !s.routines.inBlock()
	if c.LooksUpNames {
		c.Request.Temporary = s.temp.names()
	}
	env.Relay = c
	err := query()
	if c.Heard || relay.IsRefusal(err) { // not by a plain EXPLAIN, nor yet for rows that stream
		s.host.relays.Learn(c, err)
	}
	if relay.IsRefusal(err) {
		*tries = 0
		return Replan(err)
	}
	if !WantsReplan(err) {
		r.adopt(c)
	}
	return err
}

// adopt makes the effects of a statement on the shard's session those of the client's.
func (r *relayer) adopt(c *relay.Call) {
	s := r.session
	r.unit = c.Unit
	for _, n := range c.Notices {
		if s.repeated.isNew(n) {
			s.info.Notice(n)
		}
	}
	for _, d := range c.Report.Draws {
		delete(s.repeated.current, d.Sequence)
		s.lastDrawn = d.Sequence
	}
	for _, l := range c.Report.Locks {
		s.info.tables.Add(l.Table, l.Mode)
	}
	for _, x := range c.Report.Changes {
		if rel, ok := s.catalog().ByOID(x.Table); ok {
			s.tx.writes = true
			s.changed(rel, x.Kind, x.Rows)
		}
	}
}

// settings encodes the settings that differ from the built-in defaults.
func (r *relayer) settings() string {
	if v := r.session.values; r.encoded.values != v {
		all := maps.Clone(v.start)
		maps.Copy(all, v.session)
		maps.Copy(all, v.local)
		text, _ := json.Marshal(all) // a map of strings
		r.encoded.values, r.encoded.text = v, string(text)
	}
	return r.encoded.text
}

// described returns the relayed plan for EXPLAIN. It shows the plan that the shard is expected to choose,
// not the one that the router chose for splitting.
func (r *relayer) described(c *relay.Call, st *prepared) (*plan.Query, error) {
	env := r.session.bindEnv(st.entry.query.ParamTypes)
	env.Spread, env.Routed = false, false
	local, err := plan.Bind(st.parsed.Statement, env)
	if err != nil {
		return nil, err
	}
	whole, gather := *c.Plan, *c.Plan.Root.(*ir.Gather)
	whole.Root, gather.Fragment = &gather, local.Root
	return &whole, nil
}
