package router

import (
	"context"
	"slices"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// indexMender makes a global index match its table while clients write. It deletes the entries that no row
// accounts for, and then adds the missing entries, whose keys the deleted ones may have occupied.
//
// An entry may hold only digests, so the mender cannot look its row up. Instead it scans the table, and
// collects the hashes of the entries that the rows should have. It then deletes each entry whose hash it has
// not collected, unless the entry was written after the scan began. That is safe: an older entry is valid only
// if its row stayed in place throughout, and then the scan has seen the row.
type indexMender struct {
	repairs
	rel   *catalog.Relation
	index *catalog.Index
	// stepTimeout bounds each batch of rows, which waits for their locks. 0 means no bound.
	stepTimeout time.Duration

	byValue    bool  // see hashOf; it must not change between the walks of a pass
	duplicates int64 // rows whose key has the entry of another row
	first      error // 23505 for one of them
}

// mendHashes bounds the entry hashes that an indexMender holds in memory, at 8 bytes each. A larger index
// takes several passes.
var mendHashes = threshold.Of[int64]("router.mendHashes", 16<<20, 256, 4096)

// mendTries bounds the attempts to repair a global index. An attempt fails only if a client meanwhile deletes a
// row that had lost its entry, which removes the entry of another row with the same key.
const mendTries = 3

// globalFault describes how the global index of x differs from the table, or returns "".
func (c TableChecks) globalFault(rel *catalog.Relation, x *catalog.Index) string {
	found := c[rel.OID].Index(x.OID)
	global := &exec.IndexCheck{Keys: found.Keys, KeySum: found.KeySum, KeySumToValues: found.KeySumToValues}
	if faults := global.Faults(c[x.Global]); len(faults) > 0 {
		return faults[0]
	}
	return ""
}

// run repairs the index, given the results of a check of its table. Afterwards the index lacks only the entries
// of rows with duplicate keys, which m.duplicates counts. It marks a faulty index as damaged in the catalog
// before the repair, and clears the mark only if no duplicates remain.
func (m *indexMender) run(ctx context.Context, checks TableChecks) error {
	faulty := checks.globalFault(m.rel, m.index) != ""
	if faulty && !m.index.GlobalDamaged {
		if err := m.mark(ctx, ddl.MarkDamaged); err != nil {
			return err
		}
	}
	if err := m.mend(ctx, checks); err != nil || m.duplicates > 0 || !faulty && !m.index.GlobalDamaged {
		return err
	}
	return m.mark(ctx, ddl.MarkSound)
}

func (m *indexMender) mark(ctx context.Context, kind ddl.StepKind) error {
	_, err := m.p.apply(ctx, ddl.Step{Kind: kind, Table: m.rel.OID, Index: m.index.OID}, 0)
	if err == nil {
		_, err = m.p.r.refreshCatalog(ctx)
	}
	return err
}

func (m *indexMender) mend(ctx context.Context, checks TableChecks) (err error) {
	m.byValue = m.p.r.o.protocol() >= protocol.ValueSums
	for range mendTries {
		if checks.globalFault(m.rel, m.index) == "" {
			return nil
		}
		passes := uint64(checks[m.rel.OID].Rows/mendHashes + 1)
		for pass := range passes {
			if err := m.dropStale(ctx, func(hash uint64) bool { return hash%passes == pass }); err != nil {
				return err
			}
		}
		if err := m.addMissing(ctx); err != nil || m.duplicates > 0 {
			return err
		}
		if checks, err = m.check(ctx, m.rel); err != nil {
			return err
		}
	}
	if fault := checks.globalFault(m.rel, m.index); fault != "" {
		return types.Errorf("XX001", "could not rebuild index %q: %s", m.index.Name, fault)
	}
	return nil
}

// hashOf identifies an entry as the shards' checks do. Those of release 0.7.0 compare its stored form, so they are
// content only once an entry that is spelled otherwise than its row has been written again.
func (m *indexMender) hashOf(k *globalIndex, entry types.Row) uint64 {
	if !m.byValue {
		return exec.SumRow(types.AppendRow(nil, columnTypes(k.tableSQL.rel), entry))
	}
	return exec.SumValues(entry)
}

// dropStale deletes the index entries that no row accounts for, among those whose hashes inPass accepts.
func (m *indexMender) dropStale(ctx context.Context, inPass func(hash uint64) bool) error {
	var began hlc.Timestamp
	err := m.retried(ctx, func() error {
		s, err := m.p.pinned(ctx, m.rel.Database)
		if err == nil {
			began = s.at
		}
		return err
	})
	if err != nil {
		return err
	}
	var wanted []uint64
	err = m.walk(ctx, m.rel.OID, func(ctx context.Context, s *statement, k *globalIndex, rows []placed) error {
		for _, p := range rows {
			entry, err := k.index.KeyRow(p.row, p.unit.N)
			if err != nil {
				return err
			}
			if hash := m.hashOf(k, entry); entry != nil && inPass(hash) {
				wanted = append(wanted, hash)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	slices.Sort(wanted)
	return m.walk(ctx, m.index.Global, func(ctx context.Context, s *statement, k *globalIndex, entries []placed) error {
		w := s.newBatch()
		for _, e := range entries {
			hash := m.hashOf(k, e.row)
			if _, hasRow := slices.BinarySearch(wanted, hash); hasRow || !inPass(hash) || e.written > began {
				continue
			}
			at, err := s.place(k.tableSQL.rel, []types.Row{e.row})
			if err != nil {
				return err
			}
			k.remove(w, entry{placed: at[0]})
		}
		return w.run(ctx, false)
	})
}

func (m *indexMender) addMissing(ctx context.Context) error {
	seen := map[string]bool{} // a batch may run again
	m.duplicates, m.first = 0, nil
	return m.walk(ctx, m.rel.OID, func(ctx context.Context, s *statement, k *globalIndex, rows []placed) error {
		return enterRows(ctx, s, k, rows, func(p placed) error {
			if id := string(exec.KeyID(types.Row{types.Int(int64(p.unit.N)), types.Text(sqlOf(k.rel).keyOf(p.row))})); !seen[id] {
				if seen[id] = true; m.first == nil {
					m.first = exec.DuplicatedKey(k.rel, k.index, p.row)
				}
				m.duplicates++
			}
			return nil
		})
	})
}

// walk scans and locks the rows of the table, or the entries of the index, in batches, and passes them to
// visit with their write times.
func (m *indexMender) walk(ctx context.Context, table types.OID, visit func(context.Context, *statement, *globalIndex, []placed) error) error {
	w := &walk{p: m.p, table: table, dated: true, visit: func(ctx context.Context, s *statement, _ *catalog.Relation, rows []placed) error {
		k, err := globalIndexOf(ctx, s, m.rel.OID, m.index.OID)
		if err != nil {
			return err
		}
		if k.index.Global != m.index.Global {
			return types.Errorf("55000", "index %q has changed while it was rebuilt", m.index.Name)
		}
		return visit(ctx, s, k, rows)
	}}
	for !w.done {
		if err := m.step(ctx, w); err != nil {
			return err
		}
	}
	return nil
}

func (m *indexMender) step(ctx context.Context, w *walk) error {
	if m.stepTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, m.stepTimeout, errOpenTransaction)
		defer cancel()
	}
	return w.step(ctx, walkRows)
}

// rebuildGlobalIndex checks and repairs a complete global index for REINDEX CONCURRENTLY. It fails with 23505
// if rows have duplicate keys.
func rebuildGlobalIndex(ctx context.Context, p *Placements, rel *catalog.Relation, x *catalog.Index) error {
	m := &indexMender{repairs: repairs{p}, rel: rel, index: x}
	checks, err := m.check(ctx, rel)
	if err == nil {
		err = m.run(ctx, checks)
	}
	if err == nil {
		return m.first
	}
	return err
}
