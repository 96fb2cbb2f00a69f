package session

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// catalogShare charges the catalog, which can neither wait nor spill. What exceeds its share is taken from that of running
// statements, which then spill earlier and run with fewer at a time. It is safe for concurrent use.
type catalogShare struct {
	limit int64 // 0 for none
	work  *exec.Workspace

	version atomic.Uint64 // of the catalog that is charged
	bytes   atomic.Int64

	mu struct {
		sync.Mutex
		taken    int64 // from work
		skipped  int64 // versions since the last measurement
		measured time.Time
	}
}

const (
	// catalogFactor is the multiple of its share at which the catalog takes no further objects.
	catalogFactor = 3
	// A measurement visits all objects, so it is repeated after a version for each measureBytes, or after measureAge.
	measureBytes, measureAge = 64 << 10, time.Second
)

// follow charges a catalog that a session has used, unless it is nil or a newer one is charged.
func (c *catalogShare) follow(cat *catalog.Catalog) {
	if c.limit == 0 || cat == nil || c.version.Load() >= cat.Version() || !c.mu.TryLock() {
		return
	}
	defer c.mu.Unlock()
	if c.mu.skipped++; c.mu.skipped*measureBytes < c.bytes.Load() && time.Since(c.mu.measured) < measureAge {
		return
	}
	bytes := cat.MemoryBytes()
	c.mu.skipped, c.mu.measured = 0, time.Now()
	c.bytes.Store(bytes)
	excess := int64(0)
	if c.work != nil {
		excess = min(max(0, bytes-c.limit), c.work.Limit()/4*3)
	}
	if c.work.Reserve(excess-c.mu.taken) == nil { // otherwise statements hold it now, and a later call tries again
		c.mu.taken = excess
		c.version.Store(cat.Version())
	}
}

// admit returns 53200 for a definition that adds an object to a catalog which is too large already. It measures again
// before it refuses, because the transaction may have dropped objects.
func (c *catalogShare) admit(stmt sql.Statement, current func() *catalog.Catalog) error {
	switch stmt.(type) {
	case *sql.CreateTable, *sql.CreateView, *sql.CreateRoutine:
	default:
		return nil
	}
	if most := catalogFactor * c.limit; most > 0 && c.bytes.Load() > most && current().MemoryBytes() > most {
		return types.Errorf("53200", "out of memory").
			WithDetail("The catalog takes about %d MB, and this process has %d MB for it.", c.bytes.Load()>>20, most>>20).
			WithHint("Drop tables, or raise --memory on all routers and nodes.")
	}
	return nil
}
