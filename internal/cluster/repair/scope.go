package repair

import (
	"context"
	"slices"
	"strconv"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// RestoreScope is the answer of helios.restore_scope, as JSON. With it, the client of a shard's restore leaves out
// the rows of other shards, and what it has sent before.
type RestoreScope struct {
	// Catalog is the closed shard's, which no statement can change. It is nil if the router has another version.
	Catalog *catalog.Stored `json:"catalog,omitempty"`
	Slots   int             `json:"slots"`
	// Units are those that the shard owns or is receiving, ascending, by space. The slots are in space 0.
	Units map[uint32][]uint32 `json:"units"`
	// Done is the last RestoreRequest.Done of the same term and plan.
	Done int64 `json:"done,omitempty"`
}

// restoreProgress is how far the client has come. Another primary may lack the rows, so it holds for one term.
type restoreProgress struct {
	Term uint32 `json:"term"`
	Plan string `json:"plan"`
	Done int64  `json:"done"`
}

func progressDoc(store consensus.Store, id cluster.ShardID) consensus.Doc[restoreProgress] {
	return consensus.At[restoreProgress](store, "restores/"+strconv.Itoa(int(id)))
}

func recordProgress(ctx context.Context, store consensus.Store, q RestoreRequest) error {
	_, err := progressDoc(store, q.Shard).Update(ctx, func(p *restoreProgress) error {
		*p = restoreProgress{q.Term, q.Plan, q.Done}
		return nil
	})
	return err
}

func forgetProgress(ctx context.Context, store consensus.Store, id cluster.ShardID) error {
	_, rev, err := progressDoc(store, id).Load(ctx)
	if err == nil && rev != 0 {
		_, err = progressDoc(store, id).Remove(ctx, rev)
	}
	return err
}

// Scope describes a shard that the first request of a restore has closed.
func (r *Repairer) Scope(ctx context.Context, q RestoreRequest) (RestoreScope, error) {
	m, _, err := consensus.ClusterMap(r.o.Store).Load(ctx)
	if err != nil {
		return RestoreScope{}, err
	}
	scope := RestoreScope{Slots: m.SlotCount(), Units: unitsOf(m, q.Shard)}
	progress, _, err := progressDoc(r.o.Store, q.Shard).Load(ctx)
	if err != nil {
		return scope, err
	}
	if progress.Term == q.Term && progress.Plan == q.Plan {
		scope.Done = progress.Done
	}
	primary, _, err := r.holder(ctx, q.Shard)
	if err != nil {
		return scope, err
	}
	text, err := r.o.Nodes.Query(ctx, primary, shardproto.SummarizeCatalog)
	cat := r.o.Catalog()
	if summary, _ := shardproto.ParseCatalogSummary(text); err != nil || summary.Version != cat.Version() {
		return scope, err
	}
	rows, err := cat.Rows()
	rows = slices.DeleteFunc(rows, func(row catalog.Change) bool { return row.Key[0] == catalog.StatisticsKey })
	for i, row := range rows {
		rows[i].Value = catalog.Redacted(row.Key, row.Value, func(string) string { return "" })
	}
	scope.Catalog = &catalog.Stored{Version: cat.Version(), Rows: rows}
	return scope, err
}

func unitsOf(m *cluster.Map, id cluster.ShardID) map[uint32][]uint32 {
	units := map[uint32][]uint32{0: {}}
	for slot, o := range m.Slots {
		if o.Shard == id || o.To == id {
			units[0] = append(units[0], uint32(slot))
		}
	}
	for space, set := range m.CellSets {
		units[space] = []uint32{}
		for _, c := range set.Cells {
			if c.Shard == id || c.To == id {
				units[space] = append(units[space], c.Cell)
			}
		}
	}
	return units
}
