package pgcatalog

import (
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// pgPolicy is the OID of pg_policy.
const pgPolicy types.OID = 3256

// eachPolicy calls f for every policy of every visible table.
func (v *View) eachPolicy(f func(*catalog.Relation, *catalog.Policy)) {
	v.relations(func(r *catalog.Relation) {
		for i := range r.Policies {
			f(r, &r.Policies[i])
		}
	})
}

func (v *View) policies(emit func(fields)) {
	v.eachPolicy(func(r *catalog.Relation, p *catalog.Policy) {
		row := fields{
			"oid": p.OID, "polname": p.Name, "polrelid": r.OID, "polcmd": byte(p.Command), "polpermissive": !p.Restrictive,
			"polroles": p.Roles,
		}
		if len(p.Roles) == 0 {
			row["polroles"] = []types.OID{0}
		}
		for column, e := range map[string]sql.Expr{"polqual": p.UsingExpr(), "polwithcheck": p.CheckExpr()} {
			if e != nil {
				row[column] = policyText(e, r)
			}
		}
		emit(row)
	})
}

func (v *View) policiesView(s Session, emit func(fields)) {
	v.eachPolicy(func(r *catalog.Relation, p *catalog.Policy) {
		roles := []string{"public"}
		if len(p.Roles) > 0 {
			roles = nil
		}
		for _, oid := range p.Roles {
			roles = append(roles, v.roleName(oid))
		}
		slices.Sort(roles)
		row := fields{"schemaname": r.Schema, "tablename": r.Name, "policyname": p.Name, "permissive": "PERMISSIVE", "roles": roles}
		if p.Restrictive {
			row["permissive"] = "RESTRICTIVE"
		}
		for word, command := range catalog.PolicyCommands {
			if command == p.Command {
				row["cmd"] = strings.ToUpper(word)
			}
		}
		for column, e := range map[string]sql.Expr{"qual": p.UsingExpr(), "with_check": p.CheckExpr()} {
			if e != nil {
				row[column] = v.printer(s, false).expr(policyText(e, r), r)
			}
		}
		emit(row)
	})
}

// policyText prints a stored expression with the name of its table. A subquery's item of that name
// would hide the table, and gets a numbered alias as in PostgreSQL.
func policyText(stored sql.Expr, r *catalog.Relation) string {
	e, taken := sql.Clone(stored), map[string]bool{}
	var aliases []*sql.Alias
	var refs []*sql.ColumnRef
	sql.Inspect(e, func(n any) bool {
		switch n := n.(type) {
		case *sql.Table:
			if n.Alias == nil && n.Name[len(n.Name)-1] == r.Name {
				n.Alias = &sql.Alias{Name: r.Name}
			}
		case *sql.Alias:
			aliases, taken[n.Name] = append(aliases, n), true
		case *sql.ColumnRef:
			refs = append(refs, n)
		}
		return true
	})
	other := r.Name + "_1"
	for n := 2; taken[other]; n++ {
		other = r.Name + "_" + strconv.Itoa(n)
	}
	for _, alias := range aliases {
		if alias.Name == r.Name {
			alias.Name = other
		}
	}
	flat := !binder.HasQuery(e)
	for _, ref := range refs {
		switch {
		case len(ref.Parts) == 0:
		case ref.Parts[0] == catalog.PolicyRow && len(ref.Parts) == 2 && flat:
			ref.Parts = ref.Parts[1:]
		case ref.Parts[0] == catalog.PolicyRow:
			ref.Parts[0] = r.Name
		case ref.Parts[0] == r.Name && (len(ref.Parts) == 2 || ref.Star):
			ref.Parts[0] = other
		}
	}
	return sql.PrintExpr(e)
}
