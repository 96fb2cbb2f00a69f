package sql

import (
	"slices"
	"strings"
)

func (s *CreateRoutine) print(p *Printer) {
	p.w("CREATE ")
	p.wIf(s.Replace, "OR REPLACE ")
	p.w(strings.ToUpper(s.Kind), " ")
	p.name(s.Name)
	table := slices.IndexFunc(s.Params, func(x Parameter) bool { return x.Mode == "table" })
	if table < 0 {
		p.parameters(s.Params)
	} else {
		p.parameters(s.Params[:table])
		p.w(" RETURNS TABLE")
		p.parameters(s.Params[table:])
	}
	if s.Returns != nil {
		p.w(" RETURNS ")
		p.parameterType(*s.Returns)
	}
	p.routineOptions(s.Options)
	p.clause(" RETURN ", s.Return)
	if s.Atomic {
		p.w(" BEGIN ATOMIC ")
		for _, each := range s.Statements {
			p.statement(each)
			p.w("; ")
		}
		p.w("END")
	}
}

func (p *Printer) parameterType(x Parameter) {
	p.typeName(x.Type)
	p.wIf(x.OfColumn, "%TYPE")
}

func (p *Printer) parameters(list []Parameter) {
	p.w("(")
	p.list(len(list), func(i int) {
		x := list[i]
		p.wIf(x.Mode != "in" && x.Mode != "table", strings.ToUpper(x.Mode)+" ")
		p.wIf(x.Name != "", QuoteIdent(x.Name)+" ")
		p.parameterType(x)
		p.clause(" DEFAULT ", x.Default)
	})
	p.w(")")
}

func (p *Printer) signatures(list ...Signature) {
	p.list(len(list), func(i int) {
		p.name(list[i].Name)
		if list[i].Listed && list[i].Star {
			p.w("(*)")
		} else if list[i].Listed {
			p.parameters(list[i].Params)
		}
	})
}

func (p *Printer) routineOptions(o RoutineOptions) {
	flag := func(value *bool, on, off string) {
		p.wIf(value != nil && *value, on)
		p.wIf(value != nil && !*value, off)
	}
	p.wIf(o.Language != "", " LANGUAGE "+QuoteLiteral(o.Language))
	p.wIf(o.Volatility != "", " "+strings.ToUpper(o.Volatility))
	p.wIf(o.Parallel != "", " PARALLEL "+QuoteIdent(o.Parallel))
	flag(o.Strict, " STRICT", " CALLED ON NULL INPUT")
	flag(o.Definer, " SECURITY DEFINER", " SECURITY INVOKER")
	flag(o.Leakproof, " LEAKPROOF", " NOT LEAKPROOF")
	p.wIf(o.Cost != "", " COST "+o.Cost)
	p.wIf(o.Rows != "", " ROWS "+o.Rows)
	for _, s := range o.Settings {
		p.w(" ")
		p.set(s)
	}
	if o.Body != nil {
		p.w(" AS ", QuoteLiteral(*o.Body))
	}
}

func (s *AlterRoutine) print(p *Printer) {
	p.w(s.Tag(), " ")
	p.signatures(s.Routine)
	p.wIf(s.NewName != "", " RENAME TO "+QuoteIdent(s.NewName))
	p.wIf(s.Schema != "", " SET SCHEMA "+QuoteIdent(s.Schema))
	p.wIf(s.Owner != "", " OWNER TO "+printRole(s.Owner))
	p.routineOptions(s.Options)
}

func (s *DropRoutine) print(p *Printer) {
	p.w(s.Tag(), " ", ifExists(s.IfExists))
	p.signatures(s.Routines...)
	p.wIf(s.Cascade, " CASCADE")
}

func (s *CommentRoutine) print(p *Printer) {
	p.w("COMMENT ON ", strings.ToUpper(s.Kind), " ")
	p.signatures(s.Routine)
	p.w(" IS ", QuoteLiteral(s.Text))
}

func (s *CreateComposite) print(p *Printer) {
	p.w("CREATE TYPE ", s.Name.String(), " AS (")
	p.list(len(s.Columns), func(i int) { p.columnDef(s.Columns[i]) })
	p.w(")")
}

func (s *CreateTrigger) print(p *Printer) {
	p.w("CREATE ")
	p.wIf(s.Replace, "OR REPLACE ")
	p.wIf(s.Constraint, "CONSTRAINT ")
	p.w("TRIGGER ", QuoteIdent(s.Name), " ", strings.ToUpper(s.Timing), " ")
	for i, event := range s.Events {
		p.wIf(i > 0, " OR ")
		p.w(strings.ToUpper(event))
		if event == "update" && len(s.Columns) > 0 {
			p.w(" OF ")
			p.idents(s.Columns)
		}
	}
	p.w(" ON ", s.Table.String())
	p.wIf(s.From != nil, " FROM "+s.From.String())
	if s.Constraint {
		p.wIf(!s.Deferrable, " NOT")
		p.wIf(s.InitiallyDeferred, " DEFERRABLE INITIALLY DEFERRED")
		p.wIf(!s.InitiallyDeferred, " DEFERRABLE INITIALLY IMMEDIATE")
	}
	p.wIf(s.OldTable+s.NewTable != "", " REFERENCING")
	p.wIf(s.OldTable != "", " OLD TABLE AS "+QuoteIdent(s.OldTable))
	p.wIf(s.NewTable != "", " NEW TABLE AS "+QuoteIdent(s.NewTable))
	p.wIf(s.Row, " FOR EACH ROW")
	p.wIf(!s.Row, " FOR EACH STATEMENT")
	if s.When != nil {
		p.clause(" WHEN (", s.When)
		p.w(")")
	}
	p.w(" EXECUTE FUNCTION ", s.Function.String(), "(")
	p.list(len(s.Args), func(i int) { p.w(QuoteLiteral(s.Args[i])) })
	p.w(")")
}

func (s *DropTrigger) print(p *Printer) {
	p.w("DROP TRIGGER ", ifExists(s.IfExists), QuoteIdent(s.Name), " ON ", s.Table.String())
}

func (s *RenameTrigger) print(p *Printer) {
	p.w("ALTER TRIGGER ", QuoteIdent(s.Name), " ON ", s.Table.String(), " RENAME TO ", QuoteIdent(s.NewName))
}

func (s *CommentTrigger) print(p *Printer) {
	p.w("COMMENT ON TRIGGER ", QuoteIdent(s.Name), " ON ", s.Table.String(), " IS ", QuoteLiteral(s.Text))
}
