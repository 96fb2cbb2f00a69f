package binder

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

var (
	frameModes  = map[string]ir.FrameMode{"range": ir.FrameRange, "rows": ir.FrameRows, "groups": ir.FrameGroups}
	frameBounds = map[string]ir.BoundKind{
		"unbounded preceding": ir.UnboundedPreceding, "offset preceding": ir.OffsetPreceding, "current row": ir.CurrentRow,
		"offset following": ir.OffsetFollowing, "unbounded following": ir.UnboundedFollowing,
	}
)

// windowFrame binds a frame clause over a window with these sort keys.
func (k *block) windowFrame(f *sql.Frame, order []ir.SortKey) (ir.Frame, error) {
	if f == nil {
		return ir.DefaultFrame, nil
	}
	out := ir.Frame{
		Mode:  frameModes[f.Mode],
		Start: ir.FrameBound{Kind: frameBounds[f.Start]}, End: ir.FrameBound{Kind: frameBounds[f.End]},
		Exclude: f.Exclude,
	}
	if out.Mode == ir.FrameGroups && len(order) == 0 {
		return out, types.Errorf("42P20", "GROUPS mode requires an ORDER BY clause")
	}
	var err error
	if out.Start.Offset, err = k.frameOffset(f.StartExpr, out.Mode, order); err != nil {
		return out, err
	}
	out.End.Offset, err = k.frameOffset(f.EndExpr, out.Mode, order)
	return out, err
}

// frameOffset binds an offset: a bigint that counts rows or groups, or a distance that
// can be added to the values of the sort key.
func (k *block) frameOffset(e sql.Expr, mode ir.FrameMode, order []ir.SortKey) (ir.Expr, error) {
	switch {
	case e == nil:
		return nil, nil
	case mode == ir.FrameRows:
		return k.rowless(e, clauseRows)
	case mode == ir.FrameGroups:
		return k.rowless(e, clauseGroups)
	case len(order) != 1:
		return nil, types.Errorf("42P20", "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column")
	}
	var out ir.Expr
	err := k.withoutRow(clauseRange, e, func() error {
		x, err := k.expr(e)
		if err != nil {
			return err
		}
		want, err := offsetType(order[0].Expr.Type(), x.Type())
		if err == nil {
			out, err = k.implicit(x, want)
		}
		return errorAt(err, sql.At(e.Pos()))
	})
	return out, err
}

// offsetType chooses the type of a RANGE offset, as PostgreSQL does among the in_range
// functions of the sort key's type.
func offsetType(key, offset types.Type) (types.Type, error) {
	all := builtin.OffsetTypes(key.OID)
	if len(all) == 0 {
		return offset, types.Errorf("0A000", "RANGE with offset PRECEDING/FOLLOWING is not supported for column type %s", key.OID.Name())
	}
	prefer := offset.OID
	if prefer == types.UnknownOID {
		prefer = key.OID
	}
	var chosen types.OID
	matches := 0
	for _, t := range all {
		if canImplicit(offset.OID, t) {
			if matches++; chosen != prefer {
				chosen = t
			}
		}
	}
	what := "RANGE with offset PRECEDING/FOLLOWING %s for column type " + key.OID.Name() + " and offset type " + offset.OID.Name()
	switch {
	case matches == 0:
		return offset, types.Errorf("0A000", what, "is not supported").
			WithHint("Cast the offset value to an appropriate type.")
	case matches > 1 && chosen != prefer:
		return offset, types.Errorf("0A000", what, "has multiple interpretations").
			WithHint("Cast the offset value to the exact intended type.")
	}
	return types.T(chosen), nil
}
