package sql

import "strings"

func (p *Printer) alterTable(s *AlterTable) {
	p.w("ALTER ", strings.ToUpper(s.Kind), " ", ifExists(s.IfExists))
	p.wIf(s.Only, "ONLY ")
	p.name(s.Name)
	p.w(" ")
	p.list(len(s.Cmds), func(i int) { p.alterCmd(s.Kind, &s.Cmds[i]) })
}

func (p *Printer) alterCmd(kind string, c *AlterCmd) {
	if c.SwitchesTriggers() {
		p.w(strings.ToUpper(c.Kind))
		p.wIf(c.Name != "", " "+QuoteIdent(c.Name))
		return
	}
	switch c.Kind {
	case "add column":
		p.w("ADD ", columnWord(kind), ifNotExists(c.IfExists))
		p.columnDef(*c.Column)
	case "drop column":
		p.w("DROP ", columnWord(kind), ifExists(c.IfExists), QuoteIdent(c.Name))
	case "enable row level security", "disable row level security", "force row level security", "no force row level security",
		"refresh version", "refresh collation version":
		p.w(strings.ToUpper(c.Kind))
	case "attach partition", "detach partition":
		p.w(strings.ToUpper(c.Kind), " ", c.Partition.Table.String())
		p.partitionBound(c.Partition)
	case "drop constraint":
		p.w(strings.ToUpper(c.Kind), " ", ifExists(c.IfExists), QuoteIdent(c.Name))
	case "add constraint":
		p.w("ADD ")
		p.constraint(c.Constraint, true)
	case "alter constraint":
		p.w("ALTER CONSTRAINT ", QuoteIdent(c.Name))
		p.wIf(!c.Constraint.Deferrable, " NOT DEFERRABLE")
		p.wIf(c.Constraint.Deferrable, " DEFERRABLE")
		p.wIf(c.Constraint.InitiallyDeferred, " INITIALLY DEFERRED")
	case "validate constraint":
		p.w("VALIDATE CONSTRAINT ", QuoteIdent(c.Name))
	case "set options":
		if kind == "sequence" {
			p.sequenceOptions(c.Options)
		} else {
			p.storageOptions("SET ", c.Options)
		}
	case "reset options":
		p.storageOptions("RESET ", c.Options)
	case "owner":
		p.w("OWNER TO ", printRole(c.Name))
	case "set schema":
		p.w("SET SCHEMA ", QuoteIdent(c.Name))
	case ReplicaIdentity + "default", ReplicaIdentity + "full", ReplicaIdentity + "nothing", ReplicaIdentity + "using index":
		p.w(strings.ToUpper(c.Kind))
		p.wIf(c.Name != "", " "+QuoteIdent(c.Name))
	case "unsupported":
		p.w(c.Name)
	default:
		p.w("ALTER ", columnWord(kind), QuoteIdent(c.Name), " ")
		p.alterColumn(c)
	}
	p.wIf(c.Cascade, " CASCADE")
}

// columnWord is the keyword for a column of a kind of object.
func columnWord(kind string) string {
	if kind == "type" {
		return "ATTRIBUTE "
	}
	return "COLUMN "
}

func (p *Printer) alterColumn(c *AlterCmd) {
	switch c.Kind {
	case "alter type":
		p.w("TYPE ")
		p.typeName(*c.Type)
		p.collate(c.Collation)
		p.clause(" USING ", c.Expr)
	case "set default":
		p.clause("SET DEFAULT ", c.Expr)
	case "add identity":
		p.w("ADD ")
		p.constraint(c.Constraint, false)
	case "set identity":
		p.identityOptions(c.Options)
	case "drop identity", "drop expression":
		p.w(strings.ToUpper(c.Kind), " ", ifExists(c.IfExists))
	default: // drop default, set not null, drop not null
		p.w(strings.ToUpper(c.Kind))
	}
}

// identityOptions writes SET GENERATED and SET with an option of the sequence.
func (p *Printer) identityOptions(options []Option) {
	for i, o := range options {
		p.wIf(i > 0, " ")
		switch o.Name {
		case "generated":
			p.w("SET GENERATED ", map[bool]string{true: "ALWAYS", false: "BY DEFAULT"}[o.Value != nil && *o.Value == "always"])
		case "restart":
			p.w("RESTART")
			p.wIf(o.Value != nil, " "+optionText(o))
		default:
			p.w("SET ")
			p.sequenceOptions([]Option{o})
		}
	}
}

func optionText(o Option) string {
	if o.Value == nil {
		return ""
	}
	return *o.Value
}

func (p *Printer) rename(s *Rename) {
	p.w("ALTER ", strings.ToUpper(s.Kind), " ", ifExists(s.IfExists))
	p.name(s.Name)
	p.w(" RENAME ")
	p.wIf(s.Column != "", columnWord(s.Kind)+QuoteIdent(s.Column)+" ")
	p.wIf(s.Constraint != "", "CONSTRAINT "+QuoteIdent(s.Constraint)+" ")
	p.w("TO ", QuoteIdent(s.NewName))
}

func (p *Printer) alterSettings(s *AlterSettings) {
	switch {
	case s.Role == "" && s.Database != "":
		p.w("ALTER DATABASE ", QuoteIdent(s.Database))
	case s.Role == "":
		p.w("ALTER ROLE ALL")
	default:
		p.w("ALTER ROLE ", printRole(s.Role))
		p.wIf(s.Database != "", " IN DATABASE "+QuoteIdent(s.Database))
	}
	p.w(" ")
	p.set(s.Set)
}

func (p *Printer) comment(s *Comment) {
	p.w("COMMENT ON ", strings.ToUpper(s.Kind), " ")
	if s.Kind == "constraint" {
		last := len(s.Name) - 1
		p.w(QuoteIdent(s.Name[last]), " ON ")
		p.name(s.Name[:last])
	} else {
		p.name(s.Name)
	}
	if s.Text == nil {
		p.w(" IS NULL")
	} else {
		p.w(" IS ", QuoteLiteral(*s.Text))
	}
}

func (p *Printer) alterEnum(s *AlterEnum) {
	p.w("ALTER TYPE ")
	p.name(s.Name)
	if s.Old != "" {
		p.w(" RENAME VALUE ", QuoteLiteral(s.Old), " TO ", QuoteLiteral(s.New))
		return
	}
	p.w(" ADD VALUE ", ifNotExists(s.IfNotExists), QuoteLiteral(s.New))
	if s.Neighbor != "" {
		p.w(map[bool]string{true: " AFTER ", false: " BEFORE "}[s.After], QuoteLiteral(s.Neighbor))
	}
}
