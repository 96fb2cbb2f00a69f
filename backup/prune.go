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
}

// Prune removes what is not needed to restore the points from a time on. It keeps the last snapshot
// at or before that time and all later ones, so it never removes the newest. It is safe beside
// Backup and Follow.
func (r *Repository) Prune(ctx context.Context, keepFrom time.Time) (Pruned, error) {
	l, err := r.acquire(ctx, pruneLock)
	if err != nil {
		return Pruned{}, err
	}
	defer l.release(ctx)
	p := &pruner{r: r, lock: l}
	var expired []string
	if p.Deferred, expired, err = l.others(ctx, backupLock); err != nil {
		return p.Pruned, err
	}
	for _, name := range expired {
		if err := r.store.Delete(ctx, name); err != nil {
			return p.Pruned, err
		}
	}
	t, err := r.readTimeline(ctx)
	if err != nil || len(t.snapshots)+len(t.damaged) == 0 {
		return p.Pruned, err
	}
	first := 0
	for i, m := range t.snapshots {
		if !m.At.Time().After(keepFrom) {
			first = i
		}
	}
	if err = errors.Join(t.damaged...); err == nil {
		err = r.checkPacks(ctx, t.snapshots[first])
	}
	if err != nil { // an older snapshot may be the last good one
		return p.Pruned, fmt.Errorf("nothing was pruned: %w", err)
	}
	p.Snapshots = first
	err = p.sweep(ctx, t.snapshots[:first], t.snapshots[first:])
	return p.Pruned, err
}

type pruner struct {
	r    *Repository
	lock *lock
	Pruned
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
		return kept[0].At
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
			return ok && (needed && s.from < from || !needed && !live && s.from < kept[0].At && !p.Deferred)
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
