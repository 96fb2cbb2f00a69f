package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Listing is what a repository can restore.
type Listing struct {
	Snapshots   []Snapshot
	Intervals   []Interval
	Definitions []Definition // within the intervals
}

// Interval is a span in which every point can be restored. Without an archive, From equals To.
type Interval struct{ From, To Point }

// List returns the repository's snapshots, restorable intervals and schema changes, oldest first.
// It reads no rows; Verify does.
func (r *Repository) List(ctx context.Context) (l Listing, err error) {
	t, err := r.readTimeline(ctx)
	if err == nil {
		err = errors.Join(t.damaged...)
	}
	if err != nil {
		return l, err
	}
	l.Intervals = t.intervals()
	listed := map[string]Point{} // by archive: its definitions up to here are listed
	for _, m := range t.snapshots {
		l.Snapshots = append(l.Snapshots, m.Snapshot)
		chain, _ := t.chain(m)
		for _, s := range chain {
			after := max(listed[m.Archive], m.At)
			if listed[m.Archive] = max(after, s.to); s.kind != schemaSegment || s.to <= after {
				continue
			}
			header, _, err := r.readSegment(ctx, s)
			if err != nil {
				return l, err
			}
			l.Definitions = append(l.Definitions, slices.DeleteFunc(header.Definitions, func(d Definition) bool { return d.At <= after })...)
		}
	}
	return l, nil
}

// timeline is the snapshots and segments of a repository.
type timeline struct {
	snapshots []*manifest          // oldest first
	segments  map[string][]segment // by archive, in order of from
	damaged   []error              // one for each manifest that cannot be read
}

func (r *Repository) readTimeline(ctx context.Context) (*timeline, error) {
	t := &timeline{segments: map[string][]segment{}}
	objects, err := r.list(ctx, snapshotFolder)
	if err != nil {
		return nil, err
	}
	for _, o := range objects {
		if m, err := r.readManifest(ctx, o.Name); errors.Is(err, ErrDamaged) {
			t.damaged = append(t.damaged, err)
		} else if err != nil {
			return nil, err
		} else {
			t.snapshots = append(t.snapshots, m)
		}
	}
	if objects, err = r.list(ctx, segmentFolder); err != nil {
		return nil, err
	}
	for _, o := range objects {
		if s, ok := parseSegment(o.Name); ok {
			t.segments[s.archive] = append(t.segments[s.archive], s)
		}
	}
	return t, nil
}

// chain returns the segments that continue a snapshot without a gap, and the point that they reach.
// Segments overlap if two processes archived at once.
func (t *timeline) chain(m *manifest) (chain []segment, end Point) {
	end = m.At
	for _, s := range t.segments[m.Archive] {
		if s.from <= end && s.to > end {
			chain, end = append(chain, s), s.to
		}
	}
	return chain, end
}

// gap returns an error if the archive goes on after a snapshot's chain has ended.
func (t *timeline) gap(m *manifest) error {
	_, end := t.chain(m)
	for _, s := range t.segments[m.Archive] {
		if s.from > end {
			return fmt.Errorf("%w: the segment %s/%s-*-%016x.* is missing, with the commits from %s to %s",
				ErrDamaged, segmentFolder, s.archive, uint64(s.from), end, s.from)
		}
	}
	return nil
}

func (t *timeline) intervals() (all []Interval) {
	for _, m := range t.snapshots {
		_, end := t.chain(m)
		if last := len(all) - 1; last >= 0 && m.At <= all[last].To {
			all[last].To = max(all[last].To, end)
		} else {
			all = append(all, Interval{m.At, end})
		}
	}
	return all
}

// plan chooses the snapshot and the segments for a point; 0 is the latest. It never falls back to
// an earlier point because of damage.
func (t *timeline) plan(until Point) (m *manifest, chain []segment, at Point, err error) {
	if len(t.snapshots) == 0 || until == 0 && len(t.damaged) > 0 {
		return nil, nil, 0, t.errOutside(until)
	}
	if until == 0 {
		m = t.snapshots[len(t.snapshots)-1]
		chain, at = t.chain(m)
		return m, chain, at, t.gap(m)
	}
	for _, m := range slices.Backward(t.snapshots) {
		chain, end := t.chain(m)
		if until == PointAt(end.Time()) { // the time that List shows for the end
			return m, chain, end, nil
		}
		if m.At <= until && until <= end {
			return m, slices.DeleteFunc(chain, func(s segment) bool { return s.from >= until }), until, nil
		}
	}
	return nil, nil, 0, t.errOutside(until)
}

func (t *timeline) errOutside(until Point) error {
	if len(t.damaged) > 0 {
		return errors.Join(t.damaged...)
	}
	if len(t.snapshots) == 0 {
		return fmt.Errorf("%w: the repository has no complete snapshot", ErrNotRestorable)
	}
	for _, m := range slices.Backward(t.snapshots) {
		segments := t.segments[m.Archive]
		if err := t.gap(m); err != nil && m.At <= until && until <= segments[len(segments)-1].to {
			return err
		}
	}
	all := t.intervals()
	next := slices.IndexFunc(all, func(i Interval) bool { return i.From > until })
	if next < 0 {
		next = len(all)
	}
	var nearest []string
	for _, i := range all[max(0, next-1):min(len(all), next+1)] {
		if i.From == i.To {
			nearest = append(nearest, "the snapshot at "+i.From.String())
		} else {
			nearest = append(nearest, fmt.Sprintf("the archive from %s to %s", i.From, i.To))
		}
	}
	return fmt.Errorf("%s is %w: the repository has %s", until, ErrNotRestorable, strings.Join(nearest, " and "))
}
