package router

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

var _ exec.NearestSource = (*statement)(nil)

// NearestEach runs a nearest-neighbour search once for each environment, such as for each outer row of a
// LATERAL join. Each search goes to the shards of its cells, and each shard gets all its searches of a pass
// in one round trip.
func (s *statement) NearestEach(ctx context.Context, envs []*exec.Env, g *ir.Gather) (found [][]types.Row, err error) {
	err = s.byNewestMap(ctx, func(s *statement) (err error) {
		found, err = s.nearestEach(ctx, envs, g)
		return err
	})
	return found, err
}

func (s *statement) nearestEach(ctx context.Context, envs []*exec.Env, g *ir.Gather) ([][]types.Row, error) {
	all := make([]*gatherRows, len(envs))
	for i, env := range envs {
		all[i] = &gatherRows{s: s, env: env, g: g, batched: true}
		if err := all[i].prepare(ctx); err != nil {
			return nil, err
		}
	}
	found, targets := make([][]types.Row, len(envs)), make([][]target, len(envs))
	for i, gr := range all {
		targets[i], gr.unexplained = gr.near, i < len(all)-1
	}
	for more := true; more; {
		err := s.searchEach(ctx, all, found, targets)
		more = false
		for i := 0; i < len(all) && err == nil; i++ {
			targets[i], found[i], err = all[i].nextPass(found[i])
			more = more || len(targets[i]) > 0
		}
		if err != nil {
			return nil, err
		}
	}
	return found, nil
}

// searchEach runs one pass of a batch of searches. It sends search i to targets[i], and merges the results
// into found[i].
func (s *statement) searchEach(ctx context.Context, all []*gatherRows, found [][]types.Row, targets [][]target) error {
	w := s.newBatch()
	w.reads = true
	for i, gr := range all {
		if len(all) > 1 { // a shard reports once for each pipeline
			gr.refused = nil
		}
		w.answered, w.refusals = gr.noteReports, gr.refused.count()
		w.recall = max(w.recall, gr.recall) // 0 for a search that finds nothing
		for _, t := range targets[i] {
			w.add(t.shard, gr.request, t.cells, func(a answer) error {
				rows := make([]types.Row, len(a.rows))
				for j, raw := range a.rows {
					var err error
					if rows[j], err = decode(gr.g.Columns, raw); err != nil {
						return err
					}
				}
				gr.noteRows(rows)
				gr.quota.note(t, rows)
				found[i] = gr.merge(gr.g.MergeKeys, found[i], rows, gr.k)
				return nil
			})
			requests := w.shards[t.shard].requests
			requests[len(requests)-1].Quota = gr.quota.count()
		}
	}
	return w.run(ctx, false)
}
