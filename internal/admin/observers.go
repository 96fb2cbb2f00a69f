package admin

import (
	"context"
	"fmt"
	"strings"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Observers lists and changes the members of the control store. An observer is named by its client
// address or its node ID.
type Observers interface {
	List(ctx context.Context) ([]Observer, error)
	// Add and Replace return false if the new observer has not started yet; it joins when it does.
	Add(ctx context.Context, address string) (joined bool, err error)
	Replace(ctx context.Context, observer, address string) (joined bool, err error)
	Remove(ctx context.Context, observer string) error
	// Rebuild restores an empty or stale store from the shards' logs.
	Rebuild(ctx context.Context, o RebuildOptions, notice func(string)) error
}

// Observer is one member of the control store.
type Observer struct {
	Address string
	NodeID  string // empty until it has started
	Voter   bool   // false until it has started and caught up
	Up      bool
}

// RebuildOptions are the operator's decisions for a rebuild of the control store.
type RebuildOptions struct {
	DryRun        bool
	Without       []string        // nodes that are lost for good
	AssignUnowned cluster.ShardID // gets the units that no shard claims; None: they are a conflict
}

var observerProcedures = []procedure{
	{"helios.add_observer", []param{{name: "address", typ: types.TextOID}}, changeObservers(
		func(ctx context.Context, o Observers, args []types.Value) (bool, error) {
			return o.Add(ctx, args[0].AsText())
		}), false},
	{"helios.remove_observer", []param{{name: "observer", typ: types.TextOID}}, changeObservers(
		func(ctx context.Context, o Observers, args []types.Value) (bool, error) {
			return true, o.Remove(ctx, args[0].AsText())
		}), false},
	{"helios.replace_observer", []param{
		{name: "observer", typ: types.TextOID},
		{name: "address", typ: types.TextOID, optional: true, def: types.Text("")},
	}, changeObservers(func(ctx context.Context, o Observers, args []types.Value) (bool, error) {
		return o.Replace(ctx, args[0].AsText(), args[1].AsText())
	}), false},
	{"helios.rebuild_control_store", []param{
		{name: "dry_run", typ: types.BoolOID, optional: true, def: types.Bool(false)},
		{name: "without", typ: types.TextOID, optional: true, def: types.Text("")},
		{name: "assign_unowned", typ: types.Int8OID, optional: true, def: types.Int(0), low: 0, high: 65535},
	}, (*Procedures).rebuild, false},
}

func noObservers() error {
	return types.Errorf("0A000", "this server does not use observers").
		WithHint("Connect to a router, or to a node that was started with --observers.")
}

func notice(info *session.Info, text string) {
	info.Notice(&types.Error{Code: "00000", Severity: "NOTICE", Message: text})
}

// changeObservers makes a procedure of a change of membership. Afterwards it says what the operator
// still has to do.
func changeObservers(change func(context.Context, Observers, []types.Value) (joined bool, err error),
) func(*Procedures, context.Context, *session.Info, []types.Value) (*Table, error) {
	return func(p *Procedures, ctx context.Context, info *session.Info, args []types.Value) (*Table, error) {
		if p.Observers == nil {
			return nil, noObservers()
		}
		joined, err := change(ctx, p.Observers, args)
		if err != nil {
			return nil, err
		}
		list, err := p.Observers.List(ctx)
		if err != nil {
			return nil, nil //nolint:nilerr // the change is made; the rest is advice
		}
		var addrs []string
		for _, o := range list {
			addrs = append(addrs, o.Address)
		}
		if !joined {
			notice(info, "the new observer has not started yet; it joins when you start it with an empty data directory")
		}
		notice(info, "before their next start, give all observers, nodes and routers this list of observers: "+strings.Join(addrs, ","))
		if len(list)%2 == 0 {
			info.Notice(&types.Error{Code: "01000", Severity: "WARNING", Message: fmt.Sprintf(
				"an even number of observers (%d) tolerates no more failures than %d", len(list), len(list)-1)})
		}
		return nil, nil
	}
}

func (p *Procedures) rebuild(ctx context.Context, info *session.Info, args []types.Value) (*Table, error) {
	if p.Observers == nil {
		return nil, noObservers()
	}
	without := strings.FieldsFunc(args[1].AsText(), func(r rune) bool { return r == ',' || r == ' ' })
	o := RebuildOptions{DryRun: args[0].AsBool(), Without: without, AssignUnowned: cluster.ShardID(args[2].AsInt())}
	return nil, p.Observers.Rebuild(ctx, o, func(text string) { notice(info, text) })
}

// observerListFunction is helios.observer_list().
func (p *Procedures) observerListFunction() Function {
	return Function{
		Name: "helios.observer_list", Superuser: true, Columns: columns("address text, node_id text, role text, state text"),
		Rows: func(ctx context.Context, _ []types.Value) (rows []types.Row, err error) {
			if p.Observers == nil {
				return nil, noObservers()
			}
			list, err := p.Observers.List(ctx)
			for _, o := range list {
				role, state := "learner", "down"
				if o.Voter {
					role = "voter"
				}
				if o.Up {
					state = "up"
				}
				rows = append(rows, types.Row{types.Text(o.Address), text(o.NodeID), types.Text(role), types.Text(state)})
			}
			return rows, err
		},
	}
}
