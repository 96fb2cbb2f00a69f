package session

import (
	"context"

	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/sql/builtin"
)

// resource is state that a session keeps beside the engine's transaction, and that commits and rolls
// back with it. The session calls every resource in each phase, in the order of newResources.
type resource interface {
	// preCommit runs before the engine commits. An error rolls the transaction back.
	preCommit(ctx context.Context) error
	// prePrepare refuses PREPARE TRANSACTION if the resource has changes that cannot outlive the session.
	prePrepare() error
	// end runs after the engine's transaction has ended.
	end(ctx context.Context, how ending)

	// savepoint, release and rollbackTo run after the engine has done the same. A savepoint replaces
	// any at or above its level, and one that is rolled back to remains.
	savepoint(sp savepointID)
	release(sp savepointID)
	rollbackTo(ctx context.Context, sp savepointID) error
}

// ending is how the engine's transaction has ended.
type ending uint8

const (
	committed  ending = iota // or prepared
	rolledBack               // or failed to commit
	aborted                  // by an error in a block that stays open; rolledBack follows
)

// savepointID identifies a savepoint. Its level is the number of savepoints around it.
type savepointID struct {
	name  string
	level int
}

// resources applies each phase to a list, and stops at the first error.
type resources []resource

// newResources sets up the resources of a session. Deferred triggers come first, because they can use
// the others. Cursors WITH HOLD are read before ON COMMIT DROP removes their tables, and advisory locks
// are checked last, right before the commit.
func newResources(s *Session) resources {
	s.deferred = deferredQueue{
		catalog: s.catalog,
		fire:    func(ctx context.Context, due []firing) error { return fireAll(ctx, s, due) },
		verify: func(ctx context.Context, w keyWork) error {
			if !s.renewKey(&w) {
				return nil
			}
			return s.verifyKeys(ctx, w)
		},
	}
	s.portals = portalSet{byName: map[string]*portal{}, writers: &s.routines.writers, finish: s.finish, complete: s.complete}
	s.portals.grow = func(bytes int64) error { return s.intake.grow(s.info.Context(), bytes) }
	s.temp = tempSchema{
		info: s.info, maxBytes: s.host.options.TempBytes, catalog: s.catalog, bindEnv: s.bindEnv,
		share:     admission.Temporary{Gate: s.host.options.Admission},
		functions: func() []*builtin.Func { return s.engine.Functions() },
		changed:   func() { s.temp.version, s.place = s.host.tempPlans.Add(1), "" },
	}
	s.advisory = advisoryLocks{engine: s.engine, info: s.info}
	s.repeated = repetitions{advisory: &s.advisory, writers: &s.routines.writers, settings: settingsHolder{func() *values { return s.values }, s.setValues}}
	s.notifications = notifications{
		hub: s.host.options.Notifications, info: s.info, client: s.client, memory: s.intake.running(),
		begin: func(ctx context.Context) (Tx, error) {
			s.portals.closeResults()
			s.tx.only = false
			return s.begun(ctx)
		},
	}
	s.tables = tableLocks{info: s.info, engine: s.engine}
	return resources{&s.deferred, &s.portals, &s.temp, &s.notifications, &s.tables, &s.advisory}
}

func (list resources) each(phase func(resource) error) error {
	for _, r := range list {
		if err := phase(r); err != nil {
			return err
		}
	}
	return nil
}

func (list resources) preCommit(ctx context.Context) error {
	return list.each(func(r resource) error { return r.preCommit(ctx) })
}

func (list resources) prePrepare() error { return list.each(resource.prePrepare) }

func (list resources) end(ctx context.Context, how ending) {
	for _, r := range list {
		r.end(ctx, how)
	}
}

func (list resources) savepoint(sp savepointID) {
	for _, r := range list {
		r.savepoint(sp)
	}
}

func (list resources) release(sp savepointID) {
	for _, r := range list {
		r.release(sp)
	}
}

func (list resources) rollbackTo(ctx context.Context, sp savepointID) error {
	return list.each(func(r resource) error { return r.rollbackTo(ctx, sp) })
}
