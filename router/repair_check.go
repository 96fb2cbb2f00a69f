package router

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/types"
)

// TableChecks are what all shards together have found of a table and its key tables, by
// number.
type TableChecks map[types.OID]*exec.TableCheck

// Check compares each table with its indexes, key tables and copies of border rows, at a snapshot
// of its own, and passes on what was found. It leaves out a table that is dropped meanwhile.
func (r *Router) Check(ctx context.Context, each func(*catalog.Relation, TableChecks)) error {
	for rel := range r.Catalog().Relations() {
		if rel.Kind != catalog.KindTable || rel.Hidden || rel.Local() {
			continue
		}
		t := &trainer{r: r, rel: rel}
		found, err := t.check(ctx)
		for tries := 0; err != nil; tries++ {
			if tries == moveTries || !t.again(ctx, err) {
				break
			}
			found, err = t.check(ctx)
		}
		if _, exists := r.Catalog().ByOID(rel.OID); !exists {
			continue
		}
		if err != nil {
			return public(err)
		}
		each(t.rel, found)
	}
	return nil
}

// check is checkTable for a table whose definition may be outdated. Shards compute the keys of the global
// indexes that they have at the snapshot, which an earlier definition would compare with other key tables.
func (t *trainer) check(ctx context.Context) (TableChecks, error) {
	found, err := t.r.checkTable(ctx, t.rel)
	if err == nil {
		_, err = t.r.renew(ctx)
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
	w := s.newWork()
	for _, id := range serving(s.m) {
		for oid, all := range found {
			addCheck(w, id, shardproto.CheckTable, nil, all.Add, oidParam(oid))
		}
	}
	if err := w.run(ctx, false); err != nil {
		return nil, err
	}
	found[rel.OID].Copies, err = s.checkCopies(ctx, rel)
	return found, err
}

// pinned returns a statement that reads a database on all shards, at a snapshot that leaves none out.
func (p *Placements) pinned(ctx context.Context, database types.OID) (*statement, error) {
	m, err := p.r.clusterMap()
	if err != nil {
		return nil, err
	}
	at, told, err := p.r.snapshot(ctx)
	if err != nil {
		return nil, err
	}
	for _, id := range serving(m) {
		if _, ok := told[id]; !ok {
			return nil, types.Errorf("57P03", "shard %d does not answer", id)
		}
	}
	tx := p.r.internal(database)
	return &statement{t: tx, r: p.r, m: m, settings: tx.settings(), at: at, mode: shardproto.Pinned}, nil
}

// addCheck adds the call of a function that reads, and tells in JSON what it has found.
func addCheck[T any](w *work, id cluster.ShardID, query string, cells shardproto.Cells, got func(T), params ...remote.Param) {
	w.reads = true
	w.add(id, remote.Statement{SQL: query, Result: remote.Binary, Params: params}, cells, func(a answer) error {
		var found T
		err := json.Unmarshal(a.rows[0][0], &found)
		got(found)
		return err
	})
}

// checkCopies compares the copies in the border cells of a table with their rows, some at a time.
// Those from before a failover may differ, and nobody reads them.
func (s *statement) checkCopies(ctx context.Context, rel *catalog.Relation) (*exec.CopyCheck, error) {
	p, err := s.r.placer(s.m, rel)
	if err != nil || p.Borders() == nil || rel.Placement.BordersTerms != termsOf(s.m) {
		return nil, err
	}
	all := &exec.CopyCheck{}
	for _, o := range s.m.CellSets[rel.Space()].Cells {
		var some placement.BorderRows
		for more := p.Borders().Has(o.Cell); more; more = some.Next != nil {
			w := s.newWork()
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

// checkOriginals has the shards of their rows look at some copies of a border cell.
func (s *statement) checkOriginals(ctx context.Context, rel *catalog.Relation, border uint32, copies []placement.Copy, all *exec.CopyCheck) error {
	w := s.newWork()
	err := s.dealCopies(rel, copies, func(t target, list remote.Param) {
		addCheck(w, t.shard, shardproto.CheckCopies, t.cells, all.Add, oidParam(rel.OID), bigParam(int64(border)), list)
	})
	if err != nil {
		return err
	}
	return w.run(ctx, false)
}
