package pgcatalog

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// The bits of pg_relation_is_updatable.
const (
	canUpdate = 4 << iota
	canInsert
	canDelete
	canChange = canUpdate | canDelete
)

// writes returns the commands that a relation takes. UPDATE and INSERT need one of the columns that
// wanted accepts, by their position among the visible ones. triggers counts INSTEAD OF triggers.
func (v *View) writes(r *catalog.Relation, wanted func(at int) bool, triggers bool) (can int) {
	for seen := map[*catalog.Relation]bool{}; r.Kind == catalog.KindView && !r.Virtual && !seen[r]; {
		if seen[r] = true; triggers {
			can |= insteadOf(r)
		}
		q := r.ViewQuery()
		if q == nil || binder.NotSimple(q) != "" {
			return can
		}
		from := q.From[0].(*sql.Table)
		base, err := v.cat.Resolve(nil, from.Name)
		if err != nil {
			return can
		}
		var shown []string
		for i, t := range q.Targets {
			if ref, ok := t.Expr.(*sql.ColumnRef); ok && !ref.Star && wanted(i) {
				shown = append(shown, ref.Parts[len(ref.Parts)-1])
			}
		}
		columns := base.Visible()
		r, wanted = base, func(at int) bool {
			if from.Alias != nil && at < len(from.Alias.Columns) {
				return slices.Contains(shown, from.Alias.Columns[at])
			}
			return at < len(columns) && slices.Contains(shown, columns[at].Name)
		}
	}
	if kindOf(r) != catalog.KindTable || r.Virtual {
		return can
	}
	for at := range r.Visible() {
		if wanted(at) {
			return canChange | canInsert
		}
	}
	return can | canDelete
}

// relationWrites is pg_relation_is_updatable.
func (v *View) relationWrites(r *catalog.Relation, triggers bool) int {
	if kindOf(r) == catalog.KindTable {
		return canChange | canInsert
	}
	return v.writes(r, func(int) bool { return true }, triggers)
}

// columnWritable is pg_column_is_updatable.
func (v *View) columnWritable(r *catalog.Relation, attnum int16, triggers bool) bool {
	if attnum <= 0 || kindOf(r) == catalog.KindTable {
		return attnum > 0
	}
	return v.writes(r, func(at int) bool { return at == int(attnum)-1 }, triggers)&canChange == canChange
}

// insteadOf returns the commands for which a view has INSTEAD OF triggers.
func insteadOf(view *catalog.Relation) (can int) {
	for _, t := range view.Triggers {
		for event, bit := range map[catalog.TriggerType]int{catalog.TriggerInsert: canInsert, catalog.TriggerUpdate: canUpdate, catalog.TriggerDelete: canDelete} {
			if t.Type.Has(catalog.TriggerInstead) && t.Type.Has(event) {
				can |= bit
			}
		}
	}
	return can
}
