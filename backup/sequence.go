package backup

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

func nameOf(rel *catalog.Relation) pgclient.Name {
	return pgclient.Name{Schema: rel.Schema, Name: rel.Name}
}

// setSequences advances the restored sequences to their marks, and then past the restored rows. A
// mark is not versioned: it lacks the values of other regions, and may follow a later RESTART.
func (r *restorer) setSequences(ctx context.Context, conn *pgx.Conn, relations []*catalog.Relation) error {
	target := &pgclient.Conn{Conn: conn, Helios: true}
	for _, rel := range relations {
		if m, ok := r.state.marks[rel.OID]; ok && rel.Sequence != nil {
			if err := target.AdvanceSequence(ctx, nameOf(rel), pgclient.Position(m)); err != nil {
				return err
			}
		}
	}
	for _, c := range serialColumns(relations) {
		if moved, err := target.AdvancePastRows(ctx, c, target); err != nil {
			return err
		} else if moved {
			r.notice("sequence %s is advanced past the values of column %s of %s", c.Sequence, c.Column, c.Table)
		}
	}
	return nil
}

// serialColumns is pgclient's SerialColumns for tables whose defaults the target does not have yet.
func serialColumns(relations []*catalog.Relation) (list []pgclient.SerialColumn) {
	for _, rel := range relations {
		for _, c := range rel.Visible() {
			if !isUserTable(rel) || !slices.Contains([]types.OID{types.Int2OID, types.Int4OID, types.Int8OID, types.NumericOID}, c.Type.OID) {
				continue
			}
			owned := slices.IndexFunc(relations, func(q *catalog.Relation) bool {
				return q.Sequence != nil && q.Sequence.OwnerTable == rel.OID && q.Sequence.OwnerColumn == c.Num
			})
			sequence, ok := pgclient.DrawsFrom(c.Default)
			if !ok && owned >= 0 {
				sequence, ok = nameOf(relations[owned]), true
			}
			if ok {
				list = append(list, pgclient.SerialColumn{Table: nameOf(rel), Column: c.Name, Sequence: sequence})
			}
		}
	}
	return list
}

// further returns the mark of the two that a sequence reaches later.
func further(s *catalog.Sequence, a, b mark) mark {
	if a.Value == b.Value && b.Called || a.Value != b.Value && a.Value < b.Value == (s.Increment > 0) {
		return b
	}
	return a
}
