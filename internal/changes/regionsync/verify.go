package regionsync

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/internal/changes/tablediff"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

func digests(ctx context.Context, s *session.Local) (map[string]tablediff.Checksum, error) {
	all := map[string]tablediff.Checksum{}
	return all, eachTable(ctx, s, func(t *rowsync.Table) error {
		if t.Rel.Materialized() {
			return nil // each region fills its own
		}
		d := tablediff.Checksum{Sum: rowHash(shapeOf(t).Columns, nil)}
		err := s.Each(ctx, t.Select(), nil, func(row []*string) error {
			d.Add(rowHash(nil, row))
			return nil
		})
		all[shownName(t)] = d
		return err
	})
}

// Verify returns the rows of helios.verify_regions: each table of each region against the trunk's. A
// difference counts only if it stays the same over a Sync.
func (a *Agent) Verify(ctx context.Context) (rows []types.Row, err error) {
	trunk, first, err := a.syncedDigests(ctx)
	if err != nil {
		return nil, err
	}
	second := sync.OnceValue(func() (again map[string]map[string]tablediff.Checksum) {
		_, again, err = a.syncedDigests(ctx)
		return again
	})
	for _, region := range slices.Sorted(maps.Keys(first)) {
		tables := maps.Clone(first[trunk])
		maps.Copy(tables, first[region])
		for _, table := range slices.Sorted(maps.Keys(tables)) {
			result := "changing"
			switch ours, theirs := first[trunk][table], first[region][table]; {
			case ours == theirs, second()[trunk][table] == second()[region][table]:
				result = "equal"
			case second()[trunk][table] == ours && second()[region][table] == theirs:
				result = "different"
			}
			rows = append(rows, types.Row{types.Text(region), types.Text(table), types.Int(first[region][table].Rows), types.Text(result)})
		}
	}
	return rows, err
}

func (a *Agent) syncedDigests(ctx context.Context) (trunk string, byRegion map[string]map[string]tablediff.Checksum, err error) {
	if err := a.Sync(ctx); err != nil {
		return "", nil, err
	}
	self, err := a.joined(ctx)
	if err != nil {
		return "", nil, err
	}
	byRegion = map[string]map[string]tablediff.Checksum{}
	for _, m := range self.Group.active() {
		r, err := a.ask(ctx, self, m, request{Op: opDigest})
		if err != nil {
			return "", nil, err
		}
		byRegion[m.Name] = r.Digests
	}
	return self.Group.member(self.Group.term().Trunk).Name, byRegion, nil
}
