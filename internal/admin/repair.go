package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/cluster/repair"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// The views of repairs, without schema.
const (
	repairs         = "repairs"
	repairConflicts = "repair_conflicts"
	repairFindings  = "repair_findings"
)

const findingColumns = "step text, database_name text, table_name text, object_name text, result text, rows bigint, detail text, inspect text"

func findingRow(f repair.Finding) types.Row {
	rows := types.Null
	if f.Rows > 0 {
		rows = types.Int(f.Rows)
	}
	return types.Row{text(string(f.Step)), text(f.Database), text(f.Table), text(f.Name), text(string(f.Result)), rows, text(f.Detail), text(f.Inspect)}
}

func isRepairView(name string) bool {
	return name == repairs || name == repairConflicts || name == repairFindings
}

// repairRows returns the rows of these views. Only superusers see the conflicts of other databases.
func repairRows(ctx context.Context, name string, store consensus.Store, m *cluster.Map, cat *catalog.Catalog, info *session.Info) (rows []types.Row, err error) {
	if store == nil || m == nil || cat == nil || len(m.Shards) < 2 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	var status repair.Status
	if name == repairFindings {
		status.Conflicts, err = repair.ReadFindings(ctx, store)
	} else {
		status, err = repair.ReadStatus(ctx, store, m)
	}
	if err != nil {
		return nil, types.Errorf("57P03", "could not read the control store: %w", err)
	}
	superuser := false
	if info != nil {
		role, ok := cat.Role(info.User())
		superuser = ok && role.Superuser
	}
	if name != repairs {
		for _, f := range status.Conflicts {
			switch visible := superuser || info != nil && f.Database == cat.In(info.DatabaseOID).Database().Name; {
			case visible && name == repairFindings:
				rows = append(rows, append(findingRow(f), types.FromTime(f.Found)))
			case visible:
				rows = append(rows, types.Row{text(f.Database), text(f.Table), text(f.Name), findingRow(f)[5], text(f.Detail), text(f.Inspect), types.FromTime(f.Found)})
			}
		}
		return rows, nil
	}
	for _, l := range status.Pending {
		state, step, failure := "repairing", string(status.Step), status.Error
		if s, _ := m.Shard(l.Shard); s.Closed() {
			state, step, failure = "restoring", "", ""
		} else if !superuser {
			failure = "" // it may name a table
		}
		rows = append(rows, types.Row{types.Int(int64(l.Shard)), types.Int(int64(l.Term)), types.Text(state), text(step), text(failure)})
	}
	return rows, nil
}

// repairFunctions are those behind helios repair, and helios restore --shard.
func (p *Procedures) repairFunctions() []Function {
	findings := func(name string, run func(*repair.Repairer, context.Context) ([]repair.Finding, error)) Function {
		return Function{Name: name, Superuser: true, Columns: columns(findingColumns), Rows: func(ctx context.Context, _ []types.Value) (rows []types.Row, err error) {
			if p.Repairer == nil {
				return nil, oneShard("a repair")
			}
			found, err := run(p.Repairer(), ctx)
			for _, f := range found {
				rows = append(rows, findingRow(f))
			}
			return rows, err
		}}
	}
	return []Function{
		findings("helios.repair", (*repair.Repairer).Repair),
		findings("helios.repair_plan", (*repair.Repairer).Plan),
		findings("helios.acknowledge_repairs", (*repair.Repairer).Acknowledge),
		{Name: "helios.restore_shard", Superuser: true, Args: columns("request text, rows bytea"), Columns: columns("term bigint"), Rows: p.restoreShard},
		{Name: "helios.restore_scope", Superuser: true, Args: columns("request text"), Columns: columns("scope text"), Rows: p.restoreScope},
	}
}

func (p *Procedures) restoreRequest(text types.Value) (request repair.RestoreRequest, err error) {
	if p.Repairer == nil {
		return request, oneShard("restoring one shard")
	}
	if err := json.Unmarshal([]byte(text.AsText()), &request); err != nil {
		return request, types.Errorf("22023", "invalid restore request: %w", err)
	}
	return request, nil
}

func (p *Procedures) restoreShard(ctx context.Context, args []types.Value) ([]types.Row, error) {
	request, err := p.restoreRequest(args[0])
	if err != nil {
		return nil, err
	}
	term, err := p.Repairer().Restore(ctx, request, args[1].AsBytes())
	return []types.Row{{types.Int(int64(term))}}, err
}

func (p *Procedures) restoreScope(ctx context.Context, args []types.Value) ([]types.Row, error) {
	request, err := p.restoreRequest(args[0])
	if err != nil {
		return nil, err
	}
	scope, err := p.Repairer().Scope(ctx, request)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(scope)
	return []types.Row{{types.Text(string(text))}}, err
}

var repairProcedures = []procedure{
	{"helios.reset_shard", []param{
		{name: "shard", typ: types.Int8OID, low: 1, high: 1<<16 - 1},
		{name: "allow_data_loss", typ: types.BoolOID, optional: true, def: types.Bool(false)},
	}, (*Procedures).resetShard, false},
	{"helios.repair_reference", []param{tableParam, {name: "from_shard", typ: types.Int8OID, low: 1, high: 1<<16 - 1}}, (*Procedures).repairReference, false},
}

func (p *Procedures) repairReference(ctx context.Context, info *session.Info, args []types.Value) (*Table, error) {
	if p.Repairer == nil || p.Mover == nil {
		return nil, oneShard("a repair")
	}
	rel, err := p.Mover.Table(info, args[0].AsText())
	if err != nil {
		return nil, err
	}
	changed, err := p.Repairer().ChooseReference(ctx, rel, shardID(args[1]))
	if err == nil {
		info.Notice(&types.Error{Code: "00000", Severity: "NOTICE", Message: fmt.Sprintf("%d rows of %q were changed on the other shards", changed, rel.Name)})
	}
	return nil, err
}

func (p *Procedures) resetShard(ctx context.Context, _ *session.Info, args []types.Value) (*Table, error) {
	switch {
	case p.Repairer == nil:
		return nil, oneShard("resetting a shard")
	case !args[1].AsBool():
		return nil, types.Errorf("55000", "resetting shard %d gives up all its rows", args[0].AsInt()).
			WithHint("Restore it with helios restore --shard, or allow data loss: --allow-data-loss, or allow_data_loss => true.")
	}
	return nil, p.Repairer().Reset(ctx, cluster.ShardID(args[0].AsInt()))
}
