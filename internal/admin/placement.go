package admin

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/types"
)

// shardRows are the rows of helios.shards: what each owns is counted in the map.
func shardRows(m *cluster.Map) []types.Row {
	if m == nil {
		return nil
	}
	slotCount, cellCount := map[cluster.ShardID]int64{}, map[cluster.ShardID]int64{}
	for _, o := range m.Slots {
		slotCount[o.Shard]++
	}
	for _, set := range m.CellSets {
		for _, c := range set.Cells {
			cellCount[c.Shard]++
		}
	}
	var rows []types.Row
	for _, s := range m.Shards {
		rows = append(rows, types.Row{
			types.Int(int64(s.ID)), types.Text(s.State.String()), types.Int(int64(s.Weight)), text(s.Zone), text(s.Primary),
			types.Int(int64(s.Term)), types.Int(slotCount[s.ID]), types.Int(cellCount[s.ID]), types.Int(int64(len(s.Nodes))),
		})
	}
	return rows
}

// moveTargets maps each unit that a job is moving to its target. The cluster map cannot tell,
// because it changes only at the cutover.
type moveTargets map[reshard.Unit]cluster.ShardID

// movesUnderWay reads the moves that have started and not yet cut over. It returns none while the
// control store does not answer: operators need the views of ownership most of all then.
func movesUnderWay(ctx context.Context, load func(context.Context) ([]reshard.Job, error)) moveTargets {
	if load == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	jobs, _ := load(ctx)
	targets := moveTargets{}
	for _, job := range jobs {
		for _, move := range job.Moves {
			switch move.State {
			case reshard.Copying, reshard.Verifying, reshard.Sealed, reshard.Drained:
				for _, unit := range move.Units {
					targets[unit] = move.To
				}
			}
		}
	}
	return targets
}

// columns returns the state and the target of a unit, given what the map says of it.
func (t moveTargets) columns(unit reshard.Unit, owner cluster.Owner) (state, to types.Value) {
	if target, ok := t[unit]; ok && owner.State == cluster.Owned && owner.Shard != target {
		owner.State, owner.To = cluster.Moving, target
	}
	return types.Text(owner.State.String()), positive(owner.To)
}

// slotRows are the rows of helios.slots.
func slotRows(m *cluster.Map, moves moveTargets) []types.Row {
	if m == nil {
		return nil
	}
	rows := make([]types.Row, len(m.Slots))
	for i, o := range m.Slots {
		state, to := moves.columns(reshard.Unit{N: uint32(i)}, o)
		rows[i] = types.Row{types.Int(int64(i)), positive(o.Shard), types.Int(int64(o.Epoch)), state, to}
	}
	return rows
}

// cellRows are the rows of helios.cells: the units of tables that are not placed by hash,
// of the kind that the table's placement says, unless they are untrained, unused or copies.
// Those of dropped tables are in the map until the keeper of cells forgets them.
// What a router knows of cells is in stats.
func cellRows(m *cluster.Map, cat *catalog.Catalog, stats map[router.Cell]router.CellStats, moves moveTargets) []types.Row {
	if m == nil {
		return nil
	}
	var rows []types.Row
	for _, table := range slices.Sorted(maps.Keys(m.CellSets)) {
		if cat != nil && (cat.SpaceReleased(table) || isHidden(cat, tableOfSpace(cat, table))) {
			continue
		}
		name, kind := tableName(cat, tableOfSpace(cat, table))
		set, database := m.CellSets[table], databaseOf(cat, tableOfSpace(cat, table))
		for _, c := range set.Cells {
			state, to := moves.columns(reshard.Unit{Space: table, N: c.Cell}, c.Owner)
			row := types.Row{
				name, types.Int(int64(c.Cell)), positive(c.Shard), types.Int(int64(c.Epoch)), kind, lsn(set.Generation),
				state, to, types.Null, types.Null, types.Null, types.Null, database,
			}
			known, ok := stats[router.Cell{Space: table, N: c.Cell}]
			switch {
			case known.Unused:
				row[4] = types.Text("unused")
			case known.Untrained:
				row[4] = types.Text("untrained")
			case cluster.IsBorder(c.Cell):
				row[4] = types.Text("copies")
			}
			if known.Counted {
				row[8], row[9] = types.Int(known.Rows), types.Int(known.Bytes)
			}
			if known.Centroid != nil {
				row[10] = types.Float(known.Radius)
			}
			if ok {
				row[11] = types.Int(known.Queries)
			}
			rows = append(rows, row)
		}
	}
	return rows
}

// CentroidsFunction is helios.centroids(). They tell of the rows of tables, as helios.cells does not.
func (v *ClusterViews) CentroidsFunction() Function {
	return Function{
		Name: "helios.centroids", Superuser: true,
		Columns: columns("table_name text, cell bigint, shard integer, centroid vector"),
		Rows: func(ctx context.Context, _ []types.Value) (rows []types.Row, err error) {
			stats, err := v.Cells(ctx)
			if err != nil {
				return nil, err
			}
			m, cat := v.Map(), v.Catalog()
			for _, table := range slices.Sorted(maps.Keys(m.CellSets)) {
				name, _ := tableName(cat, tableOfSpace(cat, table))
				for _, c := range m.CellSets[table].Cells {
					if centre := stats[router.Cell{Space: table, N: c.Cell}].Centroid; centre != nil {
						rows = append(rows, types.Row{name, types.Int(int64(c.Cell)), positive(c.Shard), types.Vector(centre)})
					}
				}
			}
			return rows, nil
		},
	}
}

// tableOfSpace returns the OID of the table that has a space of units, or else the space's number.
func tableOfSpace(cat *catalog.Catalog, space uint32) types.OID {
	if cat != nil {
		if rel, ok := cat.BySpace(space); ok {
			return rel.OID
		}
	}
	return types.OID(space)
}

// databaseOf returns the name of a table's database, or NULL if the catalog lacks the table.
func databaseOf(cat *catalog.Catalog, table types.OID) types.Value {
	if cat != nil {
		if rel, ok := cat.ByOID(table); ok {
			return types.Text(cat.In(rel.Database).Database().Name)
		}
	}
	return types.Null
}

// tableName names a table, its schema too unless that is public, and its kind of unit. A
// table that the catalog at hand does not know yet goes by its number.
func tableName(cat *catalog.Catalog, oid types.OID) (name, kind types.Value) {
	if cat == nil {
		return types.Text(types.ToText(types.T(types.OIDOID), types.Int(int64(oid)))), types.Null
	}
	rel, ok := cat.ByOID(oid)
	if !ok {
		return tableName(nil, oid)
	}
	full := rel.Name
	if rel.Schema != "public" {
		full = rel.Schema + "." + rel.Name
	}
	return types.Text(full), text(string(rel.Placement.StrategyOption()))
}

// jobRows are the rows of helios.reshard_jobs.
func jobRows(jobs []reshard.Job) []types.Row {
	var rows []types.Row
	for i := range jobs {
		j := &jobs[i]
		done, total, copied, bytes := j.Progress()
		pause, retries, failure := types.Null, 0, j.Error
		for _, m := range j.Moves {
			if m.PauseMS > 0 {
				pause = types.Int(m.PauseMS)
			}
			retries += m.Retries
			if failure == "" {
				failure = m.Error
			}
		}
		limit, secondsLeft := int64(j.Limit.MBPerSecond()), types.Null
		if j.Adaptive() {
			limit = 0
		}
		rate, left, known := j.Estimate(time.Now())
		if known {
			secondsLeft = types.Int(int64(math.Ceil(left.Seconds())))
		}
		rows = append(rows, types.Row{
			lsn(j.ID), types.Text(string(j.State)), types.Int(int64(j.Target)), types.Int(int64(j.Streams)),
			types.Int(int64(done)), types.Int(int64(total)), types.Int(copied), types.Int(bytes), moment(j.Started), moment(j.Finished),
			pause, types.Int(int64(retries)), text(failure),
			types.Text(j.Goal.Operation()), types.Bool(j.Paused && !j.State.Ended()), types.Int(limit),
			types.Bool(j.Adaptive()), types.Float(math.Round(rate/1e4) / 100), secondsLeft,
		})
	}
	return rows
}

// moveRows are the rows of helios.reshard_moves.
func moveRows(jobs []reshard.Job) []types.Row {
	var rows []types.Row
	for _, j := range jobs {
		for _, m := range j.Moves {
			rows = append(rows, types.Row{
				lsn(j.ID), types.Int(int64(m.ID)), positive(m.From), positive(m.To), types.Int(int64(len(m.Units))),
				types.Text(string(m.State)), types.Int(m.Rows), types.Int(m.Bytes), types.Int(m.PauseMS), types.Int(int64(m.Retries)), text(m.Error),
				types.Int(m.CopyMS),
			})
		}
	}
	return rows
}

// planRows are the rows of helios.reshard_plan.
func planRows(moves []reshard.Move) []types.Row {
	var rows []types.Row
	for _, m := range moves {
		slots := 0
		for _, u := range m.Units {
			if u.Space == 0 {
				slots++
			}
		}
		rows = append(rows, types.Row{
			types.Int(int64(m.ID)), positive(m.From), positive(m.To), types.Int(int64(slots)), types.Int(int64(len(m.Units) - slots)),
		})
	}
	return rows
}
