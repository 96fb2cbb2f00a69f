package backup

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"
)

// Pruned is what Prune has removed.
type Pruned struct {
	Snapshots, Objects int
	Bytes              int64
	// Deferred reports that a backup was running, so unused packs remain until the next Prune.
	Deferred bool
	// Former counts the snapshots of other clusters that remain although they are older than the period.
	Former int
}

// Prune removes what is not needed to restore the points from a time on. It keeps the last snapshot
// at or before that time and all later ones, for each cluster by itself, so it never removes a
// cluster's newest. It is safe beside Backup and Follow.
func (r *Repository) Prune(ctx context.Context, keepFrom time.Time) (Pruned, error) {
	return r.prune(ctx, keepFrom, false)
}

// PruneFormer is Prune, but also removes the clusters that another has replaced, if their last
// restorable point is before the time.
func (r *Repository) PruneFormer(ctx context.Context, keepFrom time.Time) (Pruned, error) {
	return r.prune(ctx, keepFrom, true)
}

func (r *Repository) prune(ctx context.Context, keepFrom time.Time, former bool) (Pruned, error) {
	l, err := r.acquire(ctx, pruneLock)
	if err != nil {
		return Pruned{}, err
	}
	defer l.release(ctx)
	p := &pruner{r: r, lock: l}
	var stale []string
	if p.Deferred, stale, err = l.others(ctx, backupLock); err != nil {
		return p.Pruned, err
	}
	for _, name := range stale {
		if err := r.store.Delete(ctx, name); err != nil {
			return p.Pruned, err
		}
	}
	t, err := r.readTimeline(ctx)
	if err != nil || len(t.snapshots)+len(t.damaged) == 0 {
		return p.Pruned, err
	}
	expired, kept, err := p.choose(ctx, t, keepFrom, former)
	if err != nil { // an older snapshot may be the last good one
		return Pruned{Deferred: p.Deferred}, fmt.Errorf("nothing was pruned: %w", err)
	}
	p.Snapshots = len(expired)
	err = p.sweep(ctx, expired, kept)
	return p.Pruned, err
}

type pruner struct {
	r       *Repository
	lock    *lock
	horizon Point // of the first snapshot that the newest cluster keeps
	Pruned
}

// choose divides the snapshots of each cluster.
func (p *pruner) choose(ctx context.Context, t *timeline, keepFrom time.Time, former bool) (expired, kept []*manifest, err error) {
	if err := errors.Join(t.damaged...); err != nil {
		return nil, nil, err
	}
	clusters, err := p.r.lineages(ctx, t.snapshots)
	for n, snapshots := range clusters {
		first := 0
		for i, m := range snapshots {
			if !m.At.Time().After(keepFrom) {
				first = i
			}
		}
		if _, end := t.chain(snapshots[len(snapshots)-1]); n < len(clusters)-1 && !end.Time().After(keepFrom) {
			if former {
				expired = append(expired, snapshots...)
				continue
			}
			p.Former++
		}
		if err := p.r.checkPacks(ctx, snapshots[first]); err != nil {
			return nil, nil, err
		}
		expired, kept, p.horizon = append(expired, snapshots[:first]...), append(kept, snapshots[first:]...), snapshots[first].At
	}
	return expired, kept, err
}

// sweep deletes each object before those that it names, so an interruption leaves no damage.
func (p *pruner) sweep(ctx context.Context, expired, kept []*manifest) error {
	old, packs, archives := map[string]bool{}, map[string]bool{}, map[string]Point{}
	for _, m := range expired {
		old[m.name] = true
	}
	for _, m := range kept {
		for _, pack := range m.Packs {
			packs[pack] = true
		}
		if _, ok := archives[m.Archive]; !ok {
			archives[m.Archive] = m.At
		}
	}
	// An archive without a snapshot may have got its first one just now, but not in the past.
	start := func(archive string) Point {
		if at, ok := archives[archive]; ok {
			return at
		}
		return p.horizon
	}
	reached := map[string]Point{} // by archive: where its first kept segment begins
	unusedPack := func(name string) bool { return !p.Deferred && !packs[path.Base(name)] }
	for _, step := range []struct {
		folder string
		unused func(name string) bool
	}{
		{snapshotFolder, func(name string) bool { return old[name] }},
		{segmentFolder, func(name string) bool {
			s, ok := parseSegment(name)
			if _, needed := reached[s.archive]; ok && !needed && s.to > start(s.archive) {
				reached[s.archive] = s.from
			}
			return ok && s.to <= start(s.archive)
		}},
		{partFolder, func(name string) bool {
			s, ok := parseSegment(name)
			from, needed := reached[s.archive]
			_, live := archives[s.archive] // its next segment may be under way
			return ok && (needed && s.from < from || !needed && !live && s.from < p.horizon && !p.Deferred)
		}},
		{indexFolder, unusedPack},
		{packFolder, unusedPack},
	} {
		if err := p.sweepFolder(ctx, step.folder, step.unused); err != nil {
			return err
		}
	}
	return nil
}

func (p *pruner) sweepFolder(ctx context.Context, folder string, unused func(name string) bool) error {
	objects, err := p.r.list(ctx, folder)
	if err != nil {
		return err
	}
	for _, o := range objects {
		if !unused(o.Name) {
			continue
		}
		if err := errors.Join(p.lock.held(), ctx.Err()); err != nil {
			return err
		}
		if err := p.r.store.Delete(ctx, o.Name); err != nil {
			return fmt.Errorf("cannot delete %s from %s: %w", o.Name, p.r.location, err)
		}
		p.Objects, p.Bytes = p.Objects+1, p.Bytes+o.Size
	}
	return nil
}
