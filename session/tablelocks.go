package session

import (
	"context"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/monitor/routers"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/types"
)

// Gatekeeper is a Tx at whose engine new statements can queue for a LOCK TABLE. Without it the
// session leaves table locks to Tx.Lock alone.
type Gatekeeper interface {
	Gate(ctx context.Context, table types.OID, mode tablelock.Mode, action tablelock.Action) error
}

// tableLocks is the session's part of table locks (T28). A statement only publishes its locks in
// its own process. A LOCK TABLE that conflicts with such locks closes the table's gate in all
// routers, and waits for the earlier holders.
type tableLocks struct {
	info   *Info
	engine Engine
	marks  []int // of the holder, by savepoint level
}

// enter publishes the locks of a plan. waited reports that it has queued for one, so that the plan may
// be outdated.
func (l *tableLocks) enter(ctx context.Context, tx Tx, q *plan.Query) (waited bool, err error) {
	err = eachTableLock(q, func(rel *catalog.Relation, mode tablelock.Mode) (err error) {
		if !waited {
			waited, err = l.take(ctx, tx, rel, mode)
		}
		return err
	})
	return waited, err
}

// eachTableLock calls take with the locks of a plan, until it fails.
func eachTableLock(q *plan.Query, take func(*catalog.Relation, tablelock.Mode) error) error {
	for _, rel := range q.Relations {
		mode := tablelock.AccessShare
		if q.Target != nil && q.Target.OID == rel.OID {
			mode = tablelock.RowExclusive
		} else if !q.ReadOnly && q.Kind == "SELECT" && len(q.Relations) == 1 {
			mode = tablelock.RowShare
		}
		if err := take(rel, mode); err != nil {
			return err
		}
	}
	for _, p := range q.Permissions {
		if p.Rel.Kind == catalog.KindView {
			if err := take(p.Rel, tablelock.AccessShare); err != nil {
				return err
			}
		}
	}
	return nil
}

// take publishes one lock, after it has queued at the gate if that is closed. The sessions of routers
// on shards, and the process's own, work for a client that has done so.
func (l *tableLocks) take(ctx context.Context, tx Tx, rel *catalog.Relation, mode tablelock.Mode) (waited bool, err error) {
	if rel.Virtual || rel.Temp || l.info.own || l.info.Login == RouterRole {
		return false, nil
	}
	holder, gates := &l.info.tables, &l.info.host.gates
	for held, mark := holder.Held(rel.OID), holder.Mark(); !held.Has(mode); waited = true {
		holder.Add(rel.OID, mode)
		gate := gates.Of(rel.OID)
		if !gate.Blocked.Has(mode) || passes(held, gate) {
			break
		}
		keeper, ok := tx.(Gatekeeper)
		if !ok {
			break
		}
		holder.ReleaseSince(mark)
		if waited { // a later LOCK TABLE has overtaken it: holding the gate keeps the next one behind
			if err = keeper.Gate(ctx, rel.OID, mode, tablelock.Hold); err == nil {
				holder.Add(rel.OID, mode)
			}
			return true, err
		}
		if err := keeper.Gate(ctx, rel.OID, mode, tablelock.Pass); err != nil {
			return true, err
		}
		gates.Open(rel.OID, mode, gate)
	}
	return waited, nil
}

// passes reports whether a session goes ahead of whoever has closed a gate, as in PostgreSQL's lock
// queue: that transaction is waiting for it, or is its own.
func passes(held tablelock.Set, gate tablelock.Gate) bool {
	return held&gate.Blocked != 0 || held >= 1<<tablelock.Share
}

// lock is LOCK TABLE of one relation.
func (l *tableLocks) lock(ctx context.Context, tx Tx, rel *catalog.Relation, words string, noWait bool) (err error) {
	mode, _ := tablelock.Parse(words)
	if keeper, ok := tx.(Gatekeeper); ok && mode.BlocksWriters() {
		err = l.exclude(ctx, keeper, rel.OID, mode, noWait)
	} else if !noWait {
		_, err = l.take(ctx, tx, rel, mode)
	}
	if err == nil {
		err = tx.Lock(ctx, rel, words, noWait)
	}
	if noWait && types.CodeOf(err) == "55P03" {
		return types.Errorf("55P03", "could not obtain lock on relation \"%s\"", rel.Name)
	}
	if err == nil && l.info.Login != RouterRole {
		l.info.tables.Add(rel.OID, mode)
	}
	return err
}

// exclude keeps new statements that conflict with a mode from a table, and waits for the
// transactions of earlier ones.
func (l *tableLocks) exclude(ctx context.Context, keeper Gatekeeper, table types.OID, mode tablelock.Mode, noWait bool) error {
	if err := l.holdGate(ctx, keeper, table, mode, noWait); err != nil {
		return err
	}
	blocks := func(x tablelock.Lock) bool {
		return x.PID != l.info.PID && x.Since.IsZero() && mode.Conflicts().Has(x.Mode)
	}
	if !slices.ContainsFunc(tableLocksOf(l.info.AskRouters(routers.Request{Op: routers.CloseGate, Table: table, Mode: mode})), blocks) {
		return nil
	}
	if noWait {
		return types.Errorf("55P03", "the table is in use")
	}
	defer l.info.tables.Await(table, mode)()
	return l.poll(ctx, func() bool { return !slices.ContainsFunc(l.info.host.publishedLocks(ctx, table), blocks) })
}

// holdGate takes a table's gate, at which new statements queue.
func (l *tableLocks) holdGate(ctx context.Context, keeper Gatekeeper, table types.OID, mode tablelock.Mode, noWait bool) error {
	switch {
	case l.info.Login == RouterRole: // its client has queued already; this is for the shard's own
		if err := keeper.Gate(ctx, table, mode, tablelock.TryHold); types.CodeOf(err) != "55P03" {
			return err
		}
		return nil
	case l.isAwaited(ctx, table):
		return nil
	case noWait:
		return keeper.Gate(ctx, table, mode, tablelock.TryHold)
	}
	return keeper.Gate(ctx, table, mode, tablelock.Hold)
}

// isAwaited reports whether another session's LOCK TABLE is waiting for this one on a table.
func (l *tableLocks) isAwaited(ctx context.Context, table types.OID) bool {
	held := l.info.tables.Held(table)
	return held&l.info.host.gates.Of(table).Blocked != 0 && slices.ContainsFunc(l.info.host.publishedLocks(ctx, table), func(x tablelock.Lock) bool {
		return !x.Since.IsZero() && held&x.Mode.Conflicts() != 0
	})
}

// poll waits until free reports true. It ends with lock_timeout, or when two looks in a row find the
// session to be the victim of a deadlock.
func (l *tableLocks) poll(ctx context.Context, free func() bool) error {
	if limit := l.info.LockTimeout(); limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, types.Errorf("55P03", "canceling statement due to lock timeout"))
		defer cancel()
	}
	looked, suspect := time.Now(), false
	defer l.info.trace.WaitedForLock(looked)
	for pauses := retry.NewBackoff(time.Millisecond, 50*time.Millisecond); ; {
		if retry.Sleep(ctx, pauses.Next()) == nil && free() && ctx.Err() == nil {
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if suspect || time.Since(looked) >= l.info.deadlockTimeout() {
			victim := l.isVictim(ctx)
			if victim && suspect {
				return types.Errorf("40P01", "deadlock detected")
			}
			looked, suspect = time.Now(), victim
		}
	}
}

// isVictim reports whether the session's wait closes a cycle in which no later wait of the same kind
// does. Shards do not know these waits, and find the cycles without any.
func (l *tableLocks) isVictim(ctx context.Context) bool {
	lister, ok := l.engine.(LockLister)
	if !ok {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, waitsTimeout)
	defer cancel()
	shards, _ := lister.Locks(ctx) // a silent shard hides a cycle until it answers
	published := l.info.TableLocks(ctx)
	own := slices.IndexFunc(published, func(x Lock) bool { return !x.Granted && x.PID == l.info.PID })
	if own < 0 {
		return false
	}
	seen := map[uint32]bool{0: true}
	for _, x := range published {
		if later := x.Since.Compare(published[own].Since); !x.Granted && (later > 0 || later == 0 && x.PID > l.info.PID) {
			seen[x.PID] = true
		}
	}
	shards = append(shards, published)
	for queue := blockersOf(shards, l.info.PID); len(queue) > 0; queue = queue[1:] {
		if pid := queue[0]; pid == l.info.PID {
			return true
		} else if !seen[pid] {
			seen[pid], queue = true, append(queue, blockersOf(shards, pid)...)
		}
	}
	return false
}

func (l *tableLocks) preCommit(context.Context) error { return nil }
func (l *tableLocks) prePrepare() error               { return nil }
func (l *tableLocks) end(context.Context, ending)     { l.info.tables.ReleaseSince(0) }
func (l *tableLocks) release(savepointID)             {}

func (l *tableLocks) savepoint(sp savepointID) {
	l.marks = append(l.marks[:sp.level], l.info.tables.Mark())
}

func (l *tableLocks) rollbackTo(_ context.Context, sp savepointID) error {
	l.info.tables.ReleaseSince(l.marks[sp.level])
	return nil
}

// tableLocks answers routers.TableLocks and routers.CloseGate.
func (h *Host) tableLocks(request routers.Request) (locks []tablelock.Lock) {
	if request.Op == routers.CloseGate && request.Mode < tablelock.Count {
		h.gates.Close(request.Table, request.Mode, func(table types.OID) bool {
			engine, err := h.options.Engine()
			return err == nil && engine.Catalog().Dropped(table)
		})
	}
	for _, i := range h.Sessions() {
		locks = i.tables.AppendLocks(locks, i.PID, request.Table)
	}
	return locks
}

func tableLocksOf(replies []routers.Reply) (locks []tablelock.Lock) {
	for _, reply := range replies {
		locks = append(locks, reply.TableLocks...)
	}
	return slices.DeleteFunc(locks, func(l tablelock.Lock) bool { return l.Mode >= tablelock.Count })
}

// publishedLocks returns the locks on a table, or on all if that is 0, in the routers that answer.
func (h *Host) publishedLocks(ctx context.Context, table types.OID) []tablelock.Lock {
	request := routers.Request{Op: routers.TableLocks, Table: table}
	replies, _ := h.options.Routers.Ask(ctx, request)
	return append(tableLocksOf(replies), h.tableLocks(request)...)
}

// TableLocks returns the locks that sessions hold or await without a shard, as one more list for LockRows.
func (i *Info) TableLocks(ctx context.Context) []Lock { return i.host.sessionLocks(ctx) }

func (h *Host) sessionLocks(ctx context.Context) (locks []Lock) {
	for _, l := range h.publishedLocks(ctx, 0) {
		locks = append(locks, Lock{Relation: l.Table, Owner: uint64(l.PID), PID: l.PID, Mode: l.Mode.String(), Granted: l.Since.IsZero(), Since: l.Since})
	}
	return locks
}
