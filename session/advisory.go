package session

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// Locker is the part of an Engine that has advisory locks. One goroutine calls for a session.
type Locker interface {
	// AdvisoryLock takes a lock for the session, or makes a shared one exclusive. ok is false
	// when another session has it and wait is false; 40P01 and 55P03 as for rows.
	AdvisoryLock(ctx context.Context, info *Info, key AdvisoryKey, exclusive, wait bool) (ok bool, err error)

	// AdvisoryUnlock gives a lock back or, with keepShared, makes it a shared one.
	AdvisoryUnlock(ctx context.Context, info *Info, key AdvisoryKey, keepShared bool) error

	// AdvisoryCheck gives 40001 when locks of the session have been lost, by a failover. They
	// are all given back then.
	AdvisoryCheck(ctx context.Context, info *Info) error
}

// AdvisoryKey names an advisory lock: by two numbers, or by one of 64 bits in two halves.
type AdvisoryKey struct {
	Database      types.OID
	Class, Object uint32
	Two           bool
}

// String is the key as routers and shards say it to one another; ParseAdvisoryKey reads it.
func (k AdvisoryKey) String() string {
	n := 1
	if k.Two {
		n = 2
	}
	return fmt.Sprintf("%d:%d:%d:%d", n, k.Class, k.Object, k.Database)
}

// ParseAdvisoryKey reads what String wrote: 22023 for anything else.
func ParseAdvisoryKey(text string) (k AdvisoryKey, err error) {
	var n int
	if _, err := fmt.Sscanf(text, "%d:%d:%d:%d", &n, &k.Class, &k.Object, &k.Database); err != nil || n < 1 || n > 2 {
		return k, types.Errorf("22023", "%q is not an advisory lock", text)
	}
	k.Two = n == 2
	return k, nil
}

// advisoryLocks counts the advisory locks of a session and its transaction. The engine is told only
// when the strongest mode of a lock changes.
type advisoryLocks struct {
	engine Locker
	info   *Info

	held  map[AdvisoryKey]*advisoryCount
	log   []advisoryStep // taken in the running transaction, oldest first
	saved []int          // the length of log, by savepoint level

	// The rest serves a statement that may run again: see repetitions.
	recording bool
	calls     []advisoryCall       // that changed a session-level count, oldest first
	unlocked  map[advisoryStep]int // by abandoned attempts, and gone at the engine; nil if none was abandoned
}

// advisoryCall is a session-level lock or unlock that has succeeded.
type advisoryCall struct {
	advisoryStep
	locks bool
}

// advisoryMark is a position in calls and in log.
type advisoryMark struct{ calls, log int }

// advisoryCount is how often a lock is held by the session and by its transaction, shared
// and exclusive.
type advisoryCount struct {
	session, tx [2]int
	kept        [2]bool // taken by an abandoned attempt, for the next one
}

// advisoryStep is a lock that ROLLBACK TO gives back.
type advisoryStep struct {
	key  AdvisoryKey
	mode int
}

const (
	sharedLock = iota
	exclusiveLock
)

func (c *advisoryCount) has(mode int) bool { return c.session[mode]+c.tx[mode] > 0 || c.kept[mode] }

// call runs one of the functions pg_advisory_… and pg_try_advisory_….
func (a *advisoryLocks) call(ctx context.Context, function string, args []types.Value) (types.Value, error) {
	if function == "pg_advisory_unlock_all" {
		return types.Text(""), a.unlockAll(ctx)
	}
	key := AdvisoryKey{Database: a.info.DatabaseOID, Class: uint32(args[0].AsInt() >> 32), Object: uint32(args[0].AsInt())}
	if len(args) == 2 {
		key = AdvisoryKey{Database: a.info.DatabaseOID, Class: uint32(args[0].AsInt()), Object: uint32(args[1].AsInt()), Two: true}
	}
	mode := exclusiveLock
	if strings.HasSuffix(function, "_shared") {
		mode = sharedLock
	}
	if strings.HasPrefix(function, "pg_advisory_unlock") {
		ok, err := a.unlock(ctx, key, mode)
		return types.Bool(ok), err
	}
	try := strings.HasPrefix(function, "pg_try_")
	ok, err := a.lock(ctx, key, mode, strings.Contains(function, "_xact_"), !try)
	if try {
		return types.Bool(ok), err
	}
	return types.Text(""), err
}

func (a *advisoryLocks) lock(ctx context.Context, key AdvisoryKey, mode int, xact, wait bool) (bool, error) {
	c := a.held[key]
	if c == nil || !c.has(exclusiveLock) && !c.has(mode) {
		if ok, err := a.engine.AdvisoryLock(ctx, a.info, key, mode == exclusiveLock, wait); err != nil || !ok {
			if types.CodeOf(err) == "40001" {
				_ = a.check(ctx) // it is told now: the next try begins without the lost ones
			}
			return false, err
		}
	}
	if c == nil {
		c = &advisoryCount{}
		if a.held == nil {
			a.held = make(map[AdvisoryKey]*advisoryCount)
		}
		a.held[key] = c
	}
	if c.kept[mode] = false; xact {
		c.tx[mode]++
		a.log = append(a.log, advisoryStep{key, mode})
	} else {
		c.session[mode]++
		a.record(advisoryStep{key, mode}, true)
	}
	return true, nil
}

func (a *advisoryLocks) unlock(ctx context.Context, key AdvisoryKey, mode int) (bool, error) {
	c, step := a.held[key], advisoryStep{key, mode}
	if c == nil || c.session[mode] == 0 {
		if a.unlocked[step] > 0 {
			a.unlocked[step]--
			a.record(step, false)
			return true, nil
		}
		a.info.warn("01000", "you don't own a lock of type "+[]string{"ShareLock", "ExclusiveLock"}[mode])
		return false, nil
	}
	was := c.has(exclusiveLock)
	c.session[mode]--
	a.record(step, false)
	return true, a.notifyEngine(ctx, key, was)
}

func (a *advisoryLocks) record(step advisoryStep, locks bool) {
	if a.recording {
		a.calls = append(a.calls, advisoryCall{step, locks})
	}
}

func (a *advisoryLocks) mark() advisoryMark { return advisoryMark{len(a.calls), len(a.log)} }

// abandon restores the counts of a mark, for a statement that runs again. The engine keeps the locks
// until settle: the statement still has its row locks, and could deadlock if it queued again.
func (a *advisoryLocks) abandon(m advisoryMark) {
	if a.unlocked == nil {
		a.unlocked = map[advisoryStep]int{}
	}
	for _, call := range slices.Backward(a.calls[m.calls:]) {
		switch c, mode := a.held[call.key], call.mode; {
		case call.locks && a.unlocked[call.advisoryStep] > 0:
			a.unlocked[call.advisoryStep]--
		case call.locks && c != nil && c.session[mode] > 0:
			c.session[mode]--
			c.kept[mode] = true
		case call.locks: // pg_advisory_unlock_all or a failover has taken it
		case c != nil && c.has(mode):
			c.session[mode]++
		default:
			a.unlocked[call.advisoryStep]++
		}
	}
	from := min(m.log, len(a.log))
	for _, step := range a.log[from:] {
		c := a.held[step.key]
		c.tx[step.mode]--
		c.kept[step.mode] = true
	}
	a.calls, a.log = a.calls[:m.calls], a.log[:from]
}

// settle ends a statement, and releases the locks that only its abandoned attempts have taken.
func (a *advisoryLocks) settle(ctx context.Context) {
	abandoned := a.unlocked != nil
	if a.recording, a.calls, a.unlocked = false, nil, nil; abandoned {
		// An engine that cannot be told has lost the locks already.
		_ = a.drop(context.WithoutCancel(ctx), func(c *advisoryCount) { c.kept = [2]bool{} })
	}
}

// notifyEngine tells the engine what is still held of a lock that was exclusive or not.
func (a *advisoryLocks) notifyEngine(ctx context.Context, key AdvisoryKey, was bool) error {
	c := a.held[key]
	switch {
	case c.has(exclusiveLock):
		return nil
	case c.has(sharedLock):
		if was {
			return a.engine.AdvisoryUnlock(ctx, a.info, key, true)
		}
		return nil
	}
	delete(a.held, key)
	return a.engine.AdvisoryUnlock(ctx, a.info, key, false)
}

func (a *advisoryLocks) unlockAll(ctx context.Context) error {
	return a.drop(ctx, func(c *advisoryCount) { c.session = [2]int{} })
}

// drop takes off counts of every lock and gives back what nobody needs any more.
func (a *advisoryLocks) drop(ctx context.Context, reset func(*advisoryCount)) (err error) {
	for key, c := range a.held {
		was := c.has(exclusiveLock)
		reset(c)
		if failed := a.notifyEngine(ctx, key, was); err == nil {
			err = failed
		}
	}
	return err
}

func (a *advisoryLocks) preCommit(ctx context.Context) error { return a.check(ctx) }

func (a *advisoryLocks) prePrepare() error {
	if len(a.log) == 0 {
		return nil
	}
	return types.Errorf("0A000", "cannot PREPARE a transaction that holds advisory locks").
		WithHint("Use session-level locks, with pg_advisory_lock.")
}

// end releases the locks of the transaction. A failed block releases them at once, as PostgreSQL does.
func (a *advisoryLocks) end(ctx context.Context, _ ending) {
	a.saved = nil
	if len(a.log) == 0 {
		return
	}
	a.log = nil
	ctx = context.WithoutCancel(ctx)
	// An engine that cannot be told has lost the locks already.
	_ = a.drop(ctx, func(c *advisoryCount) { c.tx = [2]int{} })
}

func (a *advisoryLocks) savepoint(sp savepointID) { a.saved = append(a.saved[:sp.level], len(a.log)) }

func (a *advisoryLocks) release(sp savepointID) { a.saved = a.saved[:sp.level] }

// rollbackTo releases the transaction's locks that were taken since the savepoint.
func (a *advisoryLocks) rollbackTo(ctx context.Context, sp savepointID) error {
	for i, step := range slices.Backward(a.log) {
		if i < a.saved[sp.level] {
			break
		}
		c := a.held[step.key]
		was := c.has(exclusiveLock)
		c.tx[step.mode]--
		a.log = a.log[:i]
		if err := a.notifyEngine(ctx, step.key, was); err != nil {
			return err
		}
	}
	return nil
}

// check returns 40001 if a failover has lost the locks, and then forgets them.
func (a *advisoryLocks) check(ctx context.Context) error {
	if len(a.held) == 0 {
		return nil
	}
	err := a.engine.AdvisoryCheck(ctx, a.info)
	if err != nil {
		a.held, a.log = nil, nil
		clear(a.saved)
	}
	return err
}
