package regionsync

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// roleStatements returns what turns the users' roles of one catalog, which may be nil, into those of
// another. The change stream has no statements for roles. These have no author.
func roleStatements(before, after *catalog.Catalog) (altered, dropped []history.Definition) {
	var grants []history.Definition
	add := func(to *[]history.Definition, words ...string) {
		*to = append(*to, history.Definition{Statement: strings.Join(words, " ")})
	}
	former := map[types.OID]*catalog.Role{}
	if before != nil {
		for _, r := range before.Roles() {
			former[r.OID] = r
			if _, ok := after.RoleByOID(r.OID); !ok {
				add(&dropped, "DROP ROLE", sql.QuoteIdent(r.Name))
			}
		}
	}
	for _, r := range after.Roles() {
		old, name := cmp.Or(former[r.OID], &catalog.Role{}), sql.QuoteIdent(r.Name)
		switch {
		case r.OID < types.FirstUserOID:
			continue
		case old.Name == "":
			dropped = slices.DeleteFunc(dropped, func(d history.Definition) bool { return d.Statement == "DROP ROLE "+name })
			add(&altered, "CREATE ROLE", name)
		case old.Name != r.Name:
			add(&altered, "ALTER ROLE", sql.QuoteIdent(old.Name), "RENAME TO", name)
		}
		if old.Name == "" || attributes(old) != attributes(r) {
			add(&altered, "ALTER ROLE", name, attributes(r))
		}
		for _, m := range old.MemberOf {
			if of, ok := after.RoleByOID(m.Role); ok && !slices.Contains(r.MemberOf, m) {
				add(&grants, "REVOKE", sql.QuoteIdent(of.Name), "FROM", name)
			}
		}
		for _, m := range r.MemberOf {
			if of, ok := after.RoleByOID(m.Role); ok && !slices.Contains(old.MemberOf, m) {
				add(&grants, "GRANT", sql.QuoteIdent(of.Name), "TO", name, map[bool]string{true: "WITH ADMIN OPTION"}[m.Admin])
			}
		}
	}
	return append(altered, grants...), dropped
}

func attributes(r *catalog.Role) string {
	no := map[bool]string{false: "NO"}
	text := fmt.Sprintf("%sSUPERUSER %sLOGIN %sINHERIT %sCREATEDB %sCREATEROLE %sREPLICATION %sBYPASSRLS CONNECTION LIMIT %d",
		no[r.Superuser], no[r.Login], no[r.Inherit], no[r.CreateDB], no[r.CreateRole], no[r.Replication], no[r.BypassRLS], r.ConnLimit)
	if r.ValidUntil != "" {
		text += " VALID UNTIL " + sql.QuoteLiteral(r.ValidUntil)
	}
	if r.Password == "" {
		return text + " PASSWORD NULL"
	}
	return text + " PASSWORD " + sql.QuoteLiteral(r.Password)
}

// replayRole runs one of roleStatements. A role belongs to the whole cluster, so it may exist already,
// or own objects in other databases; such a role only loses its login.
func (t *txn) replayRole(ctx context.Context, statement string) error {
	err := t.db.Attempt(ctx, func() error { return t.db.Exec(ctx, statement) })
	switch types.CodeOf(err) {
	case "42710", "42704":
		return nil
	case "2BP01":
		return t.db.Exec(ctx, "ALTER"+strings.TrimPrefix(statement, "DROP")+" NOLOGIN")
	}
	return err
}

// accessStatements returns what turns the database's privileges and the settings of its sessions in one catalog into
// those of another. They have no author, and unlike roleStatements a Database.
func accessStatements(before, after *catalog.Catalog) (list []history.Definition) {
	if before == after {
		return nil
	}
	for _, s := range schemacopy.AccessOf(after).Statements(after.Database().Name, schemacopy.AccessAsNamedIn(before, after)) {
		list = append(list, history.Definition{Database: catalog.DatabaseOID, Statement: s.Text})
	}
	return list
}

// replayAccess runs one of accessStatements, under this region's name for the database.
func (t *txn) replayAccess(ctx context.Context, statement string) error {
	return t.replayRole(ctx, withDatabaseName(statement, t.db.Catalog().Database().Name))
}

// withDatabaseName returns another region's statement about the shared database with this region's name for that. It
// returns other statements unchanged.
func withDatabaseName(statement, own string) string {
	stmt, _ := sql.ParseOne(statement) // running it reports an error
	name := sql.DatabaseOf(stmt)
	if name == nil || *name == own {
		return statement
	}
	*name = own
	return sql.Print(stmt)
}

// copyAccess gives the database the rules of a snapshot, if that has them.
func (t *txn) copyAccess(ctx context.Context, want *schemacopy.Access) error {
	if want == nil {
		return nil
	}
	cat := t.db.Catalog()
	for _, s := range want.Statements(cat.Database().Name, schemacopy.AccessOf(cat)) {
		if err := t.replayRole(ctx, s.Text); err != nil {
			return err
		}
	}
	return nil
}
