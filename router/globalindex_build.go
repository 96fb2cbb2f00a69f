package router

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// buildGlobalIndex backfills the global unique index of CREATE INDEX CONCURRENTLY, if it has one. All writers
// must already be maintaining that index.
//
// Until the backfill reaches a row, another row can take its key, and deleting the first then removes
// the entry of the second. But an entry always belongs to a row with its key, so the index is complete
// and has no duplicate once it has as many entries as rows need. The backfill repeats until then.
func buildGlobalIndex(ctx context.Context, p *Placements, info *session.Info, index types.OID) error {
	var progress *session.IndexProgress
	defer func() { progress.End() }()
	for filled := false; ; {
		cat := p.r.Catalog()
		entry, ok := cat.ByOID(index)
		if !ok {
			if changed, err := p.r.refreshCatalog(ctx); err != nil || !changed {
				return cmp.Or(err, errIndexDropped())
			}
			continue
		}
		rel, _ := cat.ByOID(entry.Parent)
		x, _ := rel.IndexByOID(index)
		if x.Gathered() && !x.Filling {
			return rebuildGlobalIndex(ctx, p, rel, x)
		} else if !x.Filling || x.Global == 0 {
			return nil
		}
		enter := func(ctx context.Context, s *statement, rel *catalog.Relation, rows []placed) error {
			k, err := globalIndexOf(ctx, s, rel.OID, index)
			if err != nil {
				return err
			}
			return enterRows(ctx, s, k, rows, func(p placed) error { return exec.DuplicatedKey(rel, k.index, p.row) })
		}
		progress = info.BeginIndexBuild(rel.OID, index, true)
		for w := (&walk{p: p, table: rel.OID, visit: enter}); !filled && !w.done; {
			if err := w.step(ctx, walkRows); err != nil {
				return err
			}
			progress.Scanned(w.rows)
		}
		counts, err := p.countBoth(ctx, rel.OID, whereIndexed(rel, x), x.Global)
		switch filled = err != nil; {
		case err == nil && counts[0] == counts[1]:
			return nil
		case err == nil && counts[0] < counts[1]:
			return types.Errorf("XX001", "index %q has %d entries for %d rows", x.Name, counts[1], counts[0]).WithHint("Run REINDEX.")
		case err != nil && !p.retryable(ctx, err):
			return err
		}
	}
}

func errIndexDropped() error {
	return types.Errorf("42704", "the index was dropped while it was built")
}

// whereIndexed returns the WHERE clause of the rows that have an entry in a global index.
func whereIndexed(rel *catalog.Relation, x *catalog.Index) string {
	var keys []string
	for _, k := range x.Keys {
		if k.Column == 0 {
			keys = append(keys, quoteStored(k.Expr))
		} else {
			keys = append(keys, column(rel.Columns[k.Column-1].Name))
		}
	}
	text := " WHERE pg_catalog.num_nulls(" + strings.Join(keys, ", ") + ") = 0"
	if x.Where != "" {
		text += " AND " + quoteStored(x.Where)
	}
	return text
}

// globalIndexOf returns the global index of a table's unique index in the statement's catalog, or an error if
// it was dropped.
func globalIndexOf(ctx context.Context, s *statement, table, index types.OID) (*globalIndex, error) {
	if rel, ok := s.t.Catalog().ByOID(table); ok {
		if x, ok := rel.IndexByOID(index); ok {
			return s.globalIndex(ctx, rel, x)
		}
	}
	return nil, errIndexDropped()
}

// enterRows writes the missing global index entries of locked rows. It calls duplicate with each row whose key
// is taken by another row's entry, and stops at the first error from duplicate.
func enterRows(ctx context.Context, s *statement, k *globalIndex, at []placed, duplicate func(placed) error) (err error) {
	entries, taken := make([]entry, len(at)), map[string]bool{}
	var todo, repeated []int
	for i, p := range at {
		if entries[i], err = s.entryOf(k, p.row, p.unit.N); err != nil {
			return err
		}
		if entries[i].row == nil {
			continue
		}
		if taken[entries[i].id] {
			repeated = append(repeated, i)
		} else {
			taken[entries[i].id], todo = true, append(todo, i)
		}
	}
	_, made, err := s.insertEntries(ctx, k, at, todo, false)
	if err != nil {
		return err
	}
	var names []string
	var columns []ir.Col
	for _, c := range k.tableSQL.rel.Columns {
		names, columns = append(names, column(c.Name)), append(columns, ir.Col{Type: c.Type})
	}
	w := s.newBatch()
	for _, i := range slices.Concat(todo, repeated) {
		if _, entered := slices.BinarySearch(made, i); entered {
			continue
		}
		where, params := k.tableSQL.where(entries[i].row, 1)
		text := "SELECT " + strings.Join(names, ", ") + " FROM " + k.name + " AS t WHERE " + where
		w.add(entries[i].shards[0], remote.Statement{SQL: text, Params: params, Result: remote.Binary}, nil, func(a answer) error {
			if len(a.rows) == 0 { // removed meanwhile: the count will show it
				return nil
			}
			found, err := decode(columns, a.rows[0])
			if err == nil && string(exec.KeyID(found)) != string(exec.KeyID(entries[i].row)) {
				return duplicate(at[i])
			}
			return err
		})
	}
	return w.run(ctx, false)
}
