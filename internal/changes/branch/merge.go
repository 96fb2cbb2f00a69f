package branch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// What on_conflict takes besides the strategies.
const (
	failOnConflict conflict.Strategy = "fail"
	parentWins     conflict.Strategy = "parent_wins"
)

// merge is the one transaction that takes a branch into its parent.
type merge struct {
	*snapshot
	db              *rowsync.DB
	info            *session.Info
	strategy        conflict.Strategy
	references      rowsync.References
	enums           enumChanges
	before          *catalog.Catalog // of the parent, before the replay
	marks           []feed.Mark      // of all sequences, at that time
	rows, conflicts int
}

// Merge applies a branch's definitions and rows to its parent in one transaction, and then starts
// the branch anew. If only that last step failed, calling Merge again completes it.
func (m *Manager) Merge(ctx context.Context, info *session.Info, name, onConflict string) error {
	strategy := conflict.Strategy(onConflict)
	if !slices.Contains([]conflict.Strategy{failOnConflict, parentWins, conflict.BranchWins, conflict.LastWriteWins, conflict.Merge, conflict.Custom}, strategy) {
		return types.Errorf("22023", "invalid value for on_conflict: %q", onConflict).WithHint("Use fail, branch_wins, parent_wins, last_write_wins, merge or custom.")
	}
	d, err := m.find(ctx, name)
	if err != nil {
		return err
	}
	const attempts = 5 // training or a reshard may move rows that the merge has written
	if err := retry(attempts, func() error { return m.commit(ctx, &merge{info: info, strategy: strategy}, d) }); err != nil {
		return err
	}
	if err := m.start(ctx, info, d.Branch.Parent, d.Name); err != nil {
		return types.Errorf(types.AsError(err).Code, "branch %q is merged, but could not start anew: %w", name, err).WithHint("Merge it again, or drop it.")
	}
	return nil
}

func (m *Manager) commit(ctx context.Context, g *merge, d *catalog.Database) error {
	_, release, err := m.Pins.Export(ctx, g.info, 0)
	if err != nil {
		return err
	}
	defer release()
	if g.db, err = rowsync.Open(ctx, m.Host, d.Branch.Parent, application); err != nil {
		return err
	}
	defer g.db.Close()
	if err := g.db.Exec(ctx, "BEGIN; "+catalogcopy.Request{Stage: catalogcopy.Retire, Database: d.Name}.Statement()); err != nil {
		return err
	}
	if g.snapshot, err = m.open(ctx, d.OID); err != nil {
		return err
	}
	if err := g.run(ctx); err != nil {
		return g.enums.explain(err)
	}
	if err := g.db.Exec(ctx, "COMMIT"); err != nil {
		return err
	}
	g.notice("merged branch %q: %d schema changes, %d rows, %d conflicts", d.Name, len(g.Definitions), g.rows, g.conflicts)
	return nil
}

func (g *merge) notice(format string, args ...any) {
	g.info.Notice(&types.Error{Code: "00000", Severity: "NOTICE", Message: fmt.Sprintf(format, args...)})
}

func (g *merge) run(ctx context.Context) error {
	if err := cmp.Or(g.checkReplaced(), g.checkOverloads(), g.checkDefinitions(ctx)); err != nil {
		return err
	}
	marks, err := feed.Marks(ctx, g.source)
	if err != nil {
		return err
	}
	g.marks, g.before = marks, g.db.Catalog()
	var definitions []catalog.BranchDefinition
	definitions, g.enums = reconcileEnums(g.cat, g.db.Catalog(), g.Definitions)
	var tables []*tableMerge
	for _, t := range g.tables {
		if t.Rel.Materialized() {
			continue
		}
		tm := &tableMerge{merge: g, from: t, changed: map[string]*parentChange{}}
		if err := tm.compare(ctx); err != nil {
			return err
		}
		tables = append(tables, tm)
	}
	failed, err := g.replay(ctx, definitions, false)
	if err != nil {
		return err
	}
	if err := cmp.Or(g.checkRemoved(), g.checkNamesakes()); err != nil {
		return err
	}
	if err := g.raiseSequences(ctx); err != nil {
		return err
	}
	for _, tm := range tables {
		if err := tm.write(ctx); errors.Is(err, errShape) && len(failed) > 0 {
			_, cause := g.replay(ctx, failed, true)
			return cmp.Or(cause, err)
		} else if err != nil {
			return err
		}
	}
	orphans, err := g.references.Orphans(ctx, g.db)
	if err != nil {
		return err
	}
	if len(orphans) > 0 {
		return orphans[0].Violation()
	}
	if _, err := g.replay(ctx, failed, true); err != nil {
		return err
	}
	if err := cmp.Or(g.checkRemoved(), g.checkIndexes()); err != nil {
		return err
	}
	if err := g.raiseSequences(ctx); err != nil {
		return err
	}
	return g.refreshViews(ctx)
}

// baseOf finds an inherited table in the parent. Below protocol version 11, a placement change gives
// it another OID.
func (g *merge) baseOf(t catalog.BranchTable) (*catalog.Relation, bool) {
	if rel, ok := g.db.Catalog().ByOID(t.Base); ok && !rel.Hidden {
		return rel, true
	}
	rel, ok := g.db.Catalog().Relation(t.Name[0], t.Name[1])
	return rel, ok && g.NextOID == 0 && rel.Fingerprint() == t.BaseFingerprint
}

// checkDefinitions refuses a table that both sides have altered. By default it also refuses to drop a
// table or column that the parent has written to.
func (g *merge) checkDefinitions(ctx context.Context) error {
	for oid, t := range g.Tables {
		own, kept := g.cat.ByOID(oid)
		if t.Columns == nil || kept && own.Fingerprint() == t.Fingerprint {
			continue
		}
		base, ok := g.baseOf(t)
		if !ok || base.Fingerprint() != t.BaseFingerprint {
			return types.Errorf("55000", "the definition of table %q has changed in both the branch and its parent", t.Name[1]).
				WithHint("Create a new branch, and repeat the change there.")
		}
		if kept {
			if err := g.checkDroppedColumns(ctx, own, base); err != nil {
				return err
			}
		}
		if kept || g.strategy == conflict.BranchWins || base.Materialized() {
			continue
		}
		err := g.eachParentWrite(ctx, base.OID, g.until, func(feed.Difference) error {
			return types.Errorf("23000", "the branch has dropped table %q, whose rows have changed in the parent", base.Name).
				WithHint("To drop it anyway, use on_conflict => 'branch_wins'.")
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// replay runs definitions in order. Unless it is the last attempt, it returns those that the present
// rows violate, and later ones that fail for their lack: the branch may have backfilled rows in between.
func (g *merge) replay(ctx context.Context, definitions []catalog.BranchDefinition, last bool) (failed []catalog.BranchDefinition, err error) {
	for _, d := range definitions {
		statement := withoutRestart(d.Statement)
		if statement == "" {
			continue
		}
		err := g.db.Replay(ctx, history.Definition{Statement: statement, Role: d.Role, SearchPath: d.SearchPath, Settings: d.Settings})
		if !last && (rowsync.IsViolation(err) || len(failed) > 0 && strings.HasPrefix(types.CodeOf(err), "42")) {
			failed = append(failed, d)
		} else if err != nil {
			e := *types.AsError(err)
			e.Position, e.Where = 0, "merging "+d.Statement
			return nil, &e
		} else if undo, ok := undoRename(d); ok && len(failed) > 0 { // those that wait use the former name
			failed = slices.Concat([]catalog.BranchDefinition{undo}, failed, []catalog.BranchDefinition{d})
		}
	}
	return failed, nil
}

// undoRename returns the inverse of a definition that renames a table or a column.
func undoRename(d catalog.BranchDefinition) (catalog.BranchDefinition, bool) {
	stmt, _ := sql.ParseOne(d.Statement) // it has been replayed
	r, ok := stmt.(*sql.Rename)
	if !ok || r.Kind != "table" || r.Constraint != "" {
		return d, false
	}
	former := &r.Column
	if r.Column == "" {
		former = &r.Name[len(r.Name)-1]
	}
	*former, r.NewName = r.NewName, *former
	d.Statement = sql.Print(r)
	return d, true
}

// refreshViews refreshes the materialized views that the branch has filled, now that the rows are merged.
func (g *merge) refreshViews(ctx context.Context) error {
	for _, t := range g.tables {
		if !t.Rel.Materialized() || t.Rel.Unfilled {
			continue
		}
		filled := t.origin == nil
		err := g.each(ctx, t, func([]difference) error {
			filled = true
			return nil
		})
		if err == nil && filled {
			err = g.db.Exec(ctx, "REFRESH MATERIALIZED VIEW "+t.Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
