package sql

func (p *Printer) createDomain(s *CreateDomain) {
	p.w("CREATE DOMAIN ")
	p.name(s.Name)
	p.w(" AS ")
	p.typeName(s.Type)
	p.collate(s.Collation)
	for i := range s.Constraints {
		p.w(" ")
		p.constraint(&s.Constraints[i], false)
	}
}

func (p *Printer) alterDomain(s *AlterDomain) {
	p.w("ALTER DOMAIN ")
	p.name(s.Name)
	switch s.Kind {
	case "set default":
		p.clause(" SET DEFAULT ", s.Constraint.Expr)
	case "drop default":
		p.w(" DROP DEFAULT")
	case "set not null":
		p.w(" SET NOT NULL")
	case "drop not null":
		p.w(" DROP NOT NULL")
	case "add":
		p.w(" ADD ")
		p.constraint(&s.Constraint, true)
	case "drop":
		p.w(" DROP CONSTRAINT ")
		p.wIf(s.IfExists, "IF EXISTS ")
		p.w(QuoteIdent(s.Constraint.Name))
		p.wIf(s.Cascade, " CASCADE")
	case "validate":
		p.w(" VALIDATE CONSTRAINT ", QuoteIdent(s.Constraint.Name))
	}
}
