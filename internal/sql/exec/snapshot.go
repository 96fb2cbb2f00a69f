package exec

import "github.com/heliosdb/helios/internal/sql/catalog"

// Snapshot is the snapshot of a statement that calls STABLE or IMMUTABLE routines, whose queries read with it too.
// The engine stores it at the start of each run of the statement.
type Snapshot struct {
	// Command is a router's number for the statement, or 0. The queries do not see what is written from it on.
	Command uint32

	taken   Taken
	holders int
}

// Taken is an engine's form of a Snapshot.
type Taken interface {
	// Release lets the row versions of the snapshot be collected.
	Release()
}

// Taken returns what the engine has stored, or nil. s may be nil.
func (s *Snapshot) Taken() Taken {
	if s == nil {
		return nil
	}
	return s.taken
}

// Store replaces the snapshot, and releases the former one. With nil it ends the snapshot. s may be nil.
func (s *Snapshot) Store(t Taken) {
	if s == nil {
		return
	}
	if s.taken != nil {
		s.taken.Release()
	}
	s.taken = t
}

// Hold keeps the snapshot until a matching Release, and returns s. s may be nil.
func (s *Snapshot) Hold() *Snapshot {
	if s != nil {
		s.holders++
	}
	return s
}

// Release ends the snapshot if nobody else holds it, as a cursor does that outlasts its routine. s may be nil.
func (s *Snapshot) Release() {
	if s == nil {
		return
	}
	if s.holders--; s.holders == 0 {
		s.Store(nil)
	}
}

// Callers knows with which snapshot the queries of a session's running routine read.
type Callers struct{ current *Snapshot }

// Current returns the snapshot, or nil if each query takes its own, as outside of routines and in volatile ones.
func (c *Callers) Current() *Snapshot { return c.current }

// enter begins a call of a routine by a statement or expression that runs with env. If that has no snapshot, as an
// argument of CALL has none, the routine's first query takes one for the others.
func (c *Callers) enter(r *catalog.Routine, env *Env) (leave func()) {
	outer := c.current
	switch {
	case r.Volatility == 'v':
		c.current = nil
	case env.Snapshot != nil:
		c.current = env.Snapshot
	case outer == nil:
		own := new(Snapshot).Hold()
		c.current = own
		return func() { own.Release(); c.current = nil }
	}
	return func() { c.current = outer }
}
