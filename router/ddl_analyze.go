package router

import (
	"context"
	"encoding/json"
	"errors"
	"strings"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/samplesize"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// sampleRows is the size of ANALYZE's sample of a table, over all shards together.
const sampleRows = 30_000

// analyze runs ANALYZE. For each table it combines row samples from the shards into statistics, and writes
// these to all shards in a separate transaction.
func (t *Tx) analyze(ctx context.Context, x *sql.Analyze) error {
	cat, info := t.Catalog(), t.o.Info
	list, err := ddl.Analyzed(cat, x, info.User(), info.SearchPath(), info.Notice)
	if err != nil {
		return err
	}
	name, _ := info.Setting("application_name")
	auto := strings.EqualFold(name, session.AutoAnalyzeName)
	for _, rel := range list {
		if _, committed := t.r.Catalog().ByOID(rel.OID); !committed {
			continue // its creation may be rolled back; auto-analyze handles it after the commit
		}
		if err := t.analyzeTable(ctx, x, rel, auto); err != nil {
			return err
		}
	}
	return t.r.reload(ctx, 0)
}

// analyzeTable samples one table and stores its statistics. auto marks an ANALYZE that no client has
// requested.
func (t *Tx) analyzeTable(ctx context.Context, x *sql.Analyze, rel *catalog.Relation, auto bool) error {
	if auto { // the shards charge its samples
		backgroundJob{o: &t.r.o}.awaitShards(ctx)
	}
	reserved, err := samplesize.Reserve(ctx, t.Catalog(), rel, sampleRows)
	if err != nil {
		return err
	}
	defer reserved.Release()
	samples, err := t.Catalog().SampleLeaves(rel, sampleRows, func(leaf *catalog.Relation, want int) ([]*catalog.Sample, error) {
		return t.samples(ctx, leaf, reserved.Rows(want), auto)
	})
	if err != nil {
		return err
	}
	return t.r.setStatistics(ctx, ddl.StatisticsOf(t.Catalog(), x, rel, samples, auto))
}

// samples draws about want rows of a table from its shards in parallel. It sees the transaction's own writes.
func (t *Tx) samples(ctx context.Context, rel *catalog.Relation, want int, background bool) (out []*catalog.Sample, err error) {
	m, err := t.r.clusterMap()
	if err != nil {
		return nil, err
	}
	ids := serving(m)
	if rel.Placement.Strategy == catalog.Reference {
		ids = ids[:1]
	}
	w := (&statement{t: t, r: t.r, m: m, settings: t.settings(), background: background}).newBatch()
	w.reads = true
	for _, id := range ids {
		w.add(id, remote.Statement{SQL: shardproto.SampleTable, Result: remote.Binary, Params: []remote.Param{
			param(types.T(types.OIDOID), types.Int(int64(rel.OID))), param(types.T(types.Int4OID), types.Int(int64(max(want/len(ids), 1)))),
		}}, nil, func(a answer) error {
			s, err := catalog.DecodeSample(rel, a.rows[0][0])
			out = append(out, s)
			return err
		})
	}
	return out, w.run(ctx, false)
}

// setStatistics writes a table's statistics to all shards in one internal transaction, retrying transient
// errors.
func (r *Router) setStatistics(ctx context.Context, s *catalog.Statistics) error {
	value, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return r.retryTransient(ctx, func() error {
		m, err := r.clusterMap()
		if err != nil {
			return err
		}
		tx := r.internal(0)
		tx.statistics = true
		w := (&statement{t: tx, r: r, m: m, settings: tx.settings()}).newBatch()
		w.copies = true // lock the first shard first, since the deadlock detector does not watch this transaction
		for _, id := range serving(m) {
			w.add(id, remote.Statement{
				SQL:    shardproto.SetStatistics,
				Params: []remote.Param{param(types.T(types.ByteaOID), types.Bytes(value))},
			}, nil, nil)
		}
		if err := w.run(ctx, false); err != nil {
			return errors.Join(err, tx.Rollback(ctx))
		}
		return tx.Commit(ctx)
	})
}

// updateStatistics applies note to a copy of a table's newest statistics, and stores the result on all
// shards. It stores nothing if the table has no statistics or note returns false.
func (r *Router) updateStatistics(ctx context.Context, table types.OID, note func(*catalog.Statistics) bool) error {
	if err := r.RenewStatistics(ctx); err != nil {
		return err
	}
	known := r.Catalog().Statistics(table)
	if known == nil {
		return nil
	}
	next := *known
	if next.Noted = r.Catalog().LastAnalyze() + 1; !note(&next) {
		return nil
	}
	if err := r.setStatistics(ctx, &next); err != nil {
		return err
	}
	return r.RenewStatistics(ctx)
}

// RenewStatistics reloads the catalog, to pick up statistics that another router has stored.
func (r *Router) RenewStatistics(ctx context.Context) error { return r.reload(ctx, 0) }

// Spread reports whether the cluster has more than one serving shard.
func (r *Router) Spread() bool {
	m, err := r.clusterMap()
	return err == nil && len(serving(m)) > 1
}
