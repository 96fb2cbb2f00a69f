package router

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// TableChecks holds the check results of a table and of its global indexes' hidden tables, by OID, summed
// over all shards.
type TableChecks map[types.OID]*exec.TableCheck

// Check compares each table with its indexes, global indexes and boundary replicas, at one snapshot for each
// table, and passes the results to each. It skips a table that is dropped meanwhile.
func (r *Router) Check(ctx context.Context, each func(*catalog.Relation, TableChecks)) error {
	for rel := range r.Catalog().Relations() {
		if rel.Kind != catalog.KindTable || rel.Hidden || rel.Local() {
			continue
		}
		t := &trainer{r: r, rel: rel}
		found, err := t.check(ctx)
		for tries := 0; err != nil; tries++ {
			if tries == moveTries || !t.prepareRetry(ctx, err) {
				break
			}
			found, err = t.check(ctx)
		}
		if _, exists := r.Catalog().ByOID(rel.OID); !exists {
			continue
		}
		if err != nil {
			return clientError(err)
		}
		each(t.rel, found)
	}
	return nil
}

// check runs checkTable, and returns errStaleCatalog after updating t.rel if the table's global indexes have
// changed. Shards compute the keys of the global indexes that they have at the snapshot, which an outdated
// definition would compare with the wrong hidden tables.
func (t *trainer) check(ctx context.Context) (TableChecks, error) {
	found, err := t.r.checkTable(ctx, t.rel)
	if err == nil {
		_, err = t.r.refreshCatalog(ctx)
	}
	if err != nil {
		return nil, err
	}
	sameKeys := func(a, b *catalog.Index) bool { return a.Global == b.Global && a.GlobalFilling == b.GlobalFilling }
	if now, ok := t.r.Catalog().ByOID(t.rel.OID); ok && !slices.EqualFunc(now.AllIndexes(), t.rel.AllIndexes(), sameKeys) {
		t.rel = now
		return nil, errStaleCatalog
	}
	return found, nil
}

func (r *Router) checkTable(ctx context.Context, rel *catalog.Relation) (TableChecks, error) {
	s, err := (&Placements{r: r}).pinned(ctx, rel.Database)
	if err != nil {
		return nil, err
	}
	found := TableChecks{rel.OID: {}}
	for _, x := range rel.AllIndexes() {
		if x.Global != 0 {
			found[x.Global] = &exec.TableCheck{}
		}
	}
	w := s.newBatch()
	for _, id := range serving(s.m) {
		for oid, all := range found {
			addCheck(w, id, shardproto.CheckTable, nil, all.Add, oidParam(oid))
		}
	}
	if err := w.run(ctx, false); err != nil {
		return nil, err
	}
	found[rel.OID].Copies, err = s.checkReplicas(ctx, rel)
	return found, err
}

// pinned returns an internal statement that reads a database at a pinned snapshot of all shards. It fails
// with 57P03 if a shard does not answer.
func (p *Placements) pinned(ctx context.Context, database types.OID) (*statement, error) {
	m, err := p.r.clusterMap()
	if err != nil {
		return nil, err
	}
	at, reported, err := p.r.snapshot(ctx)
	if err != nil {
		return nil, err
	}
	for _, id := range serving(m) {
		if _, ok := reported[id]; !ok {
			return nil, types.Errorf("57P03", "shard %d does not answer", id)
		}
	}
	tx := p.r.internal(database)
	return &statement{t: tx, r: p.r, m: m, settings: tx.settings(), at: at, mode: shardproto.Pinned}, nil
}

// addCheck adds a read-only query that returns JSON to w, and passes the decoded result to got.
func addCheck[T any](w *writeBatch, id cluster.ShardID, query string, cells shardproto.Cells, got func(T), params ...remote.Param) {
	w.reads = true
	w.add(id, remote.Statement{SQL: query, Result: remote.Binary, Params: params}, cells, func(a answer) error {
		var found T
		err := json.Unmarshal(a.rows[0][0], &found)
		got(found)
		return err
	})
}

// checkReplicas compares a table's boundary replicas with their rows, in batches. It returns nil for replicas
// from before a failover, which may differ and which nobody reads.
func (s *statement) checkReplicas(ctx context.Context, rel *catalog.Relation) (*exec.CopyCheck, error) {
	p, err := s.r.placer(s.m, rel)
	if err != nil || p.Borders() == nil || rel.Placement.BordersTerms != termsOf(s.m) {
		return nil, err
	}
	all := &exec.CopyCheck{}
	for _, o := range s.m.CellSets[rel.Space()].Cells {
		var some placement.BorderRows
		for more := p.Borders().Has(o.Cell); more; more = some.Next != nil {
			w := s.newBatch()
			addCheck(w, o.Shard, shardproto.ListCopies, shardproto.Cells{rel.OID: {o.Cell}}, func(next placement.BorderRows) { some = next },
				oidParam(rel.OID), bigParam(int64(o.Cell)), bytesParam(some.Next))
			if err := w.run(ctx, false); err != nil {
				return nil, err
			}
			if err := s.checkOriginals(ctx, rel, o.Cell, some.Copies, all); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

// checkOriginals sends some replicas of a boundary cell to the shards of their original rows for comparison,
// and adds the results to all.
func (s *statement) checkOriginals(ctx context.Context, rel *catalog.Relation, border uint32, copies []placement.Copy, all *exec.CopyCheck) error {
	w := s.newBatch()
	err := s.groupReplicas(rel, copies, func(t target, list remote.Param) {
		addCheck(w, t.shard, shardproto.CheckCopies, t.cells, all.Add, oidParam(rel.OID), bigParam(int64(border)), list)
	})
	if err != nil {
		return err
	}
	return w.run(ctx, false)
}
