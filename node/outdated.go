package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/repair"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

const (
	rebuilderName = "helios index rebuild" // the application_name of its sessions
	outdatedEvery = time.Second            // how often a process looks for outdated indexes
	rebuildPause  = 5 * time.Second        // the least pause after a failed rebuild
)

// indexRebuilder rebuilds the outdated indexes of all databases in the background, one at a time. The catalog is its
// only durable state, so any process can take over after a restart or a failover.
type indexRebuilder struct {
	log     *slog.Logger
	host    *session.Host
	catalog func() *catalog.Catalog
	// eligible reports whether this process may rebuild indexes now.
	eligible func() bool
	global   bool // it can rebuild global indexes
	// exclusive runs work while no other process of the cluster does. It only saves effort.
	exclusive func(ctx context.Context, work func(context.Context) error) error
	rebuild   func(ctx context.Context, info *session.Info, index types.OID) error

	version  uint64 // of the catalog in which outdated were found
	outdated []outdatedIndex
	failures map[types.OID]rebuildFailure
	futile   *throttle.Worker // paces the attempts that fail as the last one did, since each may scan a table
}

// outdatedIndex is an index whose entries may differ from those that this release computes.
type outdatedIndex struct {
	*catalog.Index
	table    *catalog.Relation
	database catalog.Database
}

// rebuildFailure is the outcome of the last attempt to rebuild an index.
type rebuildFailure struct {
	reason  string
	retryAt time.Time
}

// standaloneRebuilder returns the indexRebuilder of a standalone server.
func standaloneRebuilder(w World, e *shard.Engine, host *session.Host) *indexRebuilder {
	return &indexRebuilder{
		log: w.Logger, host: host, catalog: e.Shard.Catalog,
		eligible:  func() bool { return w.versions.supported >= protocol.IndexRebuilds },
		exclusive: func(ctx context.Context, work func(context.Context) error) error { return work(ctx) },
		rebuild: func(ctx context.Context, info *session.Info, index types.OID) error {
			return shard.RebuildOutdated(ctx, e, info, index)
		},
	}
}

// memberRebuilder returns the indexRebuilder of a node. It works on the primary of a cluster's only shard, since that
// cluster may have no router.
func memberRebuilder(m *member) *indexRebuilder {
	return &indexRebuilder{
		log: m.log, host: m.changes.branches.Host, catalog: m.shard.Catalog,
		eligible: func() bool {
			return m.changes.subscriber.Eligible() && m.o.world.versions.inForce() >= protocol.IndexRebuilds
		},
		exclusive: func(ctx context.Context, work func(context.Context) error) error {
			return consensus.NewLock(m.o.store, "indexes", m.o.id, jobTTL).Run(ctx, work)
		},
		rebuild: func(ctx context.Context, info *session.Info, index types.OID) error {
			return shard.RebuildOutdated(ctx, m.engine, info, index)
		},
	}
}

// routerRebuilder returns the indexRebuilder of a router. It stands back for a reshard, which an earlier release may
// have begun with outdated entries.
func routerRebuilder(f *front) *indexRebuilder {
	return &indexRebuilder{
		log: f.log, host: f.host, catalog: f.router.Catalog, global: true,
		eligible: func() bool { return f.o.world.versions.inForce() >= protocol.IndexRebuilds },
		exclusive: func(ctx context.Context, work func(context.Context) error) error {
			return f.unlessMoving(ctx, func(ctx context.Context) error { return f.exclusive(ctx, "indexes", work) })
		},
		rebuild: func(ctx context.Context, info *session.Info, index types.OID) error {
			return router.RebuildOutdated(ctx, f.router, info, index)
		},
	}
}

// start rebuilds indexes until ctx ends, unless the world has no background work.
func (r *indexRebuilder) start(ctx context.Context, w World, threads *sync.WaitGroup) {
	if !w.Quiet {
		threads.Go(func() { r.run(ctx, w.scheduler) })
	}
}

func (r *indexRebuilder) run(ctx context.Context, scheduler *throttle.Scheduler) {
	r.failures = map[types.OID]rebuildFailure{}
	for retry.Tick(ctx, outdatedEvery) == nil {
		err := optional.Step(r.log, "index rebuilds", func() error {
			if len(r.due(ctx)) == 0 {
				return nil
			}
			r.futile = scheduler.Worker("index rebuild retries", throttle.Check) // so it is listed only where it has work
			if err := r.futile.Wait(ctx); err != nil {
				return err
			}
			return r.exclusive(ctx, r.rebuildDue)
		})
		if err != nil && ctx.Err() == nil {
			r.log.Info("index rebuilds are interrupted", "err", err)
		}
	}
}

// due returns the indexes that this process should try to rebuild now.
func (r *indexRebuilder) due(ctx context.Context) []outdatedIndex {
	if !r.eligible() {
		return nil
	}
	if cat := r.catalog(); cat != nil && cat.Version() != r.version {
		r.version, r.outdated = cat.Version(), findOutdated(ctx, cat)
	}
	return slices.DeleteFunc(slices.Clone(r.outdated), func(x outdatedIndex) bool {
		// An earlier release may have begun the copy.
		beingCopied := x.table.Placement.Shadow != 0 || x.GlobalFilling || x.database.Importing != ""
		needsRouter := x.Global != 0 && !r.global
		return beingCopied || needsRouter || time.Now().Before(r.failures[x.OID].retryAt)
	})
}

func (r *indexRebuilder) rebuildDue(ctx context.Context) error {
	for _, x := range r.due(ctx) {
		began := time.Now()
		err := r.attempt(ctx, x)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		r.report(x, err, time.Since(began))
	}
	return nil
}

// attempt rebuilds an index unless rows conflict in it. That search writes nothing, so it is cheap to repeat. If it fails
// for another reason, the rebuild still finds duplicate keys, but not rows that break an exclusion constraint.
func (r *indexRebuilder) attempt(ctx context.Context, x outdatedIndex) error {
	err := findConflict(ctx, r.host, x)
	if isConflict(err) || err != nil && x.Excludes != nil {
		return err
	}
	local, err := r.host.OpenLocal(ctx, x.database.OID, "", rebuilderName)
	if err != nil {
		return err
	}
	defer local.Close()
	return r.rebuild(ctx, local.Caller().Info, x.OID)
}

// report logs the outcome of an attempt unless it is that of the last one, and schedules the next.
func (r *indexRebuilder) report(x outdatedIndex, err error, took time.Duration) {
	log := r.log.With("database", x.database.Name, "index", x.table.Schema+"."+x.Name)
	if err == nil {
		delete(r.failures, x.OID)
		log.Info("rebuilt an outdated index", "took", took.Round(time.Millisecond))
		return
	}
	if x.Sorts != "" {
		log = log.With("part_of", x.Sorts)
	}
	reason := err.Error()
	if isConflict(err) {
		reason = conflictAdvice(err)
	}
	if reason == r.failures[x.OID].reason {
		r.futile.Charge(throttle.Cost{Time: took})
	} else {
		log.Warn("an outdated index is not rebuilt yet", "reason", reason)
	}
	r.failures[x.OID] = rebuildFailure{reason, time.Now().Add(rebuildPause)}
}

// findOutdated lists the outdated indexes of all databases.
func findOutdated(ctx context.Context, cat *catalog.Catalog) (found []outdatedIndex) {
	for rel := range cat.Relations() {
		if rel.Kind != catalog.KindTable || rel.Hidden || rel.Local() {
			continue
		}
		for _, x := range rel.Indexes {
			if _, plain := x.Columns(); x.FixedRounding || plain && x.Where == "" {
				continue
			}
			compiled, err := exec.CompileIndex(ctx, rel, x, tablecodec.IndexEnv(cat, rel))
			if err == nil && compiled.Outdated { // checkDefinitions reports an invalid one
				found = append(found, outdatedIndex{x, rel, cat.In(rel.Database).Database()})
			}
		}
	}
	return found
}

// findConflict searches an index's table for rows that break its unique key or exclusion constraint, and returns
// 23505 or 23P01 with their key. It evaluates the expressions as the table's owner.
func findConflict(ctx context.Context, host *session.Host, x outdatedIndex) error {
	if !x.Unique && x.Excludes == nil || x.table.Partitioned() {
		return nil
	}
	local, err := host.OpenLocal(ctx, x.database.OID, "", rebuilderName)
	if err != nil {
		return err
	}
	defer local.Close()
	if err := local.Exec(ctx, "BEGIN; SET LOCAL enable_seqscan = on"); err != nil {
		return err
	}
	for _, k := range x.table.Constraints {
		if k.Kind == 'x' && k.Index == x.OID {
			return local.ValidateKey(ctx, catalog.ForeignRef{Table: x.table.OID, Constraint: k.OID})
		}
	}
	return local.AsOwner(x.table, func() error {
		rows, err := local.Query(ctx, repair.DuplicatesQuery(x.table, x.Index)+" LIMIT 1")
		if err != nil || len(rows) == 0 {
			return err
		}
		var names, values []string
		for i, key := range x.Keys {
			if key.Column != 0 {
				names = append(names, x.table.Columns[key.Column-1].Name)
			} else {
				names = append(names, key.Shown())
			}
			values = append(values, *cmp.Or(rows[0][i], new("null")))
		}
		return types.Errorf("23505", "index %q has duplicates", x.Name).
			WithDetail("Key (%s)=(%s) is duplicated.", strings.Join(names, ", "), strings.Join(values, ", "))
	})
}

func isConflict(err error) bool {
	e, ok := errors.AsType[*types.Error](err)
	return ok && (e.Code == "23505" || e.Code == "23P01")
}

func conflictAdvice(err error) string {
	return types.AsError(err).Detail + " Delete or change all but one of these rows; the rebuild then finishes by itself"
}

// checkOutdatedKeys names a key for each outdated index whose rebuild waits for the user.
func checkOutdatedKeys(ctx context.Context, outdated []outdatedIndex, host *session.Host) (out []admin.Checked) {
	for _, x := range outdated {
		if err := findConflict(ctx, host, x); isConflict(err) { // checkDefinitions lists the index in any case
			out = append(out, admin.Checked{
				Database: x.database.Name, Table: x.table.Schema + "." + x.table.Name, Index: x.table.Declared(x.Index).Name,
				Result: admin.Different, Detail: conflictAdvice(err),
			})
		}
	}
	return out
}
