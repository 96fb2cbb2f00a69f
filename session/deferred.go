package session

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// deferredQueue holds the key checks and constraint triggers that wait for the end of the transaction.
type deferredQueue struct {
	deferredWork
	saved []deferredWork // by savepoint level

	catalog func() *catalog.Catalog
	fire    func(context.Context, []firing) error
	verify  func(context.Context, keyWork) error
}

// deferredWork is the state of the queue. Savepoints share its slices and map, so elements are never
// changed in place.
type deferredWork struct {
	keys     []keyWork
	triggers []firing
	modes    constraintModes
}

// constraintModes is what SET CONSTRAINTS has said in a transaction.
type constraintModes struct {
	all  string // "deferred", "immediate", or "" for nothing
	each map[types.OID]string
}

// deferred tells whether a constraint waits for the end of the transaction.
func (m constraintModes) deferred(c *catalog.Constraint) bool {
	if !c.Deferrable {
		return false
	}
	if mode, ok := m.each[c.OID]; ok {
		return mode == "deferred"
	}
	if m.all != "" {
		return m.all == "deferred"
	}
	return c.InitiallyDeferred
}

// run fires the triggers and makes the checks whose constraints are immediate now or, with all, every one.
func (q *deferredQueue) run(ctx context.Context, all bool) error {
	if err := q.fireTriggers(ctx, all); err != nil {
		return err
	}
	var rest, due []keyWork
	for _, w := range q.keys {
		if !all && q.modes.deferred(w.key.Constraint) {
			rest = append(rest, w)
			continue
		}
		i := slices.IndexFunc(due, func(d keyWork) bool { return d.key.OID == w.key.OID && d.side == w.side && d.action() == w.action() })
		if i < 0 {
			due = append(due, keyWork{key: w.key, side: w.side})
			i = len(due) - 1
		}
		due[i].changes = append(due[i].changes, w.changes...)
	}
	for _, w := range due {
		if err := q.verify(ctx, w); err != nil {
			return err
		}
	}
	q.keys = rest
	return nil
}

// fireTriggers repeats until no trigger is due, because triggers can queue others.
func (q *deferredQueue) fireTriggers(ctx context.Context, all bool) error {
	for {
		var due, rest []firing
		for _, f := range q.triggers {
			rel, ok := q.catalog().ByOID(f.of.Rel.OID)
			switch {
			case !ok || !slices.ContainsFunc(rel.Triggers, func(t catalog.Trigger) bool { return t.OID == f.trigger.OID }): // dropped
			case all || !q.modes.deferred(f.trigger.AsConstraint()):
				due = append(due, f)
			default:
				rest = append(rest, f)
			}
		}
		if q.triggers = rest; due == nil {
			return nil
		}
		if err := q.fire(ctx, due); err != nil {
			return err
		}
	}
}

func (q *deferredQueue) empty() bool { return len(q.keys) == 0 && len(q.triggers) == 0 }

// firesOn returns a table that matches and for whose rows a trigger has yet to fire, or nil.
func (q *deferredQueue) firesOn(matches func(*catalog.Relation) bool) *catalog.Relation {
	var last *catalog.Relation
	for _, f := range q.triggers {
		if f.of.Rel != last && matches(f.of.Rel) {
			return f.of.Rel
		}
		last = f.of.Rel
	}
	return nil
}

// dropKeys forgets the checks that DDL has made obsolete.
func (q *deferredQueue) dropKeys(obsolete func(keyWork) bool) {
	q.keys = slices.DeleteFunc(slices.Clone(q.keys), obsolete)
}

func (q *deferredQueue) preCommit(ctx context.Context) error { return q.run(ctx, true) }

// prePrepare refuses nothing: PREPARE TRANSACTION runs the queue, as COMMIT does.
func (q *deferredQueue) prePrepare() error { return nil }

func (q *deferredQueue) end(context.Context, ending) { q.deferredWork, q.saved = deferredWork{}, nil }

func (q *deferredQueue) savepoint(sp savepointID) {
	q.saved = append(q.saved[:sp.level], deferredWork{slices.Clip(q.keys), slices.Clip(q.triggers), q.modes})
}

func (q *deferredQueue) release(sp savepointID) { q.saved = q.saved[:sp.level] }

func (q *deferredQueue) rollbackTo(_ context.Context, sp savepointID) error {
	q.deferredWork = q.saved[sp.level]
	return nil
}
