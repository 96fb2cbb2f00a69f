package exec

import (
	"context"
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/types"
)

// merger runs the branches of MERGE; the rows of all count.
type merger struct {
	env  *Env
	node *ir.Merge
}

// errOutdated ends a MERGE whose run will be repeated, so that all that it does would be undone.
var errOutdated = errors.New("the run is outdated")

func (env *Env) openMerge(n *ir.Merge) (Rows, error) {
	return &deferred{start: func(ctx context.Context) (Rows, error) {
		m := merger{env, n}
		run := m.byBranch
		if n.Branches != nil {
			run = m.byRow
		}
		if err := run(ctx); err != nil && !errors.Is(err, errOutdated) {
			return nil, err
		}
		return sliceRows(nil), nil
	}}, nil
}

func (m merger) byBranch(ctx context.Context) error {
	for _, part := range m.node.Parts {
		if err := m.runPart(ctx, part); err != nil {
			return err
		}
	}
	return nil
}

func (m merger) runPart(ctx context.Context, part ir.Node) error {
	rows, err := m.env.open(part)
	if err != nil {
		return err
	}
	if err := closing(eachBatch(ctx, rows, func([]types.Row) error { return nil }), rows); err != nil {
		return err
	}
	return m.checkCurrent()
}

func (m merger) checkCurrent() error {
	holder, holds := m.env.Source.(recheck.Source)
	if !holds {
		return nil
	}
	outdated, err := holder.Outdated()
	if err == nil && outdated {
		return errOutdated
	}
	return err
}

// byRow runs a part for each series of neighbouring rows that take its branch. The part finds only those in the joined rows.
func (m merger) byRow(ctx context.Context) error {
	frame, joined := m.joinedRows()
	all, err := m.env.cteRows(ctx, joined)
	if err != nil {
		return err
	}
	leave, err := m.hold(ctx)
	defer leave()
	if err != nil {
		return err
	}
	series, part := m.env.run.ledger.newSpool(), -1
	frame.rows[joined] = series
	defer func() { frame.rows[joined] = all }()
	flush := func() error {
		if series.Len() == 0 {
			return nil
		}
		if err := m.runPart(ctx, m.node.Parts[part]); err != nil {
			return err
		}
		return series.reset()
	}
	rows := all.Read()
	err = eachBatch(ctx, rows, func(batch []types.Row) error {
		for _, row := range batch {
			next := slices.Index(m.node.Branches, row[len(row)-1].AsInt())
			if next < 0 { // DO NOTHING
				continue
			}
			if next != part {
				if err := flush(); err != nil {
					return err
				}
			}
			part = next
			if err := series.Add(row); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		err = flush()
	}
	return errors.Join(closing(err, rows), series.Close())
}

// joinedRows finds the expression that the parts read, and its frame.
func (m merger) joinedRows() (*cteFrame, *ir.CTE) {
	for f := m.env.ctes; f != nil; f = f.up {
		for c := range f.rows {
			if ir.CTENotesOf(c).Merged {
				return f, c
			}
		}
	}
	return nil, &ir.CTE{Name: "merge"} // cteRows reports it
}

// hold does for all series at once what openChange does for one: it locks the rows before any routine runs, and tracks
// what the routines do to them until leave is called.
func (m merger) hold(ctx context.Context) (leave func(), err error) {
	var last *writer
	for _, part := range m.node.Parts {
		if _, inserts := part.(*ir.Insert); inserts {
			continue
		}
		w, err := m.env.writer(part)
		if err == nil {
			err = m.lock(ctx, &w)
		}
		if err != nil {
			return func() {}, err
		}
		last = &w
	}
	if last == nil || m.env.Nested == nil {
		return func() {}, m.checkCurrent()
	}
	last.single, last.action, m.env.run.merging = true, "updated or deleted", last
	return m.env.Writers.enter(last), m.checkCurrent()
}

func (m merger) lock(ctx context.Context, w *writer) error {
	if !w.locksFirst(m.env) {
		return nil
	}
	in, err := m.env.open(w.source)
	if err != nil {
		return err
	}
	return closing(eachBatch(ctx, in, func(batch []types.Row) error {
		_, err := w.lockFirst(ctx, m.env, batch)
		return err
	}), in)
}
