package admin

import (
	"context"
	"encoding/json"
	"math"
	"slices"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/cluster/autoplace"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// autoPlacementProcedure is helios.set_auto_placement. An argument that is left out keeps its value.
func autoPlacementProcedure() procedure {
	number := func(name string, low int64) param {
		return param{name: name, typ: types.Int8OID, optional: true, def: types.Null, low: low, high: math.MaxInt64}
	}
	return procedure{
		name: "helios.set_auto_placement",
		params: []param{
			{name: "mode", typ: types.TextOID, optional: true, def: types.Null},
			number("table_bytes", 1), number("group_bytes", 1), number("busy_accesses_per_minute", 1), number("rows_per_second", 0),
		},
		run: func(p *Procedures, ctx context.Context, _ *session.Info, args []types.Value) (*Table, error) {
			if !args[0].IsNull() && !slices.Contains([]autoplace.Mode{autoplace.On, autoplace.Propose, autoplace.Pause}, autoplace.Mode(args[0].AsText())) {
				return nil, types.Errorf("22023", "invalid mode of automatic placement: %q", args[0].AsText()).WithHint("Give 'on', 'propose' or 'pause'.")
			}
			doc, err := p.autoPolicy()
			if err != nil {
				return nil, err
			}
			_, err = doc.Update(ctx, func(policy *autoplace.Policy) error {
				if !args[0].IsNull() {
					policy.Mode = autoplace.Mode(args[0].AsText())
				}
				for i, field := range []*int64{&policy.TableBytes, &policy.GroupBytes, &policy.BusyAccesses, &policy.RowsPerSecond} {
					if !args[i+1].IsNull() {
						*field = args[i+1].AsInt()
					}
				}
				return nil
			})
			return nil, err
		},
	}
}

func (p *Procedures) autoPolicy() (doc consensus.Doc[autoplace.Policy], err error) {
	if p.AutoPlacement == nil {
		return doc, oneShard("automatic placement")
	}
	return autoplace.PolicyIn(p.AutoPlacement), nil
}

// autoPlacementFunction is helios.auto_placement(): the policy in force.
func (p *Procedures) autoPlacementFunction() Function {
	return Function{
		Name:    "helios.auto_placement",
		Columns: columns("mode text, table_bytes bigint, group_bytes bigint, busy_accesses_per_minute bigint, rows_per_second bigint"),
		Rows: func(ctx context.Context, _ []types.Value) ([]types.Row, error) {
			doc, err := p.autoPolicy()
			if err != nil {
				return nil, err
			}
			policy, _, err := doc.Load(ctx)
			policy = policy.WithDefaults()
			return []types.Row{{
				types.Text(string(policy.Mode)), types.Int(policy.TableBytes), types.Int(policy.GroupBytes), types.Int(policy.BusyAccesses), types.Int(policy.RowsPerSecond),
			}}, err
		},
	}
}

// decisionRows returns the rows of helios.placement_decisions. store is nil on a standalone server.
func decisionRows(ctx context.Context, store consensus.Store) (rows []types.Row, err error) {
	if store == nil {
		return nil, nil
	}
	log, _, err := autoplace.LogIn(store).Load(ctx)
	if err != nil {
		return nil, types.Errorf("58000", "the placement decisions could not be read from the control store: %w", err)
	}
	for _, d := range log.Decisions {
		candidates := types.Null
		if len(d.Candidates) > 0 {
			encoded, _ := json.Marshal(d.Candidates) // they were read from JSON
			if candidates, err = types.ParseText(types.T(types.JSONBOID), string(encoded), nil); err != nil {
				return nil, err
			}
		}
		rows = append(rows, types.Row{
			moment(d.At), types.Text(d.Database), types.Text(d.Name), types.Text(d.Options), types.Text(d.Reason),
			types.Text(string(d.State)), moment(d.Since), types.Int(int64(d.Aborts)), text(d.Error), candidates,
		})
	}
	return rows, nil
}
