package branch

import (
	"context"
	"maps"
	"slices"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// checkReplaced refuses to replace or drop a function or view that the parent has changed too. The
// replay of CREATE OR REPLACE would not notice.
func (g *merge) checkReplaced() error {
	if g.Replaceable == nil || g.strategy == conflict.BranchWins {
		return nil
	}
	branch, parent := g.cat.ReplaceableFingerprints(), g.db.Catalog().ReplaceableFingerprints()
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(parent)), slices.Sorted(maps.Keys(branch))) {
		if base := g.Replaceable[name]; branch[name] != base && parent[name] != base && branch[name] != parent[name] {
			return types.Errorf("55000", "the definition of %s has changed in both the branch and its parent", name).
				WithHint("Make the definitions equal, or use on_conflict => 'branch_wins'.")
		}
	}
	return nil
}

// checkOverloads refuses definitions that call a name of which the parent has got another overload.
// Their replay could bind the call to it.
func (g *merge) checkOverloads() (err error) {
	if g.Replaceable == nil {
		return nil
	}
	parent, own := g.db.Catalog(), g.cat.ReplaceableFingerprints()
	added := map[string]string{} // signatures by name
	for _, f := range parent.Functions() {
		signature := parent.Signature(f, nil)
		if key := "function " + signature; g.Replaceable[key] == 0 && own[key] == 0 {
			added[f.Name] = signature
		}
	}
	for i := 0; i < len(g.Definitions) && len(added) > 0 && err == nil; i++ {
		stmt, _ := sql.ParseOne(g.Definitions[i].Statement) // it was printed from a tree
		sql.Inspect(stmt, func(n any) bool {
			if call, ok := n.(*sql.FuncCall); ok && added[call.Name[len(call.Name)-1]] != "" {
				err = types.Errorf("55000", "the branch's schema changes could call function %s, which only the parent has", added[call.Name[len(call.Name)-1]]).
					WithHint(repeatHint)
			}
			return err == nil
		})
	}
	return err
}

// checkDroppedColumns refuses to drop a column that the parent has written to.
func (g *merge) checkDroppedColumns(ctx context.Context, own, base *catalog.Relation) error {
	dropped := droppedColumns(base, own)
	if len(dropped) == 0 || g.strategy != failOnConflict {
		return nil
	}
	t, err := g.db.Table(ctx, base.OID)
	if err != nil {
		return err
	}
	return g.eachParentWrite(ctx, base.OID, g.until, func(d feed.Difference) error {
		before, err := t.Decode(d.Old) // nil after a placement change; the row then counts as inserted
		if err != nil {
			return err
		}
		after, err := t.Decode(d.New)
		if err != nil {
			return err
		}
		return checkUnwritten(base, dropped, before, after)
	})
}

// eachParentWrite calls f with the rows of a parent's table that were written since the branch point.
func (g *merge) eachParentWrite(ctx context.Context, table types.OID, until hlc.Timestamp, f func(feed.Difference) error) error {
	return feed.Diff(ctx, g.source, table, hlc.Timestamp(g.At), until, func(d feed.Difference) error {
		if d.Written <= hlc.Timestamp(g.At) {
			return nil
		}
		return f(d)
	})
}

// droppedColumns returns the positions of the columns that a table has, and another definition of it has dropped.
func droppedColumns(rel, other *catalog.Relation) (positions []int) {
	for i, c := range rel.Columns[:min(len(rel.Columns), len(other.Columns))] {
		if !c.Dropped && c.Generated == 0 && other.Columns[i].Dropped {
			positions = append(positions, i)
		}
	}
	return positions
}

// checkUnwritten refuses a change of a row that stores a new value in one of the dropped columns.
func checkUnwritten(rel *catalog.Relation, dropped []int, before, after conflict.Row) error {
	for _, i := range dropped {
		if after != nil && after[i] != nil && (i >= len(before) || !before[i:i+1].Equal(after[i:i+1])) {
			return types.Errorf("23000", "one side has dropped column %q of table %q, and the other has written to it", rel.Columns[i].Name, rel.Name).
				WithHint("To drop it anyway, choose a strategy with on_conflict.")
		}
	}
	return nil
}
