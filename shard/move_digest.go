package shard

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Settled returns a timestamp at or below which nothing more can commit in the given units: the visible
// timestamp, or one just below the oldest prepared transaction that holds rows there.
func (s *Shard) Settled(units []placement.Unit) (hlc.Timestamp, error) {
	at := s.Visible() // what is prepared later is above it
	err := s.store().Prepared(func(p storage.Prepared) error {
		if p.Time <= at && s.holdsUnits(p, units) {
			at = p.Time - 1
		}
		return nil
	})
	return at, err
}

// Digest returns a checksum of the units' rows at a timestamp at or below which nothing more can commit. If
// since is not 0, it covers only what was committed after since. It returns 72000 if versions of that time
// may have been collected, or if the table of a unit did not exist yet.
func (s *Shard) Digest(ctx context.Context, units []placement.Unit, since, at hlc.Timestamp) (storage.Digest, error) {
	return digestUnits(ctx, s, units, since, at, throttle.New(0))
}

// digestUnits is Digest with a rate limit, which applies when all rows are read.
func digestUnits(ctx context.Context, s *Shard, units []placement.Unit, since, at hlc.Timestamp, limit *throttle.Limiter) (storage.Digest, error) {
	if _, leading := s.Leading(); leading {
		s.clock.Observe(at)
	}
	if since != 0 {
		d, err := digestChanges(s.store(), s.spaces.of(s.Catalog()), units, since, at)
		return d, sqlError(err)
	}
	// Whatever is prepared later commits above at. An undecided transaction may be staged, and have no keys yet.
	visible := s.Visible()
	settled, err := s.Settled(units)
	if err != nil {
		return storage.Digest{}, sqlError(err)
	}
	var ranges [][2][]byte
	if undecided := settled < min(at, visible); undecided {
		ranges = s.Ranges(units)
	} else if occupied, err := occupiedRanges(s.store(), s.spaces.of(s.Catalog()), units); err == nil {
		ranges = slices.Concat(slices.Collect(maps.Values(occupied))...)
		slices.SortFunc(ranges, func(a, b [2][]byte) int { return bytes.Compare(a[0], b[0]) })
	} else {
		return storage.Digest{}, sqlError(err)
	}
	sum, err := s.store().DigestRanges(ranges, at, func(bytes int) error { return cmp.Or(ctx.Err(), limit.Pay(ctx, bytes)) })
	if err != nil {
		return sum, sqlError(err)
	}
	if sum.Intents > 0 {
		return sum, types.Errorf("55000", "%d rows of the units are not decided yet", sum.Intents)
	}
	return sum, nil
}

// digestChanges returns the digest of what was committed in the units after since, up to at.
func digestChanges(store *storage.Store, tables spaceTables, units []placement.Unit, since, at hlc.Timestamp) (sum storage.Digest, err error) {
	if err := checkTablesExisted(store, units, since); err != nil {
		return sum, err
	}
	for _, g := range tables.grids(units) {
		d, err := g.Changes(store, since, at)
		if err != nil {
			return sum, err
		}
		sum = sum.Add(d)
	}
	return sum, nil
}

// checkTablesExisted returns 72000, which makes a move compare all rows again, if the table of a unit was
// created after since. The map has a table's units before its creation commits, and the rows that a branch's
// table then inherits are too old to count as changes. It reads the store, which the cached catalog may trail.
func checkTablesExisted(store *storage.Store, units []placement.Unit, since hlc.Timestamp) error {
	for i, u := range units {
		if u.Space == 0 || i > 0 && u.Space == units[i-1].Space {
			continue
		}
		key := catalog.RelationKey(types.OID(u.Space))
		newest, exists, err := store.NewestTimes(append([]byte{tablecodec.CatalogTag}, key...))
		missing := false
		if err == nil && exists && newest.Time > since {
			missing, err = rowsChanged(store, [][]byte{key}, uint64(since), since)
		}
		if err != nil {
			return err
		}
		if missing {
			return types.Errorf("72000", "the table of %s was created after its rows were compared", u)
		}
	}
	return nil
}

// digestFunctions returns the SQL functions with which a move compares its source and target. Each digest
// comes with the term of the primary that computed it, because digests from different terms cannot be added
// up.
func (e *Engine) digestFunctions() []*builtin.Func {
	text, big := types.TextOID, types.Int8OID
	digest := func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
		units, err := ParseUnits(a[0].AsText())
		if err != nil {
			return types.Null, err
		}
		term, _ := e.Leading()
		d, err := digestUnits(ctx, e.Shard, units, hlc.Timestamp(a[1].AsInt()), hlc.Timestamp(a[2].AsInt()), rateArgument(e.opts.Scheduler, a, 3))
		if now, leading := e.Leading(); err == nil && (!leading || now != term) {
			err = commit.NotPrimary()
		}
		return types.Text(fmt.Sprintf("%s %d", d, term)), err
	}
	return []*builtin.Func{
		primaryQuery("settled", big, []types.OID{text}, func(_ context.Context, _ *conn, a []types.Value) (types.Value, error) {
			units, err := ParseUnits(a[0].AsText())
			if err != nil {
				return types.Null, err
			}
			at, err := e.Settled(units)
			return types.Int(int64(at)), err
		}),
		function("digest", text, []types.OID{text, big, big}, digest),
		function("digest", text, []types.OID{text, big, big, big}, digest),
	}
}

// rateArgument returns the limiter for the optional argument i, in bytes per second.
func rateArgument(scheduler *throttle.Scheduler, a []types.Value, i int) *throttle.Limiter {
	limit := &throttle.Limiter{Worker: reshardWorker(scheduler)}
	if i < len(a) {
		limit.SetRate(a[i].AsInt())
	}
	return limit
}

func reshardWorker(s *throttle.Scheduler) *throttle.Worker {
	return s.Worker("resharding", throttle.Job)
}
