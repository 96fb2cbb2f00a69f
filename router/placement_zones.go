package router

import (
	"context"
	"encoding/hex"
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// residency is one statement's state for tables with zones: whether it has warned of a row outside its zone,
// and the keys behind the digests that it has written to global indexes.
type residency struct {
	mu     syncutil.Mutex
	warned bool
	keys   []digestedKey // a ring buffer of the latest
	next   int
}

// digestedKey maps a digest in a global index back to its row, so that an error can show the key's values.
type digestedKey struct {
	digest []byte
	rel    *catalog.Relation
	index  *exec.Index
	row    types.Row
}

// digestsKept bounds residency.keys. It exceeds the keys that one round trip writes.
var digestsKept = threshold.Of("router.digestsKept", 1<<14, 64, 256)

// checkZone checks that a row's unit is on a shard in the row's zone. If not, it fails or warns once for
// each statement: see Options.StrictZones.
func checkZone(s *statement, rel *catalog.Relation, at placed) error {
	if rel.Placement.Strategy != catalog.Geo {
		return nil
	}
	zone := rel.Placement.Zones[placement.ZoneOf(at.unit.N)].Name
	if shard, _ := s.m.Shard(at.shards[0]); shard.Zone == zone || keepsZones(s.t.Catalog(), rel) {
		return nil
	}
	hint := "Add a shard with --zone " + zone + ", and run helios reshard."
	if slices.ContainsFunc(s.m.Shards, func(x cluster.Shard) bool { return x.Zone == zone }) {
		hint = "Run helios reshard, which moves the zone's rows to its shards."
	}
	zoned := slices.ContainsFunc(s.m.Shards, func(x cluster.Shard) bool { return x.Zone != "" })
	if s.r.o.StrictZones || zoned && !s.r.o.LooseZones {
		return types.Errorf("23514", "a row of table %q belongs to zone %q, and would be stored outside it", rel.Name, zone).WithHint("%s", hint)
	}
	s.zones.mu.Lock()
	defer s.zones.mu.Unlock()
	if info := s.t.o.Info; info != nil && !s.zones.warned {
		warning := types.Errorf("01000", "rows of table %q that belong to zone %q are stored outside it", rel.Name, zone).
			WithHint("%s strict_zones in the cluster file refuses such rows.", hint)
		warning.Severity, s.zones.warned = "WARNING", true
		info.Notice(warning)
	}
	return nil
}

// keepsZones reports whether a table is the shadow of one with the same zones. Its rows were already checked
// when they were written to that table.
func keepsZones(cat *catalog.Catalog, rel *catalog.Relation) bool {
	if rel.Transition == nil {
		return false
	}
	source, ok := cat.ByOID(rel.Transition.Source)
	return ok && reflect.DeepEqual(source.Placement.Zones, rel.Placement.Zones)
}

func (z *residency) remember(key digestedKey) {
	z.mu.Lock()
	defer z.mu.Unlock()
	if len(z.keys) < digestsKept {
		z.keys = append(z.keys, key)
		return
	}
	z.keys[z.next], z.next = key, (z.next+1)%digestsKept
}

// reveal rewrites a shard's duplicate key error (23505) on a global index that stores digests of keys. It
// replaces the digest with the key values of the row that this statement has written. It returns other errors,
// and those with a digest that it does not remember, unchanged.
func (z *residency) reveal(err error) error {
	e, ok := errors.AsType[*types.Error](err)
	if !ok || e.Code != "23505" {
		return err
	}
	z.mu.Lock()
	defer z.mu.Unlock()
	for _, key := range z.keys {
		if digest := `(\x` + hex.EncodeToString(key.digest) + ")"; strings.Contains(e.Detail, digest) {
			_, values, _ := strings.Cut(exec.KeyText(key.rel, key.index, key.row), ")=")
			shown := *e
			shown.Detail = strings.Replace(e.Detail, digest, values, 1)
			return &shown
		}
	}
	return err
}

// zoneUpkeep returns the background work that a table with zones needs, or nil. A table from an earlier release
// may have column values outside their zones: in its statistics, or in its global indexes. The work drops the
// values from the statistics, or starts an online placement change that rebuilds the global indexes with
// digests of the keys.
func zoneUpkeep(p *Placements, rel *catalog.Relation) func(context.Context) error {
	cat := p.r.Catalog()
	if rel.Hidden || !cat.Zoned(rel) {
		return nil
	}
	if s := cat.Statistics(rel.OID); s != nil && s.HasValues() {
		return func(ctx context.Context) error {
			return p.r.updateStatistics(ctx, rel.OID, func(s *catalog.Statistics) bool { s.DropValues(); return true })
		}
	}
	plain := func(x *catalog.Index) bool { keys, ok := cat.ByOID(x.Global); return ok && keys.DigestKey == nil }
	filling := func(x *catalog.Index) bool { return x.Filling || x.GlobalFilling }
	convertible := rel.Placement.Shadow == 0 && !rel.Partitioned() && !rel.Materialized() && cat.BaseOf(rel) == 0 && !slices.ContainsFunc(rel.AllIndexes(), filling)
	if !convertible || !slices.ContainsFunc(rel.AllIndexes(), plain) {
		return nil
	}
	return func(ctx context.Context) error {
		_, err := p.apply(ctx, ddl.Step{Kind: ddl.BeginRehash, Table: rel.OID, State: catalog.Transition{Automatic: true}}, rehashLockWait)
		return err
	}
}
