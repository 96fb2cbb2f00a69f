package pgcatalog

import (
	"fmt"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/extension"
	"github.com/heliosdb/helios/types"
)

// exclusionOperators is pg_constraint.conexclop.
func (v *View) exclusionOperators(r *catalog.Relation, x *catalog.Index) []types.OID {
	out := make([]types.OID, len(x.Keys))
	keyTypes, _ := binder.ExclusionTypes(r, x, v.bindEnv()) // DDL has bound them
	for i, t := range keyTypes {
		if o := builtin.OperatorOn(x.Excludes[i], t.OID); o != nil {
			out[i] = o.OID
		}
	}
	return out
}

func (v *View) exclusionDef(b *strings.Builder, r *catalog.Relation, c *catalog.Constraint, p printer) {
	x, _ := r.IndexByOID(c.Index)
	elements := make([]string, len(x.Keys))
	for i, oid := range v.exclusionOperators(r, x) {
		operator := x.Excludes[i]
		if schema := v.qualifier(extension.Of(oid), p.path); schema != "" {
			operator = "OPERATOR(" + sql.QuoteIdent(schema) + "." + operator + ")"
		}
		elements[i] = v.indexKey(r, x, i, p) + " WITH " + operator
	}
	fmt.Fprintf(b, "EXCLUDE USING %s (%s)", x.DeclaredMethod(), strings.Join(elements, ", "))
	if len(x.Include) > 0 {
		fmt.Fprintf(b, " INCLUDE (%s)", columnList(r, x.Include))
	}
	if options, ok := optionList(x.Options).([]string); ok {
		fmt.Fprintf(b, " WITH (%s)", quoteOptions(options))
	}
	if x.Where != "" {
		fmt.Fprintf(b, " WHERE (%s)", p.expr(x.Where, r))
	}
}
