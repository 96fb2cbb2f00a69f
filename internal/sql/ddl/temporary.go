package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// ApplyToTemporary returns what a statement about permanent objects does to the temporary relations that
// depend on them, or the error with which these refuse it. with is the catalog permanent with those
// relations. The change is nil if they stay as they are.
func ApplyToTemporary(permanent, with *catalog.Catalog, stmt sql.Statement, env Env) (*Change, error) {
	if !bindsDependents(stmt) {
		return nil, nil
	}
	whole, err := Apply(with, stmt, env)
	if err != nil {
		if _, own := Apply(permanent, stmt, env); own != nil { // the engine reports it, by the newest catalog
			return nil, nil
		}
		return nil, err
	}
	if slices.Equal(with.Temporary().Relations(), whole.Edit.Catalog().Temporary().Relations()) {
		return nil, nil
	}
	change := &Change{Edit: whole.Edit}
	for _, f := range whole.Fills {
		if r, ok := with.ByOID(f.Table); ok && r.Temp && (f.Kind == FillCheck || f.Kind == FillNotNull) {
			change.Fills = append(change.Fills, f)
		}
	}
	if len(whole.temporaryCascades) > 0 {
		change.Notices = []*types.Error{cascadeNotice(whole.temporaryCascades)}
	}
	return change, nil
}

// bindsDependents reports whether a statement can drop what a definition depends on, or change its type or its rules.
func bindsDependents(stmt sql.Statement) bool {
	switch s := stmt.(type) {
	case *sql.Drop:
		return s.Kind != "database" && s.Kind != "role"
	case *sql.DropRoutine, *sql.DropOwned, *sql.AlterDomain:
		return true
	case *sql.Rename:
		return s.Kind == "type" && s.Column != ""
	case *sql.AlterTable:
		return slices.ContainsFunc(s.Cmds, func(c sql.AlterCmd) bool {
			return c.Kind == "drop column" || c.Kind == "alter type" || c.Kind == "add column" && s.Kind == "type"
		})
	}
	return false
}
