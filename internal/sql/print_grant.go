package sql

import "strings"

func (p *Printer) grant(s *Grant) {
	verb, to := "GRANT ", " TO "
	if s.Revoke {
		verb, to = "REVOKE ", " FROM "
	}
	p.w(verb)
	option := map[bool]string{true: "ADMIN", false: "GRANT"}[s.Kind == "role"]
	p.wIf(s.Revoke && s.GrantOption, option+" OPTION FOR ")
	if s.Kind == "role" {
		p.idents(s.Roles)
	} else {
		p.privileges(s.Privileges)
		p.w(" ON ", strings.ToUpper(s.Kind))
		p.wIf(len(s.Routines) > 0, " ")
		p.signatures(s.Routines...)
		if len(s.Objects) > 0 {
			p.w(" ")
			p.names(s.Objects)
		}
	}
	p.w(to, printRoles(s.Grantees))
	p.wIf(!s.Revoke && s.GrantOption, " WITH "+option+" OPTION")
	p.wIf(s.Grantor != "", " GRANTED BY "+printRole(s.Grantor))
	p.wIf(s.Cascade, " CASCADE")
}

func (p *Printer) privileges(list []Privilege) {
	if len(list) == 0 {
		p.w("ALL")
	}
	p.list(len(list), func(i int) {
		if list[i].Name == "" {
			p.w("ALL")
		}
		p.w(strings.ToUpper(list[i].Name))
		if len(list[i].Columns) > 0 {
			p.w(" (")
			p.idents(list[i].Columns)
			p.w(")")
		}
	})
}

// defaultPrivileges writes the kind of object in the plural and no names.
func (p *Printer) defaultPrivileges(s *DefaultPrivileges) {
	p.w("ALTER DEFAULT PRIVILEGES ")
	if len(s.Roles) > 0 {
		p.w("FOR ROLE ", printRoles(s.Roles), " ")
	}
	if len(s.Schemas) > 0 {
		p.w("IN SCHEMA ")
		p.idents(s.Schemas)
		p.w(" ")
	}
	g := *s.Grant
	g.Kind += "s"
	p.grant(&g)
}
