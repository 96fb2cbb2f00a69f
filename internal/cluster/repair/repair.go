package repair

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Shards are the steps that work below SQL. The router implements them. With mend false a step only
// compares. Each reports the objects that are equal, too.
type Shards interface {
	// Catalogs calls record with conflicts that no later attempt could find, before it commits their cause.
	Catalogs(ctx context.Context, mend bool, record func([]Finding) error) ([]Finding, error)
	// MarkRebuilt has diffs and merges refuse those tables of branches that Catalogs has reported as rebuilt.
	MarkRebuilt(ctx context.Context, found []Finding) error
	// AbortChanges ends the online placement changes, whose copies may lack lost rows. It calls record first.
	AbortChanges(ctx context.Context, record func([]Finding) error) ([]Finding, error)
	// References copies from a shard that has no pending loss, if there is one. Without any pending loss
	// nothing says which copy is right, so a difference is a conflict.
	References(ctx context.Context, mend bool, pending []Loss) ([]Finding, error)
	// CopyReference makes all copies of a reference table equal to that of a shard, and counts the changed rows.
	CopyReference(ctx context.Context, rel *catalog.Relation, from cluster.ShardID) (int64, error)
	GlobalIndexes(ctx context.Context, mend bool) ([]Finding, error)
}

// Options connect a Repairer to its router.
type Options struct {
	Store  consensus.Store
	Logger *slog.Logger
	Map    func() *cluster.Map
	// MapChanged returns a channel that is closed when Map has another result.
	MapChanged func() <-chan struct{}
	Catalog    func() *catalog.Catalog
	Shards     Shards
	Nodes      Nodes

	// Connect opens a session of this router in a database. A role's session has no way to other
	// privileges than that role's. The role "" is a superuser, whose session refuses user code.
	Connect func(ctx context.Context, database types.OID, role string) (*pgclient.Conn, error)
	// Exclusive runs work while no other router does.
	Exclusive func(ctx context.Context, work func(context.Context) error) error
}

// Repairer runs repairs. It is safe for concurrent use, and is the collector of their metrics.
type Repairer struct {
	o Options
}

// New returns a Repairer. It starts nothing by itself until Run is called.
func New(o Options) *Repairer { return &Repairer{o} }

const (
	watchEvery = 100 * time.Millisecond // the pause before a repair, and between looks at the map while one fails
	retryMost  = 10 * time.Second
)

// Run starts a repair after each lossy promotion, and repeats it until it succeeds. It returns when
// ctx ends. Every router runs it.
func (r *Repairer) Run(ctx context.Context) {
	var settled uint64 // the terms under which nothing is pending
	for backoff := retry.NewBackoff(watchEvery, retryMost); retry.Sleep(ctx, watchEvery) == nil; {
		changed := r.o.MapChanged()
		m := r.o.Map()
		if terms(m) == settled {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		err := optional.Step(r.o.Logger, "repair", func() error { return r.repairPending(ctx, m) })
		if err == nil {
			settled = terms(m)
			backoff.Reset()
			continue
		}
		for until := time.Now().Add(backoff.Next()); time.Now().Before(until) && terms(r.o.Map()) == terms(m); {
			if retry.Sleep(ctx, watchEvery) != nil {
				return
			}
		}
	}
}

func (r *Repairer) repairPending(ctx context.Context, m *cluster.Map) error {
	if status, err := ReadStatus(ctx, r.o.Store, m); err != nil || len(status.Pending) == 0 {
		return err
	}
	return r.o.Exclusive(ctx, func(ctx context.Context) error {
		if status, err := r.Status(ctx); err != nil || len(status.Pending) == 0 { // another router was first
			return err
		}
		found, err := r.repair(ctx)
		for _, f := range found {
			r.o.Logger.Warn("repair", "step", f.Step, "result", f.Result, "database", f.Database, "table", f.Table, "name", f.Name, "detail", f.Detail)
		}
		if err != nil && ctx.Err() == nil {
			r.o.Logger.Warn("a shard has lost commits, and the repair is not complete yet", "err", err)
		}
		return err
	})
}

// Status reads the Status from the control store.
func (r *Repairer) Status(ctx context.Context) (Status, error) {
	return ReadStatus(ctx, r.o.Store, r.o.Map())
}

// Repair runs a repair for an operator, and returns what it has mended and all conflicts. Those that no
// repair can find again are returned for the last time, and stay among the findings (ReadFindings).
func (r *Repairer) Repair(ctx context.Context) (found []Finding, err error) {
	err = r.o.Exclusive(ctx, func(ctx context.Context) (err error) {
		if found, err = r.repair(ctx); err != nil {
			return err
		}
		status, err := r.Status(ctx)
		if err == nil { // a shard's restore has listed some too
			err = r.keep(ctx, status.Conflicts)
		}
		if err != nil {
			return err
		}
		isOnce := func(f Finding) bool { return f.Once }
		var once []Finding
		err = r.update(ctx, func(s *State) {
			once = slices.DeleteFunc(slices.Clone(s.Conflicts), func(f Finding) bool { return !f.Once })
			s.Conflicts = slices.DeleteFunc(s.Conflicts, isOnce)
		})
		found = append(slices.DeleteFunc(found, isOnce), once...)
		return err
	})
	return found, err
}

// ChooseReference resolves a conflict between the copies of a reference table for the copy on one shard. It
// returns the number of rows that it has changed on the others.
func (r *Repairer) ChooseReference(ctx context.Context, rel *catalog.Relation, from cluster.ShardID) (changed int64, err error) {
	err = r.o.Exclusive(ctx, func(ctx context.Context) error {
		if err := r.ready(ctx); err != nil {
			return err
		}
		if changed, err = r.o.Shards.CopyReference(ctx, rel, from); err != nil {
			return err
		}
		resolved := About(References, r.o.Catalog(), rel, "")
		return r.update(ctx, func(s *State) {
			s.Conflicts = slices.DeleteFunc(s.Conflicts, func(f Finding) bool {
				return f.Step == References && f.Database == resolved.Database && f.Table == resolved.Table
			})
		})
	})
	return changed, err
}

// Plan returns what Repair would do, and changes nothing.
func (r *Repairer) Plan(ctx context.Context) ([]Finding, error) {
	if err := r.ready(ctx); err != nil {
		return nil, err
	}
	found, err := r.compare(ctx, Steps)
	return withoutEqual(found), err
}

// Check compares what spans shards, apart from the indexes. It reports what is equal, too.
// diverged says that the shards' catalogs differ, so that no table was compared.
func (r *Repairer) Check(ctx context.Context) (found []Finding, diverged bool, err error) {
	if len(r.o.Map().Shards) < 2 {
		return nil, false, nil
	}
	found, err = r.compare(ctx, []Step{Catalog, References, Constraints, Sequences})
	return found, catalogsDiffer(found), err
}

func catalogsDiffer(found []Finding) bool {
	return slices.ContainsFunc(found, func(f Finding) bool { return f.Step == Catalog && f.Result != Equal })
}

func withoutEqual(found []Finding) []Finding {
	return slices.DeleteFunc(found, func(f Finding) bool { return f.Result == Equal })
}

// compare stops after catalogs that differ, because no statement then runs on all shards.
func (r *Repairer) compare(ctx context.Context, steps []Step) (all []Finding, err error) {
	for _, step := range steps {
		found, err := r.step(ctx, step, false)
		if all = append(all, found...); err != nil || catalogsDiffer(found) {
			return all, err
		}
	}
	return all, nil
}

// repair goes through all steps. The caller is the only one that does.
func (r *Repairer) repair(ctx context.Context) (all []Finding, err error) {
	defer func() {
		if err != nil && ctx.Err() == nil {
			_ = r.update(ctx, func(s *State) { s.Error = storedMessage(err) }) // the caller gets the first error
		}
	}()
	if err := r.ready(ctx); err != nil {
		return nil, err
	}
	losses, err := lossesOf(ctx, r.o.Store, r.o.Map()) // first, so that a later loss stays pending
	if err != nil {
		return nil, err
	}
	for _, step := range Steps {
		if err := r.update(ctx, func(s *State) { s.Running, s.Step = losses, step }); err != nil {
			return all, err
		}
		found, err := r.step(ctx, step, true)
		if err != nil {
			return all, fmt.Errorf("repair %s: %w", step, err)
		}
		if err := r.keep(ctx, found); err != nil {
			return all, err
		}
		all = append(all, withoutEqual(found)...)
		if err := r.update(ctx, func(s *State) { s.list(step, found, time.Now().UTC()) }); err != nil {
			return all, err
		}
	}
	return all, r.update(ctx, func(s *State) { s.Reconciled, s.Running, s.Step, s.Error = losses, nil, "", "" })
}

// storedMessage words an error for the control store, which must not get a row's value.
func storedMessage(err error) string {
	if e := types.AsError(err); e.Code[0] != '2' && e.Code[0] != 'P' {
		return e.Message
	}
	return "SQLSTATE " + types.CodeOf(err) + "; the router's log has the message"
}

func (r *Repairer) step(ctx context.Context, step Step, mend bool) ([]Finding, error) {
	reading, cancel := context.WithTimeout(ctx, storeWait)
	defer cancel()
	status, err := r.Status(reading)
	if err != nil && mend { // a check goes on without the control store
		return nil, err
	}
	switch step {
	case Catalog:
		record := func(found []Finding) error {
			if err := r.keep(ctx, found); err != nil {
				return err
			}
			return r.update(ctx, func(s *State) { s.list(Catalog, found, time.Now().UTC()) })
		}
		ctx := context.WithValue(ctx, ownWork{}, true)
		found, err := r.o.Shards.Catalogs(ctx, mend, record)
		if err != nil || !mend {
			return found, err
		}
		if len(status.Pending) == 0 {
			return found, r.o.Shards.MarkRebuilt(ctx, found)
		}
		// An earlier attempt may have ended between the catalog's commit and these marks.
		if err := r.o.Shards.MarkRebuilt(ctx, slices.Concat(status.Conflicts, found)); err != nil {
			return found, err
		}
		aborted, err := r.o.Shards.AbortChanges(ctx, record)
		return append(found, aborted...), err
	case References:
		return r.o.Shards.References(ctx, mend, status.Pending)
	case Sequences:
		if len(status.Pending)+len(status.Reconciled) == 0 { // then a sequence is behind only if clients chose those values
			return nil, nil
		}
		return r.sequences(ctx, mend)
	case GlobalIndexes:
		return r.o.Shards.GlobalIndexes(ctx, mend)
	}
	return r.constraints(ctx, len(status.Pending)+len(status.Reconciled) > 0)
}

func (r *Repairer) update(ctx context.Context, change func(*State)) error {
	_, err := stateDoc(r.o.Store).Update(ctx, func(s *State) error { change(s); return nil })
	return err
}

// ready refuses a repair that could not reach all shards.
func (r *Repairer) ready(ctx context.Context) error {
	for _, s := range r.o.Map().Shards {
		if s.Closed() {
			return types.Errorf("55000", "shard %d is being restored", s.ID).WithHint("Complete helios restore --shard %d.", s.ID)
		}
	}
	return nil
}
