package exec

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// checker tests new rows of a relation.
type checker struct {
	env    *Env
	rel    *catalog.Relation
	checks []ir.Check
	tests  []evaluator // of those that have an expression, in order
}

func (env *Env) checker(rel *catalog.Relation, checks []ir.Check) (checker, error) {
	c := checker{env: env, rel: rel, checks: checks}
	for i := range checks {
		if e := checks[i].Expr; e != nil {
			f, err := env.compile(e)
			if err != nil {
				return checker{}, err
			}
			c.tests = append(c.tests, f)
		}
	}
	return c, nil
}

// checkerOf is checker for those of the checks that are chosen.
func (env *Env) checkerOf(rel *catalog.Relation, checks []ir.Check, chosen func(ir.Check) bool) (checker, error) {
	return env.checker(rel, slices.DeleteFunc(slices.Clone(checks), func(c ir.Check) bool { return !chosen(c) }))
}

// movedBy returns refusal in the place of a violated partition constraint, for a write that cannot move its row.
func movedBy(err, refusal error) error {
	if types.CodeOf(err) == "23514" {
		return refusal
	}
	return err
}

// check gives 23502 or 23514 for a row that breaks a rule, and the error of checkStorable.
func (c *checker) check(row types.Row) error {
	for i := 0; c.rel != nil && i < min(len(row), len(c.rel.Columns)); i++ {
		if err := checkStorable(c.rel.Columns[i].Type.OID, row[i]); err != nil {
			return err
		}
	}
	tests := c.tests
	for i := range c.checks {
		t := &c.checks[i]
		if t.Expr == nil {
			if row[t.Attr].IsNull() {
				if t.Domain != nil {
					return builtin.DomainViolation(t.Domain.Schema, t.Domain.Name, "")
				}
				column := c.rel.Columns[t.Attr].Name
				e := types.Errorf("23502", "null value in column %q of relation %q violates not-null constraint", column, c.rel.Name)
				e = e.WithDetail("Failing row contains %s.", c.describe(row))
				e.Schema, e.Table, e.Column = c.rel.Schema, c.rel.Name, column
				return e
			}
			continue
		}
		v, err := tests[0](c.env, row)
		if tests = tests[1:]; err != nil {
			return err
		}
		if t.Policy && !v.IsTrue() {
			return t.PolicyViolation(c.rel)
		}
		if t.View && (v.IsNull() || !v.AsBool()) {
			e := types.Errorf("44000", "new row violates check option for view %q", t.Name).
				WithDetail("Failing row contains %s.", c.describe(row))
			e.Schema, e.Table = c.rel.Schema, c.rel.Name // for the session alone, which shows rows to those who may read them
			return e
		}
		if !v.IsNull() && !v.AsBool() {
			if t.Domain != nil {
				return builtin.DomainViolation(t.Domain.Schema, t.Domain.Name, t.Name)
			}
			e := types.Errorf("23514", "new row for relation %q violates check constraint %q", c.rel.Name, t.Name)
			if t.Partition {
				e = types.Errorf("23514", "new row for relation %q violates partition constraint", c.rel.Name)
			}
			e = e.WithDetail("Failing row contains %s.", c.describe(row))
			e.Schema, e.Table, e.Constraint = c.rel.Schema, c.rel.Name, t.Name
			return e
		}
	}
	return nil
}

// maxDescribed is how much of a value an error's detail shows, as in PostgreSQL.
const maxDescribed = 64

func (c *checker) describe(row types.Row) string {
	cols, shown := ir.RowOf(c.rel)
	var parts []string
	for i, v := range row {
		if !shown[i] {
			continue
		}
		text := "null"
		if !v.IsNull() {
			text = c.env.Builtin.Output(cols[i].Type, types.Relabel(cols[i].Type, v, c.env.Builtin.Labels))
		}
		if len(text) > maxDescribed {
			cut := maxDescribed
			for cut > 0 && text[cut]&0xC0 == 0x80 {
				cut--
			}
			text = text[:cut] + "..."
		}
		parts = append(parts, text)
	}
	return "(" + strings.Join(parts, ", ") + ")"
}
