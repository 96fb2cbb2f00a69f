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

// advisory counts what a session holds: an engine hears of the first and the last of each.
type advisory struct {
	held map[AdvisoryKey]*advisoryCount
	log  []advisoryStep // taken in the running transaction, oldest first
}

// advisoryCount is how often a lock is held by the session and by its transaction, shared
// and exclusive.
type advisoryCount struct{ session, tx [2]int }

// advisoryStep is a lock that ROLLBACK TO gives back.
type advisoryStep struct {
	key  AdvisoryKey
	mode int
}

const (
	sharedLock = iota
	exclusiveLock
)

func (c *advisoryCount) has(mode int) bool { return c.session[mode]+c.tx[mode] > 0 }

// advisoryCall runs one of the functions pg_advisory_… and pg_try_advisory_….
func (s *Session) advisoryCall(ctx context.Context, function string, args []types.Value) (types.Value, error) {
	if function == "pg_advisory_unlock_all" {
		return types.Text(""), s.advisoryUnlockAll(ctx)
	}
	key := AdvisoryKey{Database: s.info.DatabaseOID, Class: uint32(args[0].AsInt() >> 32), Object: uint32(args[0].AsInt())}
	if len(args) == 2 {
		key = AdvisoryKey{Database: s.info.DatabaseOID, Class: uint32(args[0].AsInt()), Object: uint32(args[1].AsInt()), Two: true}
	}
	mode := exclusiveLock
	if strings.HasSuffix(function, "_shared") {
		mode = sharedLock
	}
	if strings.HasPrefix(function, "pg_advisory_unlock") {
		ok, err := s.advisoryUnlock(ctx, key, mode)
		return types.Bool(ok), err
	}
	try := strings.HasPrefix(function, "pg_try_")
	ok, err := s.advisoryLock(ctx, key, mode, strings.Contains(function, "_xact_"), !try)
	if try {
		return types.Bool(ok), err
	}
	return types.Text(""), err
}

func (s *Session) advisoryLock(ctx context.Context, key AdvisoryKey, mode int, xact, wait bool) (bool, error) {
	c := s.advisory.held[key]
	if c == nil || !c.has(exclusiveLock) && !c.has(mode) {
		if ok, err := s.engine.AdvisoryLock(ctx, s.info, key, mode == exclusiveLock, wait); err != nil || !ok {
			if types.CodeOf(err) == "40001" {
				_ = s.advisoryCheck(ctx) // it is told now: the next try begins without the lost ones
			}
			return false, err
		}
	}
	if c == nil {
		c = &advisoryCount{}
		if s.advisory.held == nil {
			s.advisory.held = make(map[AdvisoryKey]*advisoryCount)
		}
		s.advisory.held[key] = c
	}
	if xact {
		c.tx[mode]++
		s.advisory.log = append(s.advisory.log, advisoryStep{key, mode})
	} else {
		c.session[mode]++
	}
	return true, nil
}

func (s *Session) advisoryUnlock(ctx context.Context, key AdvisoryKey, mode int) (bool, error) {
	c := s.advisory.held[key]
	if c == nil || c.session[mode] == 0 {
		s.warn("01000", "you don't own a lock of type "+[]string{"ShareLock", "ExclusiveLock"}[mode])
		return false, nil
	}
	was := c.has(exclusiveLock)
	c.session[mode]--
	return true, s.advisorySettle(ctx, key, was)
}

// advisorySettle tells the engine what is still held of a lock that was exclusive or not.
func (s *Session) advisorySettle(ctx context.Context, key AdvisoryKey, was bool) error {
	c := s.advisory.held[key]
	switch {
	case c.has(exclusiveLock):
		return nil
	case c.has(sharedLock):
		if was {
			return s.engine.AdvisoryUnlock(ctx, s.info, key, true)
		}
		return nil
	}
	delete(s.advisory.held, key)
	return s.engine.AdvisoryUnlock(ctx, s.info, key, false)
}

func (s *Session) advisoryUnlockAll(ctx context.Context) error {
	return s.advisoryDrop(ctx, func(c *advisoryCount) { c.session = [2]int{} })
}

// advisoryDrop takes off counts of every lock and gives back what nobody needs any more.
func (s *Session) advisoryDrop(ctx context.Context, drop func(*advisoryCount)) (err error) {
	for key, c := range s.advisory.held {
		was := c.has(exclusiveLock)
		drop(c)
		if failed := s.advisorySettle(ctx, key, was); err == nil {
			err = failed
		}
	}
	return err
}

// endAdvisory gives back the locks of the transaction that has ended.
func (s *Session) endAdvisory(ctx context.Context) {
	if len(s.advisory.log) == 0 {
		return
	}
	s.advisory.log = nil
	ctx = context.WithoutCancel(ctx)
	// An engine that cannot be told has lost the locks already.
	_ = s.advisoryDrop(ctx, func(c *advisoryCount) { c.tx = [2]int{} })
}

// advisoryBack gives back the locks taken since a savepoint.
func (s *Session) advisoryBack(ctx context.Context, mark int) error {
	for i, step := range slices.Backward(s.advisory.log) {
		if i < mark {
			break
		}
		c := s.advisory.held[step.key]
		was := c.has(exclusiveLock)
		c.tx[step.mode]--
		s.advisory.log = s.advisory.log[:i]
		if err := s.advisorySettle(ctx, step.key, was); err != nil {
			return err
		}
	}
	return nil
}

// advisoryCheck holds that the locks taken by now are still there.
func (s *Session) advisoryCheck(ctx context.Context) error {
	if len(s.advisory.held) == 0 {
		return nil
	}
	err := s.engine.AdvisoryCheck(ctx, s.info)
	if err != nil {
		s.advisory = advisory{}
	}
	return err
}
