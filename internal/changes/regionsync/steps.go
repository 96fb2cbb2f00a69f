package regionsync

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// unlessChanged is transact for a decision that holds only in the group and term of a status.
func (a *Agent) unlessChanged(ctx context.Context, self status, f func(*txn) error) error {
	return a.transact(ctx, func(t *txn) error {
		if !sameTerm(t.Group, self.Group) {
			return nil
		}
		return f(t)
	})
}

func sameTerm(a, b group) bool { return a.ID == b.ID && a.term().Number == b.term().Number }

func (a *Agent) capture(ctx context.Context) error {
	return a.transact(ctx, func(t *txn) error { return t.capture(ctx, nil) })
}

func (a *Agent) found(ctx context.Context, self status) error {
	if _, err := a.pin(ctx, 0); err != nil {
		return err
	}
	a.o.Logger.Info("this region is the trunk of a new group", "name", a.o.Name)
	return a.unlessChanged(ctx, self, func(t *txn) error { return t.found(ctx) })
}

// join copies the trunk's database. The trunk admits the region first, and from then on keeps its log.
func (a *Agent) join(ctx context.Context, trunk status) error {
	self, err := a.status(ctx)
	if err != nil {
		return err
	}
	switch g := trunk.Group; {
	case g.ID == self.Group.ID:
	case !self.Empty:
		return errNotEmpty(a.o.Name)
	case a.o.Strategy != "" && a.o.Strategy != g.Strategy, a.o.Stride != 0 && a.o.Stride != g.Stride:
		return types.Errorf("22023", "the other regions have --ha-conflict %s and --ha-max-regions %d", g.Strategy, g.Stride).WithHint("Give the same values, or omit the flags.")
	}
	if _, err := a.pin(ctx, 0); err != nil {
		return err
	}
	if _, err := a.peers.call(ctx, trunk.Self, request{Op: opAdmit, Member: self.Self, Joining: self.Empty}); err != nil {
		return err
	}
	a.o.Logger.Info("copying the database from the trunk", "trunk", trunk.Self.Name)
	read := func(f func(snapshotPart) error) error {
		return a.peers.reach(ctx, trunk.Self, func(ctx context.Context, address string) error {
			return a.peers.stream(ctx, address, request{Op: opSnapshot}, func(r reply) error {
				if r.Part == nil {
					return nil
				}
				return f(*r.Part)
			})
		})
	}
	return a.unlessChanged(ctx, self, func(t *txn) error { return t.copyDatabase(ctx, trunk.Group.ID, read) })
}

// mergeRegions fetches a page of every region's outbox, and merges them one after the other.
func (a *Agent) mergeRegions(ctx context.Context, self status) error {
	members := self.Group.active()
	pages := make([]reply, len(members))
	var calls sync.WaitGroup
	for i, m := range members {
		if m.ID != self.Self.ID { // an unreachable region has no page, and shows in helios.regions
			calls.Go(func() {
				pages[i], _ = a.peers.call(ctx, m, request{Op: opPage, Queue: outbox, After: self.Group.Merged[m.ID]})
			})
		}
	}
	failed := a.capture(ctx)
	calls.Wait()
	for i, m := range members {
		batches, err := decodeAll[batch](pages[i].Items)
		if from := pages[i].Status; err == nil && len(batches) > 0 && from.Self.ID == m.ID && sameTerm(from.Group, self.Group) {
			err = a.unlessChanged(ctx, self, func(t *txn) error {
				if t.Group.Merged[m.ID] != self.Group.Merged[m.ID] {
					return nil
				}
				return t.merge(ctx, m, batches)
			})
		}
		failed = cmp.Or(failed, err)
	}
	return failed
}

// applyLog fetches a page of the trunk's log, and applies it.
func (a *Agent) applyLog(ctx context.Context, self, trunk status) error {
	page, err := a.peers.call(ctx, trunk.Self, request{Op: opPage, Queue: trunkLog, After: self.Group.Index})
	if err != nil || len(page.Items) == 0 || !sameTerm(page.Status.Group, self.Group) {
		return cmp.Or(a.capture(ctx), err)
	}
	entries, err := decodeAll[entry](page.Items)
	for len(entries) > 0 && err == nil {
		n := 1
		for n < len(entries) && !entries[0].defines() && !entries[n].defines() {
			n++
		}
		err = a.unlessChanged(ctx, self, func(t *txn) error {
			if t.Stale || t.Group.Index+1 != entries[0].Index {
				return nil
			}
			return t.apply(ctx, entries[:n])
		})
		entries = entries[n:]
	}
	if err != nil {
		return errors.Join(err, a.capture(ctx)) // a blocked log does not hold back local changes
	}
	return nil
}

// repair handles the failures that no retry can mend, and returns all others.
func (a *Agent) repair(ctx context.Context, failed error) error {
	switch {
	case history.IsLost(failed):
		a.o.Logger.Warn("the region has lost its change stream: the database is copied anew", "err", failed)
		now, err := a.pin(ctx, hlc.Max)
		if err != nil {
			return err
		}
		return a.transact(ctx, func(t *txn) error { return t.skipLostHistory(ctx, now) })
	case errors.Is(failed, errDiverged):
		a.o.Logger.Warn("the region copies the database anew", "err", failed)
		return a.transact(ctx, func(t *txn) error {
			t.Stale, t.dirty = !t.trunk(), true
			return t.capture(ctx, nil)
		})
	}
	return failed
}

// Upkeep prunes the queues, and lets garbage collection pass what has been captured.
func (a *Agent) Upkeep(ctx context.Context) error {
	var captured hlc.Timestamp
	err := a.transact(ctx, func(t *txn) error {
		if err := t.capture(ctx, nil); err != nil || t.Group.ID == "" {
			return err
		}
		captured = t.Captured
		return t.prune(ctx, a.peers.responding(t.ID))
	})
	if err == nil && captured != 0 {
		_, err = a.pin(ctx, captured)
	}
	return err
}

// pin moves the region's pin to a timestamp, at most the present, and returns that. With 0 it only
// creates a missing pin.
func (a *Agent) pin(ctx context.Context, to hlc.Timestamp) (hlc.Timestamp, error) {
	source, at := a.o.Pins.Source(), hlc.Timestamp(0)
	err := source.UpdatePin(ctx, pinName, to == 0 || to == hlc.Max, func(old *history.Pin, _ hlc.Timestamp) (*history.Pin, error) {
		now, err := source.Now(ctx)
		if at = min(cmp.Or(to, now), now); to == 0 && old != nil {
			at = old.At
		}
		return &history.Pin{Name: pinName, Kind: history.Range, At: at, MaxAgeMs: maxPinAge.Milliseconds(), Database: catalog.DatabaseOID}, err
	})
	return at, err
}

// maxPinAge is how long a region can be down, or run without its agent, and still send its last commits.
const maxPinAge = 365 * 24 * time.Hour
