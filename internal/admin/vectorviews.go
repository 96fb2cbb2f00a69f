package admin

import (
	"math"

	"github.com/heliosdb/helios/types"
)

// vectorRows are the rows of helios.vector_indexes: the indexes that this node has in memory.
// Drift is how much the number of rows has changed since efforts were measured, as a share.
func (v *NodeViews) vectorRows() []types.Row {
	if v.DB == nil {
		return nil
	}
	var out []types.Row
	for _, x := range v.DB.VectorIndexes() {
		state, drift, recall := "building", types.Null, types.Null
		if x.Ready {
			state = "ready"
		}
		if x.Measured > 0 {
			drift = types.Float(math.Abs(float64(x.Rows)-float64(x.Measured)) / float64(x.Measured))
		}
		if x.Recall > 0 {
			recall = types.Float(math.Round(1000*x.Recall) / 1000)
		}
		out = append(out, types.Row{
			types.Text(v.ID), types.Int(int64(v.Shard)), types.Text(x.Table), types.Text(x.Index), types.Text(state),
			types.Int(int64(x.Rows)), types.Int(int64(x.Lists)), types.Int(x.Bytes), positive(x.Measured), drift,
			types.Int(x.DiskBytes), moment(x.MeasuredAt), recall, types.Text(x.Database), types.Int(x.Backlog),
		})
	}
	return out
}

// vectorOrderRows are the rows of helios.vector_orders: the vector indexes, and the columns without one, whose codes
// this node keeps in the order of some filters.
func vectorOrderRows(v *NodeViews) (out []types.Row) {
	if v.DB == nil {
		return nil
	}
	for _, x := range v.DB.VectorOrders() {
		index := types.Null
		if x.Index != "" {
			index = types.Text(x.Index)
		}
		out = append(out, types.Row{
			types.Text(v.ID), types.Int(int64(v.Shard)), types.Text(x.Table), index, types.Text(x.OrderedBy), types.Int(x.Bytes),
			types.Text(x.Database),
		})
	}
	return out
}

// buildRows are the rows of pg_stat_progress_create_index. The work is the shard's own: it has
// no process of a client.
func (v *NodeViews) buildRows() []types.Row {
	if v.DB == nil {
		return nil
	}
	var out []types.Row
	database := v.DB.Catalog().Database()
	for _, b := range v.DB.Buildings() {
		out = append(out, types.Row{
			types.Int(0), types.Int(int64(database.OID)), types.Text(database.Name), types.Int(int64(b.Table)), types.Int(int64(b.Index)),
			types.Text("CREATE INDEX"), types.Text(*b.Phase.Load()), types.Int(b.Lockers.Load()), types.Int(0), types.Int(0), types.Int(0),
			types.Int(0), types.Int(b.Total.Load()), types.Int(b.Done.Load()), types.Int(0), types.Int(0),
		})
	}
	return out
}
