package ddl

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// alterPass is when a subcommand of ALTER TABLE runs. As in PostgreSQL, the written order counts
// only within a pass, so a constraint can name a column that the statement adds after it.
type alterPass int

const (
	passDrop alterPass = iota
	passType
	passAddColumn
	passNotNull
	passKey
	passConstraint
	passOther
)

// inPasses returns the subcommands in the order in which they run.
func inPasses(r *catalog.Relation, cmds []sql.AlterCmd) []sql.AlterCmd {
	out := slices.Clone(cmds)
	slices.SortStableFunc(out, func(a, b sql.AlterCmd) int { return cmp.Compare(passOf(r, a), passOf(r, b)) })
	return out
}

// passOf returns the pass of a subcommand. One that changes what the table does not have yet runs
// last, where PostgreSQL fails: released versions let it follow the subcommand that adds its object.
func passOf(r *catalog.Relation, c sql.AlterCmd) alterPass {
	_, column := r.Column(c.Name)
	existing := func(found bool, pass alterPass) alterPass {
		if found || c.IfExists {
			return pass
		}
		return passOther
	}
	switch c.Kind {
	case "drop column", "drop not null", "drop default", "drop identity", "drop expression":
		return existing(column, passDrop)
	case "drop constraint":
		return existing(slices.ContainsFunc(r.Constraints, func(k catalog.Constraint) bool { return k.Name == c.Name }), passDrop)
	case "alter type":
		return existing(column, passType)
	case "add column":
		return passAddColumn
	case "set not null":
		return passNotNull
	case "add constraint":
		if k := c.Constraint.Kind; k != "check" && k != "foreign key" {
			return passKey
		}
		return passConstraint
	case "set default", "add identity":
		return passConstraint
	}
	return passOther
}
