package schemacopy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Access is what a dump of a schema lacks: who may use the database, and the settings with which its
// sessions begin.
type Access struct {
	Owner     string          `json:"owner"`
	ConnLimit int             `json:"connLimit"` // -1 for none
	Grants    []DatabaseGrant `json:"grants,omitempty"`
	Settings  []Setting       `json:"settings,omitempty"`
}

// DatabaseGrant is one privilege on a database.
type DatabaseGrant struct {
	Grantee   string `json:"grantee,omitempty"` // "" for PUBLIC
	Grantor   string `json:"grantor"`
	Privilege string `json:"privilege"`
	Grantable bool   `json:"grantable,omitempty"`
}

// Setting is the effect of one ALTER ROLE or ALTER DATABASE … SET.
type Setting struct {
	Scope
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Scope says which sessions get a setting. Without a role, it is all those of the database.
type Scope struct {
	Role       string `json:"role,omitempty"`
	InDatabase bool   `json:"inDatabase,omitempty"`
}

// ReadAccess returns the rules of a session's database. The settings are in ascending precedence.
func ReadAccess(ctx context.Context, conn *pgclient.Conn) (a Access, err error) {
	const own = " WHERE datname = current_database()"
	err = conn.QueryRow(ctx, "SELECT pg_get_userbyid(datdba)::text, datconnlimit FROM pg_database"+own).Scan(&a.Owner, &a.ConnLimit)
	if err != nil {
		return a, err
	}
	a.Grants, err = pgclient.Rows[DatabaseGrant](ctx, conn, `SELECT CASE WHEN grantee = 0 THEN '' ELSE pg_get_userbyid(grantee)::text END,
		pg_get_userbyid(grantor)::text, privilege_type, is_grantable FROM pg_database, aclexplode(coalesce(datacl, acldefault('d', datdba)))`+own)
	if err != nil {
		return a, err
	}
	a.Settings, err = pgclient.Rows[Setting](ctx, conn, `SELECT coalesce(rolname::text, ''), setdatabase <> 0 OR setrole = 0,
			split_part(item, '=', 1), substr(item, strpos(item, '=') + 1)
		FROM pg_db_role_setting LEFT JOIN pg_roles r ON r.oid = setrole, unnest(setconfig) item
		WHERE setdatabase = 0 OR setdatabase IN (SELECT oid FROM pg_database`+own+`) ORDER BY 1, setdatabase, 3`)
	return a, err
}

// AccessOf is ReadAccess for a catalog's database.
func AccessOf(cat *catalog.Catalog) Access { return AccessAsNamedIn(cat, cat) }

// AccessAsNamedIn is AccessOf, with the names that the roles have in a later catalog.
func AccessAsNamedIn(cat, later *catalog.Catalog) Access {
	name := func(role types.OID) string {
		for _, c := range []*catalog.Catalog{later, cat} {
			if r, ok := c.RoleByOID(role); ok {
				return r.Name
			}
		}
		return ""
	}
	d := cat.Database()
	a := Access{Owner: name(d.Owner), ConnLimit: d.ConnLimit - 1}
	privileges := map[rune]string{'C': "CREATE", 'T': "TEMPORARY", 'c': "CONNECT"}
	for _, g := range d.Access().List() {
		for _, letter := range g.Privileges {
			grantable := strings.ContainsRune(g.WithGrant, letter)
			a.Grants = append(a.Grants, DatabaseGrant{name(g.Grantee), name(g.Grantor), privileges[letter], grantable})
		}
	}
	for _, s := range d.Settings {
		a.Settings = append(a.Settings, Setting{Scope{InDatabase: true}, s.Name, s.Value})
	}
	for _, r := range cat.Roles() {
		for _, s := range r.Settings {
			if s.Database == 0 || s.Database == d.OID {
				a.Settings = append(a.Settings, Setting{Scope{name(r.OID), s.Database != 0}, s.Name, s.Value})
			}
		}
	}
	return a
}

// Statements returns what gives these rules to a database that has others. All roles must exist.
func (a Access) Statements(database string, before Access) (list []Statement) {
	database = "DATABASE " + sql.QuoteIdent(database)
	add := func(role string, words ...string) {
		s := Statement{Text: strings.Join(words, " "), Role: role}
		s.Tree, _ = sql.ParseOne(s.Text) // the destination reports what it cannot run
		list = append(list, s)
	}
	if a.ConnLimit != before.ConnLimit {
		add("", "ALTER", database, fmt.Sprint("CONNECTION LIMIT ", a.ConnLimit))
	}
	if !slices.Equal(a.Grants, before.Grants) {
		grantees := []string{a.Owner}
		for _, g := range before.Grants {
			grantees = append(grantees, g.Grantee)
		}
		if a.Owner != before.Owner {
			add("", "ALTER", database, "OWNER TO", sql.QuoteIdent(a.Owner))
		}
		for _, name := range slices.Compact(slices.Sorted(slices.Values(grantees))) {
			add("", "REVOKE ALL ON", database, "FROM", grantee(name), "CASCADE")
		}
		for _, g := range a.grantsInOrder() {
			text := fmt.Sprintf("GRANT %s ON %s TO %s", g.Privilege, database, grantee(g.Grantee))
			if g.Grantable {
				text += " WITH GRANT OPTION"
			}
			if g.Grantor == a.Owner {
				g.Grantor = ""
			}
			add(g.Grantor, text)
		}
	}
	for _, s := range before.Settings {
		if !slices.ContainsFunc(a.Settings, func(kept Setting) bool { return kept.Scope == s.Scope && kept.Name == s.Name }) {
			add("", s.alter(database), "RESET", sql.QuoteSetting(s.Name))
		}
	}
	for _, s := range a.Settings {
		if !slices.Contains(before.Settings, s) {
			add("", s.alter(database), "SET", sql.QuoteSetting(s.Name), "=", s.literals())
		}
	}
	return list
}

// grantsInOrder puts each grant after the one that has given its grantor the right to make it.
func (a Access) grantsInOrder() (ordered []DatabaseGrant) {
	rest := slices.Clone(a.Grants)
	for len(rest) > 0 {
		next := max(0, slices.IndexFunc(rest, func(g DatabaseGrant) bool {
			return g.Grantor == a.Owner || slices.ContainsFunc(ordered, func(right DatabaseGrant) bool {
				return right.Grantee == g.Grantor && right.Privilege == g.Privilege && right.Grantable
			})
		}))
		ordered = append(ordered, rest[next])
		rest = slices.Delete(rest, next, next+1)
	}
	return ordered
}

func grantee(name string) string {
	if name == "" {
		return "PUBLIC"
	}
	return sql.QuoteIdent(name)
}

func (s Scope) alter(database string) string {
	switch {
	case s.Role == "":
		return "ALTER " + database
	case s.InDatabase:
		return "ALTER ROLE " + sql.QuoteIdent(s.Role) + " IN " + database
	}
	return "ALTER ROLE " + sql.QuoteIdent(s.Role)
}

// literals returns the value as SET takes it. SET quotes each element of a list of names itself.
func (s Setting) literals() string {
	if s.Name != "search_path" && s.Name != "temp_tablespaces" {
		return sql.QuoteLiteral(s.Value)
	}
	var elements []string
	for _, name := range (catalog.Setting{Value: s.Value}).Names() {
		elements = append(elements, sql.QuoteLiteral(name))
	}
	return cmp.Or(strings.Join(elements, ", "), "''")
}
