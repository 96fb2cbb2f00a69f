package tablelock

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/types"
)

// Lock is a lock that a session holds or, if Since is set, awaits.
type Lock struct {
	PID   uint32
	Table types.OID
	Mode  Mode
	Since time.Time `json:",omitzero"`
}

// Holder is the locks of one session's transaction. Only that session changes it; others read it
// with AppendLocks. It reuses its memory, so a statement's lock allocates nothing.
type Holder struct {
	mu      sync.Mutex
	held    map[types.OID]Set
	order   []grant
	awaited Lock
}

type grant struct {
	table types.OID
	mode  Mode
}

// Held returns the modes in which a table is held.
func (h *Holder) Held(table types.OID) Set { return h.held[table] }

// Add publishes a lock.
func (h *Holder) Add(table types.OID, mode Mode) {
	held := h.held[table]
	if held.Has(mode) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.held == nil {
		h.held = map[types.OID]Set{}
	}
	h.held[table], h.order = held|1<<mode, append(h.order, grant{table, mode})
}

// Mark returns the present point, for ReleaseSince.
func (h *Holder) Mark() int { return len(h.order) }

// ReleaseSince releases the locks added after a mark; 0 releases all.
func (h *Holder) ReleaseSince(mark int) {
	if mark >= len(h.order) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, g := range h.order[mark:] {
		if h.held[g.table] &^= 1 << g.mode; h.held[g.table] == 0 {
			delete(h.held, g.table)
		}
	}
	h.order = h.order[:mark]
}

// Await publishes a wait until done is called.
func (h *Holder) Await(table types.OID, mode Mode) (done func()) {
	set := func(l Lock) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.awaited = l
	}
	set(Lock{Table: table, Mode: mode, Since: time.Now()})
	return func() { set(Lock{}) }
}

// AppendLocks appends the locks on a table, or on all if that is 0, as those of a process.
func (h *Holder) AppendLocks(out []Lock, pid uint32, table types.OID) []Lock {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, g := range h.order {
		if table == 0 || g.table == table {
			out = append(out, Lock{PID: pid, Table: g.table, Mode: g.mode})
		}
	}
	if l := h.awaited; l.Table != 0 && (table == 0 || l.Table == table) {
		l.PID = pid
		out = append(out, l)
	}
	return out
}

// Gate is what a process knows of the LOCK TABLE statements on a table.
type Gate struct {
	// Blocked is the modes that may conflict with one, and so must queue on the shard.
	Blocked Set
	closing uint64 // tells one Close from the next
}

// Gates holds the closed gates of a process. It is safe for concurrent use, and Of takes no lock.
type Gates struct {
	closed   atomic.Pointer[map[types.OID]Gate] // replaced, never changed
	mu       sync.Mutex
	closings uint64
}

// tidyEvery is the number of closings between two searches for the gates of dropped tables, which
// no statement comes to open.
const tidyEvery = 256

// Of returns a table's gate.
func (g *Gates) Of(table types.OID) Gate {
	if closed := g.closed.Load(); closed != nil {
		return (*closed)[table]
	}
	return Gate{}
}

// Closed returns the tables whose gates block one of some modes.
func (g *Gates) Closed(modes Set) (tables []types.OID) {
	if closed := g.closed.Load(); closed != nil {
		for table, gate := range *closed {
			if gate.Blocked&modes != 0 {
				tables = append(tables, table)
			}
		}
	}
	return tables
}

// Close blocks the modes that conflict with one.
func (g *Gates) Close(table types.OID, mode Mode, dropped func(types.OID) bool) {
	g.change(func(closed map[types.OID]Gate) {
		if g.closings++; g.closings%tidyEvery == 0 {
			maps.DeleteFunc(closed, func(table types.OID, _ Gate) bool { return dropped(table) })
		}
		closed[table] = Gate{Blocked: closed[table].Blocked | mode.Conflicts(), closing: g.closings}
	})
}

// Open notes that a mode has passed the queue, which frees all modes with no other conflicts. It
// does nothing if the gate has been closed again since it was seen.
func (g *Gates) Open(table types.OID, passed Mode, seen Gate) {
	g.change(func(closed map[types.OID]Gate) {
		gate := closed[table]
		for m := range Count {
			if gate.closing == seen.closing && m.Conflicts()&^passed.Conflicts() == 0 {
				gate.Blocked &^= 1 << m
			}
		}
		if closed[table] = gate; gate.Blocked == 0 {
			delete(closed, table)
		}
	})
}

func (g *Gates) change(edit func(map[types.OID]Gate)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	next := map[types.OID]Gate{}
	if closed := g.closed.Load(); closed != nil {
		maps.Copy(next, *closed)
	}
	edit(next)
	g.closed.Store(&next)
}
