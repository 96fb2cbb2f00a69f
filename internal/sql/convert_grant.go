package sql

import pg "github.com/pganalyze/pg_query_go/v6"

func grant(x *pg.GrantStmt) *Grant {
	if x.Grantor != nil {
		unsupported("GRANTED BY")
	}
	g := &Grant{
		Revoke: !x.IsGrant, Kind: objectKind(x.Objtype, "GRANT ON"), Grantees: roleNames(x.Grantees),
		GrantOption: x.GrantOption, Cascade: cascade(x.Behavior),
	}
	if x.Targtype == pg.GrantTargetType_ACL_TARGET_ALL_IN_SCHEMA {
		g.Kind = "all " + g.Kind + "s in schema"
	}
	for _, n := range x.Privileges {
		p := n.GetAccessPriv()
		g.Privileges = append(g.Privileges, Privilege{Name: p.PrivName, Columns: strs(p.Cols)})
	}
	for _, n := range x.Objects {
		g.Objects = append(g.Objects, objectName(n))
	}
	return g
}

func grantRole(x *pg.GrantRoleStmt) *Grant {
	g := &Grant{Revoke: !x.IsGrant, Kind: "role", Grantees: roleNames(x.GranteeRoles), Cascade: cascade(x.Behavior)}
	if x.Grantor != nil {
		g.Grantor = roleName(x.Grantor)
	}
	for _, n := range x.GrantedRoles {
		g.Roles = append(g.Roles, n.GetAccessPriv().PrivName)
	}
	for _, n := range x.Opt {
		o := n.GetDefElem()
		if o.Defname != "admin" {
			unsupported("WITH INHERIT or WITH SET of role membership")
		}
		g.GrantOption = true
	}
	return g
}

func defaultPrivileges(x *pg.AlterDefaultPrivilegesStmt) *DefaultPrivileges {
	d := &DefaultPrivileges{Grant: grant(x.Action)}
	for _, n := range x.Options {
		switch o := n.GetDefElem(); o.Defname {
		case "roles":
			d.Roles = roleNames(o.Arg.GetList().GetItems())
		case "schemas":
			d.Schemas = strs(o.Arg.GetList().GetItems())
		}
	}
	return d
}
