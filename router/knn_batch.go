package router

import (
	"context"

	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

var _ exec.NearestSource = (*statement)(nil)

// NearestEach runs a nearest-neighbour search in each of several environments, such as for each
// row beside a LATERAL. A search goes to the shards that its cells need; each shard gets all of
// its searches in one flight.
func (s *statement) NearestEach(ctx context.Context, envs []*exec.Env, g *plan.Gather) (found [][]types.Row, err error) {
	err = s.byNewestMap(ctx, func(s *statement) (err error) {
		found, err = s.nearestEach(ctx, envs, g)
		return err
	})
	return found, err
}

func (s *statement) nearestEach(ctx context.Context, envs []*exec.Env, g *plan.Gather) ([][]types.Row, error) {
	all := make([]*gatherRows, len(envs))
	for i, env := range envs {
		all[i] = &gatherRows{s: s, env: env, g: g, batched: true}
		if err := all[i].prepare(ctx); err != nil {
			return nil, err
		}
	}
	found := make([][]types.Row, len(envs))
	err := s.searchEach(ctx, all, found, func(i int) []target { return all[i].near })
	if err != nil {
		return nil, err
	}
	others := make([][]target, len(envs))
	for i, gr := range all {
		if others[i], err = gr.others(found[i]); err != nil {
			return nil, err
		}
		if i == len(all)-1 && len(others[i]) > 0 { // EXPLAIN shows the route of the last search
			gr.noteSecondPass(others[i], found[i])
		}
		if gr.copies && len(others[i]) > 0 {
			found[i] = nil
		}
	}
	return found, s.searchEach(ctx, all, found, func(i int) []target { return others[i] })
}

// searchEach asks targets for each search, and adds what they find.
func (s *statement) searchEach(ctx context.Context, all []*gatherRows, found [][]types.Row, targets func(i int) []target) error {
	w := s.newWork()
	w.reads = true
	for i, gr := range all {
		if len(all) > 1 { // a shard reports once for each flight
			gr.refused = nil
		}
		w.answered, w.refusals = gr.answered, gr.refused.count()
		w.recall = max(w.recall, gr.recall) // 0 for a search that finds nothing
		for _, t := range targets(i) {
			w.add(t.shard, gr.order, t.cells, func(a answer) error {
				rows := make([]types.Row, len(a.rows))
				for j, raw := range a.rows {
					var err error
					if rows[j], err = decode(gr.g.Columns, raw); err != nil {
						return err
					}
				}
				gr.meet(rows)
				gr.quota.note(t, rows)
				found[i] = gr.quota.merge(gr.g.MergeKeys, found[i], rows, gr.k)
				return nil
			})
			orders := w.shards[t.shard].orders
			orders[len(orders)-1].Quota = gr.quota.count()
		}
	}
	return w.run(ctx, false)
}
