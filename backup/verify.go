package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
)

// Verify reads every object that a restore could need, and checks its checksum. If objects are
// missing or corrupt, it returns an ErrDamaged for each, joined.
func (r *Repository) Verify(ctx context.Context, report Reporter) error {
	t, err := r.readTimeline(ctx)
	if err != nil {
		return err
	}
	if len(t.snapshots)+len(t.damaged) == 0 {
		return t.errOutside(0)
	}
	checks := r.checksOf(t)
	progress := &reporter{to: report}
	progress.begin("verifying", int64(len(checks)))
	var found struct {
		sync.Mutex
		damage map[string]error // by text, because snapshots share objects
	}
	found.damage = map[string]error{}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(workers)
	for _, check := range checks {
		g.Go(func() error {
			defer progress.advance(1, 0)
			if err := ctx.Err(); err != nil {
				return err
			}
			err := check(ctx)
			if !errors.Is(err, ErrDamaged) {
				return err
			}
			found.Lock()
			defer found.Unlock()
			found.damage[err.Error()] = err
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	for _, text := range slices.Sorted(maps.Keys(found.damage)) {
		t.damaged = append(t.damaged, found.damage[text])
	}
	return errors.Join(t.damaged...)
}

func (r *Repository) checksOf(t *timeline) (checks []func(context.Context) error) {
	packs, archives := map[string]bool{}, map[string]bool{}
	for _, m := range t.snapshots {
		checks = append(checks,
			func(ctx context.Context) error { return r.verifyContents(ctx, m) },
			func(context.Context) error { return t.gap(m) })
		for _, pack := range m.Packs {
			if !packs[pack] {
				checks = append(checks, func(ctx context.Context) error { return r.verifyPack(ctx, pack) })
			}
			packs[pack] = true
		}
		for _, s := range t.segments[m.Archive] {
			if !archives[m.Archive] && s.to > m.At {
				checks = append(checks, func(ctx context.Context) error { return r.eachEvent(ctx, s, func(event) error { return nil }) })
			}
		}
		archives[m.Archive] = true
	}
	return checks
}

// verifyContents checks that a snapshot's packs list all its chunks.
func (r *Repository) verifyContents(ctx context.Context, m *manifest) error {
	index, c, err := r.readContents(ctx, m)
	if err != nil {
		return err
	}
	defer index.close()
	listed := func(ref chunkRef) error {
		_, found, err := index.find(ref.id)
		if !found && err == nil {
			return errMissing(fmt.Sprintf("chunk %s of %s", ref.id, m.name))
		}
		return err
	}
	for _, e := range append(slices.Collect(maps.Values(c.Tables)), c.Catalog) {
		if err := r.eachChunk(ctx, index, e, listed); err != nil {
			return err
		}
	}
	return nil
}

func (r *Repository) verifyPack(ctx context.Context, pack string) error {
	x, err := r.readPackIndex(ctx, pack)
	if err != nil {
		return err
	}
	data, err := r.store.Get(ctx, packName(pack))
	if err != nil {
		return r.readError(packName(pack), err)
	}
	if int64(len(data)) < x.size {
		return fmt.Errorf("%w: %s is truncated", ErrDamaged, packName(pack))
	}
	for i, at := range x.extents {
		if _, err := r.openChunk(x.ids[i], at, data[at.offset:at.offset+at.length]); err != nil {
			return err
		}
	}
	return nil
}
