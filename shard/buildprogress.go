package shard

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Phases of pg_stat_progress_create_index, as PostgreSQL names them.
const (
	phaseScanning   = "building index: scanning table"
	phaseLoading    = "building index: loading tuples in tree"
	phaseValidating = "index validation: scanning index"
)

// indexBuilds holds the progress of the B-tree and inverted indexes that are being built. Its zero
// value is ready.
type indexBuilds struct {
	mu struct {
		syncutil.Mutex
		running map[types.OID]*indexBuild
	}
}

type indexBuild struct {
	Building
	idleSince time.Time // between the parts of a concurrent build; zero while it works
}

// buildAbandoned is the pause after which a concurrent build counts as given up by its router.
const buildAbandoned = 5 * time.Second

// begin returns the progress of an index's build, which it starts or continues.
func (b *indexBuilds) begin(table *catalog.Relation, index types.OID) *Building {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pruneLocked()
	build := b.mu.running[index]
	if build == nil {
		build = &indexBuild{Building: Building{Table: table.OID, Index: index}}
		enterPhase(&build.Building, phaseScanning, 0)
		if b.mu.running == nil {
			b.mu.running = map[types.OID]*indexBuild{}
		}
		b.mu.running[index] = build
	}
	build.idleSince = time.Time{}
	return &build.Building
}

// end ends what begin has begun. With more, another part will continue the build.
func (b *indexBuilds) end(index types.OID, more bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if build := b.mu.running[index]; build != nil && more {
		build.idleSince = time.Now()
	} else {
		delete(b.mu.running, index)
	}
}

func (b *indexBuilds) pruneLocked() {
	maps.DeleteFunc(b.mu.running, func(_ types.OID, build *indexBuild) bool {
		return !build.idleSince.IsZero() && time.Since(build.idleSince) > buildAbandoned
	})
}

// appendTo adds the running builds to a list, and orders it by index OID.
func (b *indexBuilds) appendTo(list []*Building) []*Building {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pruneLocked()
	for _, build := range b.mu.running {
		list = append(list, &build.Building)
	}
	slices.SortFunc(list, func(x, y *Building) int { return cmp.Compare(x.Index, y.Index) })
	return list
}

// enterPhase starts the count of a phase that has total rows or entries; 0 if that is unknown.
func enterPhase(b *Building, phase string, total int64) {
	b.Done.Store(0)
	b.Total.Store(total)
	b.Phase.Store(&phase)
}
