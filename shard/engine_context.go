package shard

import (
	"context"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/serial"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/session"
)

// statementContext is what a router sends ahead of a statement, such as its snapshot and its map and catalog
// versions, with what the shard adds to it. The router's part is empty for direct clients.
type statementContext struct {
	shardproto.Context
	bulk    bool             // a definition may bulk load its indexes
	mode    tablelock.Mode   // the mode in which PostgreSQL would lock a definition's tables
	drawn   catalog.OIDRange // the OIDs of a definition's new objects
	version protocol.Version // the protocol version under which a definition is applied
	newest  bool             // the statement reads the newest rows, whatever the transaction's snapshot
	reads   *serial.Reads    // where it records its reads; nil unless the transaction is serializable

	confined *confinement // nil unless the statement is relayed
}

// routedBy returns a statement context with only an ownership version, for a SQL function that gets the
// version as an argument.
func routedBy(ownership uint64) (m statementContext) {
	m.Ownership = ownership
	return m
}

// fixed reports whether the statement reads at the snapshot of the router's transaction.
func (m *statementContext) fixed() bool { return m.Mode == shardproto.Fixed }

// setContext stores the context that a router sent for the session's next statement, and advances the clock
// to the timestamp above which the session must commit. If the snapshot is older than the newest catalog, the
// statement will be planned with the snapshot's catalog.
func (e *Engine) setContext(ctx context.Context, c *conn, text string) error {
	c.mu.Lock()
	next, err := shardproto.Parse(text, c.mu.next.Versions)
	if err == nil {
		c.mu.next, c.mu.below = next, snapshotOf(&next)
	}
	c.mu.Unlock()
	if next.Above != 0 {
		e.clock.Observe(next.Above)
	}
	if next.Base != 0 && next.Base > e.Catalog().Version() { // the statement is planned on that base
		if _, err := awaitBase(ctx, e.Shard, next.Base); err != nil {
			return err
		}
	}
	if next.Snapshot == 0 {
		return err
	}
	if old := e.catalogs.At(next.Snapshot); old != nil && old != e.Shard.Catalog() {
		c.info.PlanWith(old)
		c.mu.Lock()
		c.mu.older = true
		c.mu.Unlock()
	}
	return nil
}

// plannedSchema returns the version of the catalog with which the router has planned the next statement, or 0.
func (c *conn) plannedSchema() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.next.Ownership == 0 {
		return 0
	}
	return c.mu.next.Schema
}

// plannedOwnership returns the version of the map with which the router has sent its last statement.
func (c *conn) plannedOwnership() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.next.Ownership
}

// snapshotOf returns the part of a context that says at which snapshot its statement reads.
func snapshotOf(c *shardproto.Context) shardproto.Context {
	return shardproto.Context{
		Versions: c.Versions, Snapshot: c.Snapshot, Mode: c.Mode, Silent: c.Silent, AnyNode: c.AnyNode, Floor: c.Floor,
		Serializable: c.Serializable, SerialSnapshot: c.SerialSnapshot,
	}
}

// takeContext returns and clears the statement context that the router sent. The versions remain. So does a
// transaction's snapshot, for the routines of a relayed statement.
func (c *conn) takeContext() statementContext {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := statementContext{Context: c.mu.next}
	if m.Snapshot == 0 && c.mu.below.Snapshot != 0 && c.info.RelayedAtSnapshot() {
		m.Context = c.mu.below
	}
	c.mu.next = shardproto.Context{Versions: m.Versions}
	if m.Ownership == 0 {
		m.Schema = 0
	}
	if c.mu.older {
		c.mu.older = false
		c.info.PlanWith(nil)
	}
	return m
}

// takeKeepsLocks returns and clears the only part of a router's context that concerns ROLLBACK TO.
func (c *conn) takeKeepsLocks() (keeps bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	keeps, c.mu.next.KeepsLocks = c.mu.next.KeepsLocks, false
	return keeps
}

// nextSnapshot returns the snapshot that the router has set for the next statement, 0 for none.
func (c *conn) nextSnapshot() hlc.Timestamp {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.next.Snapshot
}

// contextOf returns the context of the statement that begins. The router sends none for the foreign
// key checks and actions that the session runs here, so those inherit the snapshot of the
// statement that caused them.
func (t *Tx) contextOf(q *plan.Query, env *exec.Env) statementContext {
	m := t.c.takeContext()
	if env.Follows == exec.FollowsNone {
		t.commands.note(m.Command, t.tx.Mark())
		if m.Serializable || t.o.Serializable && !t.o.ReadOnly && !(t.o.Alone && q.ReadOnly) {
			m.reads = t.beginSerial(&m)
		}
		t.last = m
		t.events.follow(&m)
		if m.RouterChecksKeys {
			env.Log = nil
		}
		return m
	}
	m = statementContext{newest: env.Follows >= exec.FollowsNewest}
	m.ChecksDeferred = env.Follows == exec.FollowsSettled
	if !m.newest && t.last.fixed() {
		m.Snapshot, m.Mode = t.last.Snapshot, shardproto.Fixed
	}
	if m.ChecksKeys = true; t.serial != nil {
		m.reads = t.beginSerial(&m)
	}
	return m
}

// repeatable reports whether a statement reads at the transaction's snapshot.
func (t *Tx) repeatable(m statementContext) bool {
	return t.o.Isolation == session.RepeatableRead && !m.newest
}

// Repeats reports whether the client's statement reads at a snapshot that lasts for its whole transaction: under
// REPEATABLE READ on this shard, or because a router has fixed the snapshot across shards.
func (t *Tx) Repeats() bool { return t.o.Isolation == session.RepeatableRead || t.last.fixed() }

// SetModes implements session.ModeSetter.
func (t *Tx) SetModes(o session.TxOptions) { t.o = o }
