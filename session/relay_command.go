package session

import (
	"context"
	"hash/fnv"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/relay"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/pgwire"
)

// runsRoutine reports whether a statement is a CALL or a DO.
func runsRoutine(stmt sql.Statement) bool {
	switch stmt.(type) {
	case *sql.Call, *sql.Do:
		return true
	}
	return false
}

// command relays a CALL or a DO, and sends its outputs. done is false if the session is to run it itself.
func (r *relayer) command(ctx context.Context, po *portal, w pgwire.ResultWriter) (done bool, err error) {
	s := r.session
	tries := r.tries(po.statement)
	if tries == 0 {
		return false, nil
	}
	relayed := &portal{statement: po.statement, params: po.statement.values(po.params), columns: po.columns, relays: tries}
	err = s.replanning(ctx, func() error { return r.openCommand(ctx, relayed) })
	if err != nil || relayed.rows == nil {
		return false, err
	}
	if relayed.columns != nil {
		err = w.RowDescription(relayed.columns)
	}
	if err == nil {
		_, _, err = s.sendRows(ctx, relayed, 0, w)
	}
	return true, s.finish(relayed, err)
}

// openCommand makes one attempt to relay a portal's command. It leaves po.rows nil if it makes none.
func (r *relayer) openCommand(ctx context.Context, po *portal) error {
	s := r.session
	command, err := r.describeCommand(po.statement)
	if command == nil {
		return err
	}
	q, statement := command.Query(), command.Prepare(s.catalog())
	var call *relay.Call
	if statement != nil && len(po.params) >= len(q.ParamTypes) && !r.seemsToWrite(q, statement) {
		call = r.commandCall(statement, po)
	}
	if call == nil {
		return prepareNesting(ctx, s, q)
	}
	if _, err := s.begun(ctx); err != nil {
		return err
	}
	err = po.start(ctx, s, call.Plan, call)
	s.tx.ran = s.tx.ran || !WantsReplan(err) // one that is handed back may still call a procedure of the engine
	return err
}

// describeCommand returns nil for a procedure of the engine.
func (r *relayer) describeCommand(st *prepared) (*relay.Command, error) {
	s := r.session
	if _, ok := st.parsed.Statement.(*sql.Do); ok {
		path := s.info.SearchPath()
		first := slices.IndexFunc(path, func(name string) bool { return s.catalog().GroupMember(catalog.SchemaGroup, name) != nil })
		command := &relay.Command{Text: st.parsed.Text, Schema: "public"}
		if first >= 0 {
			command.Schema = path[first]
		}
		return command, nil
	}
	call, err := bindProcedure(s, st.parsed.Statement.(*sql.Call), st)
	if call == nil {
		return nil, err
	}
	command := &relay.Command{Text: st.parsed.Text, ParamTypes: call.ParamTypes, Schema: call.Routine.Schema}
	for i, p := range call.Routine.Params {
		if p.Input() {
			command.Arguments = append(command.Arguments, call.Args[i])
		}
	}
	for _, c := range call.Routine.Columns {
		command.Outputs = append(command.Outputs, plan.ResultColumn{Name: c.Name, Type: c.Type})
	}
	return command, nil
}

// commandCall is relayer.newCall for a command. All DO blocks have one fingerprint, so their bodies tell them apart.
func (r *relayer) commandCall(statement *relay.Statement, po *portal) *relay.Call {
	id := po.statement.fingerprint().ID
	statement.Once = namesMoment(statement.Text)
	if x, ok := po.statement.parsed.Statement.(*sql.Do); ok {
		digest := fnv.New64a()
		digest.Write([]byte(x.Body))
		id, statement.Once = int64(digest.Sum64()), true
	}
	return r.newCall(statement, id, &po.relays)
}

// openForCommand runs an empty query, by which the engine takes the router's statement context. A command may run no
// query of its own.
func (r *standIn) openForCommand(ctx context.Context) error {
	if r.empty == nil {
		const text = "SELECT"
		parsed, err := sql.Parse(text)
		if err != nil {
			return err
		}
		r.empty = &prepared{text: text, parsed: parsed[0], sole: true}
	}
	res, err := (&routineQuery{host: &r.session.routines, statement: r.empty}).Run(ctx, 0)
	if err != nil {
		return err
	}
	return res.Rows.Close()
}
