package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/repair"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// NewRepairs returns the router's implementation of repair.Shards: the steps of a repair that read and write
// shards.
func NewRepairs(p *Placements) repair.Shards { return repairs{p} }

type repairs struct{ p *Placements }

// retried runs f until it succeeds, fails with an error that is not retryable, or Limits.Hold has passed.
func (x repairs) retried(ctx context.Context, f func() error) error {
	for limit := time.Now().Add(x.p.r.o.Limits.Hold); ; {
		err := f()
		if err == nil || time.Now().After(limit) || !x.p.retryable(ctx, err) {
			return clientError(err)
		}
	}
}

// transaction runs f in an internal transaction and commits it, with retries.
func (x repairs) transaction(ctx context.Context, database types.OID, f func(context.Context, *statement) error) error {
	r := x.p.r
	return x.retried(ctx, func() error {
		m, err := r.clusterMap()
		if err != nil {
			return err
		}
		tx := r.internal(database)
		s := &statement{t: tx, r: r, m: m, settings: tx.settings()}
		working, done := s.watched(ctx)
		defer s.cancel(nil)
		err = deadlocked(working, f(working, s))
		if done(); err != nil {
			return errors.Join(err, tx.Rollback(context.WithoutCancel(ctx)))
		}
		return tx.Commit(ctx)
	})
}

// lockOnAll runs a locking statement on one shard after the other, in the ascending order that prevents
// deadlocks.
func lockOnAll(ctx context.Context, s *statement, lock remote.Statement) error {
	for _, id := range serving(s.m) {
		w := s.newBatch()
		w.add(id, lock, nil, nil)
		if err := w.run(ctx, false); err != nil {
			return err
		}
	}
	return nil
}

// shardCatalog is a shard with the summary of its catalog.
type shardCatalog struct {
	id cluster.ShardID
	shardproto.CatalogSummary
}

// summaries returns the catalog summaries of the serving shards, the most complete shard first: one without a
// pending loss, or else the one whose log has survived furthest.
func (x repairs) summaries(ctx context.Context, m *cluster.Map, pending []repair.Loss) ([]shardCatalog, error) {
	all := make([]shardCatalog, len(serving(m)))
	err := eachShard(m, func(i int, id cluster.ShardID) error {
		text, err := x.p.r.queryValue(ctx, primaryOf(id), shardproto.SummarizeCatalog)
		if all[i].id = id; err == nil {
			all[i].CatalogSummary, err = shardproto.ParseCatalogSummary(text)
		}
		return err
	})
	completeTo := func(s shardCatalog) uint64 {
		if slices.ContainsFunc(pending, func(l repair.Loss) bool { return l.Shard == s.id }) {
			return s.LostAfter
		}
		return math.MaxUint64
	}
	slices.SortStableFunc(all, func(a, b shardCatalog) int {
		return cmp.Or(cmp.Compare(completeTo(b), completeTo(a)), cmp.Compare(a.LostAt, b.LostAt))
	})
	return all, err
}

// compareCatalogs returns the shard with the newest catalog, and those whose catalog differs from it.
func (x repairs) compareCatalogs(ctx context.Context, m *cluster.Map) (source shardCatalog, others []cluster.ShardID, err error) {
	all, err := x.summaries(ctx, m, nil)
	if err != nil {
		return source, nil, err
	}
	source = slices.MaxFunc(all, func(a, b shardCatalog) int { return cmp.Compare(a.Version, b.Version) })
	for _, s := range all {
		if s.Version != source.Version || s.Digest != source.Digest {
			others = append(others, s.id)
		}
	}
	slices.Sort(others)
	return source, others, nil
}

// Catalogs compares the shards' catalogs and, with mend, gives all of them the newest. Catalogs also differ
// for a moment while DDL commits, so a difference is confirmed under the catalog lock. It implements
// repair.Shards.
func (x repairs) Catalogs(ctx context.Context, mend bool, record func([]repair.Finding) error) (found []repair.Finding, err error) {
	err = x.transaction(ctx, 0, func(ctx context.Context, s *statement) error {
		found = []repair.Finding{{Step: repair.Catalog, Result: repair.Equal}}
		source, others, err := x.compareCatalogs(ctx, s.m)
		if err == nil && len(others) > 0 {
			if err = lockOnAll(ctx, s, remote.Statement{SQL: shardproto.LockCatalog}); err == nil {
				source, others, err = x.compareCatalogs(ctx, s.m)
			}
		}
		if err != nil || len(others) == 0 {
			return err
		}
		found[0].Result, found[0].Detail = repair.Planned, fmt.Sprintf("%s another catalog than shard %d", shardsHave(others), source.id)
		if !mend {
			return nil
		}
		damage, err := x.spreadCatalog(ctx, s, source, others)
		found[0].Result = repair.Repaired
		found = append(found, damage...)
		if err != nil {
			return err
		}
		return record(damage)
	})
	if err == nil {
		_, err = x.p.r.refreshCatalog(ctx)
	}
	return found, err
}

// MarkRebuilt marks tables of branches as rebuilt in the catalog: each table for which found has a finding that
// the table itself, or its whole branch, was rebuilt. It implements repair.Shards.
func (x repairs) MarkRebuilt(ctx context.Context, found []repair.Finding) error {
	cat := x.p.r.Catalog()
	rebuilt := func(rel *catalog.Relation) bool {
		own := repair.About(repair.Catalog, cat, rel, shardproto.RebuiltBranch)
		return slices.ContainsFunc(found, func(f repair.Finding) bool {
			return f.Name == own.Name && f.Database == own.Database && (f.Table == own.Table || f.Table == "")
		})
	}
	// Skip tables that are marked already: that step would make no new catalog version, and its commit would
	// wait for one.
	unmarked := func(rel *catalog.Relation) bool {
		return cat.BaseOf(rel) != 0 && !cat.BranchOf(rel).Tables[rel.OID].Rebuilt
	}
	return x.eachTable(func(rel *catalog.Relation) bool { return unmarked(rel) && rebuilt(rel) }, func(rel *catalog.Relation) error {
		_, err := x.p.apply(ctx, ddl.Step{Kind: ddl.MarkRebuilt, Table: rel.OID}, 0)
		return err
	})
}

// AbortChanges aborts all placement changes in progress, whose shadows may lack lost rows. A user's change is
// recorded as a conflict; an automatic one restarts by itself. It implements repair.Shards.
func (x repairs) AbortChanges(ctx context.Context, record func([]repair.Finding) error) (found []repair.Finding, err error) {
	err = x.eachTable(func(rel *catalog.Relation) bool { return rel.Placement.Shadow != 0 }, func(rel *catalog.Relation) error {
		f := repair.About(repair.Catalog, x.p.r.Catalog(), rel, "(placement change)")
		f.Result, f.Detail = repair.Repaired, "the change was aborted, because its copy may lack lost rows"
		if shadow, ok := x.p.r.Catalog().ByOID(rel.Placement.Shadow); ok && !shadow.Transition.Automatic {
			f.Result, f.Once, f.Detail, f.Inspect = repair.Conflict, true, f.Detail+"; start it again", "SELECT * FROM helios.tables"
		}
		if found = append(found, f); f.Once {
			if err := record([]repair.Finding{f}); err != nil {
				return err
			}
		}
		return x.p.transition(ctx, ddl.AbortChange, rel.Placement.Shadow, rel.OID, 0, func(*catalog.Transition) {})
	})
	return found, err
}

func shardsHave(ids []cluster.ShardID) string {
	if len(ids) == 1 {
		return fmt.Sprintf("shard %d has", ids[0])
	}
	return fmt.Sprintf("shards %v have", ids)
}

// spreadCatalog replaces the catalog on the shards in others with that of source, and returns the damage that
// the shards report. All shards commit the catalog under a new version.
func (x repairs) spreadCatalog(ctx context.Context, s *statement, source shardCatalog, others []cluster.ShardID) (found []repair.Finding, err error) {
	text, err := s.r.queryValue(ctx, primaryOf(source.id), shardproto.CatalogAt(hlc.Timestamp(source.Version)))
	if err != nil {
		return nil, err
	}
	cat, err := parseCatalog(text)
	if err != nil {
		return nil, err
	}
	w := s.newBatch()
	for _, id := range serving(s.m) {
		rows := ""
		if slices.Contains(others, id) {
			rows = text
		}
		w.add(id, remote.Statement{SQL: shardproto.AdoptCatalog, Params: []remote.Param{textParam(rows), bigParam(int64(s.m.Ownership))}}, nil, func(a answer) error {
			damage, err := repair.Damaged(cat, id, a.rows[0][0])
			found = append(found, damage...)
			return err
		})
	}
	s.t.ddl = true
	err = w.run(ctx, false)
	return found, err
}

// eachTable calls f with each ordinary table that wanted accepts. It ignores the error of a table that is
// dropped meanwhile.
func (x repairs) eachTable(wanted func(*catalog.Relation) bool, f func(*catalog.Relation) error) error {
	for rel := range x.p.r.Catalog().Relations() {
		if rel.Kind != catalog.KindTable || rel.Hidden || rel.Local() || rel.Partitioned() || !wanted(rel) {
			continue
		}
		if err := f(rel); err != nil {
			if _, exists := x.p.r.Catalog().ByOID(rel.OID); exists {
				return fmt.Errorf("table %q: %w", rel.Name, err)
			}
		}
	}
	return nil
}

// GlobalIndexes compares each global unique index with its table and, with mend, repairs it. Duplicate keys
// are reported as conflicts. It implements repair.Shards.
func (x repairs) GlobalIndexes(ctx context.Context, mend bool) (found []repair.Finding, err error) {
	hasGlobal := func(rel *catalog.Relation) bool {
		return slices.ContainsFunc(rel.AllIndexes(), (*catalog.Index).Gathered)
	}
	err = x.eachTable(hasGlobal, func(rel *catalog.Relation) error {
		var checks TableChecks
		t := &trainer{r: x.p.r, rel: rel}
		err := x.retried(ctx, func() (err error) { checks, err = t.check(ctx); return err })
		rel = t.rel
		for _, index := range rel.AllIndexes() {
			if err != nil || !index.Gathered() || index.Filling {
				continue
			}
			f := repair.About(repair.GlobalIndexes, x.p.r.Catalog(), rel, rel.Declared(index).Name)
			if f.Detail = checks.globalFault(rel, index); f.Detail == "" && index.GlobalDamaged {
				f.Detail = "the index is marked as damaged"
			}
			if f.Detail != "" {
				f.Result = repair.Planned
			}
			if f.Detail != "" && mend {
				m := &indexMender{repairs: x, rel: rel, index: index}
				f.Result, err = repair.Repaired, m.run(ctx, checks)
				if m.duplicates > 0 {
					f.Result, f.Rows, f.Inspect = repair.Conflict, m.duplicates, repair.DuplicatesQuery(rel, rel.Declared(index))
					f.Detail = fmt.Sprintf("%d rows have the key of another row", m.duplicates)
				}
			}
			found = append(found, f)
		}
		return err
	})
	return found, err
}

// check runs checkTable on a table, with retries.
func (x repairs) check(ctx context.Context, rel *catalog.Relation) (checks TableChecks, err error) {
	err = x.retried(ctx, func() (err error) {
		checks, err = x.p.r.checkTable(ctx, rel)
		return err
	})
	return checks, err
}
