package sql

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/heliosdb/helios/types"
)

var routineKinds = map[pg.ObjectType]string{
	pg.ObjectType_OBJECT_FUNCTION: "function", pg.ObjectType_OBJECT_PROCEDURE: "procedure", pg.ObjectType_OBJECT_ROUTINE: "routine",
	pg.ObjectType_OBJECT_AGGREGATE: "aggregate",
}

// routineStatement converts the statements about routines, triggers and composite types; it
// returns nil for any other.
func (c *converter) routineStatement(n *pg.Node) Statement {
	switch x := n.GetNode().(type) {
	case *pg.Node_CreateFunctionStmt:
		return c.createRoutine(x.CreateFunctionStmt)
	case *pg.Node_AlterFunctionStmt:
		s := x.AlterFunctionStmt
		return &AlterRoutine{Kind: routineKinds[s.Objtype], Routine: c.signature(s.Func), Options: c.routineOptions(s.Actions)}
	case *pg.Node_DoStmt:
		o := c.routineOptions(x.DoStmt.Args)
		if o.Body == nil {
			panic(failure{err: types.Errorf("42601", "no inline code specified")})
		}
		return &Do{Language: cmp.Or(o.Language, "plpgsql"), Body: *o.Body}
	case *pg.Node_DefineStmt:
		return c.define(x.DefineStmt)
	case *pg.Node_CreateRangeStmt:
		return &Define{Kind: "range", Name: strs(x.CreateRangeStmt.TypeName), Attributes: c.attributes(x.CreateRangeStmt.Params)}
	case *pg.Node_CreateTrigStmt:
		return c.createTrigger(x.CreateTrigStmt)
	case *pg.Node_CompositeTypeStmt:
		s := &CreateComposite{Name: rangeName(x.CompositeTypeStmt.Typevar)}
		for _, d := range x.CompositeTypeStmt.Coldeflist {
			s.Columns = append(s.Columns, c.columnDef(d.GetColumnDef()))
		}
		return s
	case *pg.Node_DropStmt:
		return c.dropRoutine(x.DropStmt)
	case *pg.Node_GrantStmt:
		return c.grantRoutines(x.GrantStmt)
	}
	return c.routineChange(n)
}

// routineChange converts the general ALTER and COMMENT statements where they name a routine or a trigger.
func (c *converter) routineChange(n *pg.Node) Statement {
	altered := func(o pg.ObjectType, object *pg.Node, s AlterRoutine) Statement {
		if s.Kind = routineKinds[o]; s.Kind == "" {
			return nil
		}
		s.Routine = starred(s.Kind, c.signature(object.GetObjectWithArgs()))[0]
		return &s
	}
	switch x := n.GetNode().(type) {
	case *pg.Node_RenameStmt:
		s := x.RenameStmt
		if s.RenameType == pg.ObjectType_OBJECT_TRIGGER {
			return &RenameTrigger{Name: s.Subname, NewName: s.Newname, Table: rangeName(s.Relation)}
		}
		return altered(s.RenameType, s.Object, AlterRoutine{NewName: s.Newname})
	case *pg.Node_AlterObjectSchemaStmt:
		s := x.AlterObjectSchemaStmt
		return altered(s.ObjectType, s.Object, AlterRoutine{Schema: s.Newschema})
	case *pg.Node_AlterOwnerStmt:
		s := x.AlterOwnerStmt
		return altered(s.ObjectType, s.Object, AlterRoutine{Owner: roleName(s.Newowner)})
	case *pg.Node_CommentStmt:
		s := x.CommentStmt
		if s.Objtype == pg.ObjectType_OBJECT_TRIGGER {
			name := objectName(s.Object)
			return &CommentTrigger{Name: name[len(name)-1], Table: name[:len(name)-1], Text: s.Comment}
		}
		if kind := routineKinds[s.Objtype]; kind != "" {
			return &CommentRoutine{Kind: kind, Routine: starred(kind, c.signature(s.Object.GetObjectWithArgs()))[0], Text: s.Comment}
		}
	}
	return nil
}

func (c *converter) dropRoutine(x *pg.DropStmt) Statement {
	if x.RemoveType == pg.ObjectType_OBJECT_TRIGGER {
		name := objectName(x.Objects[0])
		return &DropTrigger{Name: name[len(name)-1], Table: name[:len(name)-1], IfExists: x.MissingOk}
	}
	kind := routineKinds[x.RemoveType]
	if kind == "" {
		return nil
	}
	return &DropRoutine{Kind: kind, Routines: starred(kind, c.signatures(x.Objects)...), IfExists: x.MissingOk, Cascade: cascade(x.Behavior)}
}

func (c *converter) grantRoutines(x *pg.GrantStmt) Statement {
	if routineKinds[x.Objtype] == "" || x.Targtype != pg.GrantTargetType_ACL_TARGET_OBJECT {
		return nil
	}
	routines := c.signatures(x.Objects)
	x.Objects = nil
	g := grant(x)
	g.Routines = routines
	return g
}

func (c *converter) createRoutine(x *pg.CreateFunctionStmt) *CreateRoutine {
	s := &CreateRoutine{
		Kind: "function", Name: strs(x.Funcname), Replace: x.Replace, Params: c.parameters(x.Parameters),
		Options: c.routineOptions(x.Options),
	}
	if x.IsProcedure {
		s.Kind = "procedure"
	}
	if x.ReturnType != nil && !slices.ContainsFunc(s.Params, func(p Parameter) bool { return p.Mode == "table" }) {
		returns := c.parameterType(x.ReturnType)
		s.Returns = &returns
	}
	switch {
	case x.SqlBody == nil:
	case x.SqlBody.GetReturnStmt() != nil:
		s.Return = c.expr(x.SqlBody.GetReturnStmt().Returnval)
	default:
		s.Atomic = true
		for _, list := range x.SqlBody.GetList().GetItems() {
			for _, n := range list.GetList().GetItems() {
				if r := n.GetReturnStmt(); r != nil {
					s.Statements = append(s.Statements, &Select{Targets: []Target{{Expr: c.expr(r.Returnval)}}, At: -1})
				} else {
					s.Statements = append(s.Statements, c.statement(n))
				}
			}
		}
	}
	return s
}

func (c *converter) parameterType(x *pg.TypeName) Parameter {
	ofColumn := x.PctType
	x.PctType = false
	return Parameter{Type: c.typeName(x), OfColumn: ofColumn}
}

func (c *converter) parameters(list []*pg.Node) []Parameter {
	var out []Parameter
	for _, n := range list {
		x := n.GetFunctionParameter()
		p := c.parameterType(x.ArgType)
		p.Name, p.Default = x.Name, c.expr(x.Defexpr)
		if p.Mode = strings.ToLower(strings.TrimPrefix(x.Mode.String(), "FUNC_PARAM_")); p.Mode == "default" {
			p.Mode = "in"
		}
		out = append(out, p)
	}
	return out
}

func (c *converter) signature(x *pg.ObjectWithArgs) Signature {
	return Signature{Name: strs(x.Objname), Listed: !x.ArgsUnspecified, Params: c.parameters(x.Objfuncargs)}
}

// starred marks the signatures of aggregates that have no parameters.
func starred(kind string, list ...Signature) []Signature {
	for i, s := range list {
		list[i].Star = kind == "aggregate" && len(s.Params) == 0
	}
	return list
}

func (c *converter) signatures(list []*pg.Node) []Signature {
	var out []Signature
	for _, n := range list {
		out = append(out, c.signature(n.GetObjectWithArgs()))
	}
	return out
}

func (c *converter) routineOptions(list []*pg.Node) RoutineOptions {
	var o RoutineOptions
	seen := map[string]bool{}
	for _, n := range list {
		d := n.GetDefElem()
		if seen[d.Defname] && d.Defname != "set" {
			panic(failure{err: types.Errorf("42601", "conflicting or redundant options")})
		}
		seen[d.Defname] = true
		word, flag := d.Arg.GetString_().GetSval(), d.Arg.GetBoolean().GetBoolval()
		switch d.Defname {
		case "as":
			if items := d.Arg.GetList().GetItems(); len(items) > 0 {
				word = items[0].GetString_().GetSval()
			}
			o.Body = &word
		case "language":
			o.Language = word
		case "volatility":
			o.Volatility = word
		case "parallel":
			o.Parallel = word
		case "strict":
			o.Strict = &flag
		case "security":
			o.Definer = &flag
		case "leakproof":
			o.Leakproof = &flag
		case "cost":
			o.Cost = optionText(c.option(d))
		case "rows":
			o.Rows = optionText(c.option(d))
		case "set":
			if x := d.Arg.GetVariableSetStmt(); x.Kind == pg.VariableSetKind_VAR_SET_CURRENT {
				o.Settings = append(o.Settings, &Set{Name: x.Name, Current: true})
			} else {
				o.Settings = append(o.Settings, c.set(x))
			}
		default:
			unsupported("the function option " + strings.ToUpper(d.Defname))
		}
	}
	return o
}

// The bits of pg_trigger.tgtype, which the parser uses too.
const (
	triggerBefore  = 1 << 1
	triggerInstead = 1 << 6
)

// triggerEvents are the events in the order of their bits, from bit 2.
var triggerEvents = []string{"insert", "delete", "update", "truncate"}

func (c *converter) createTrigger(x *pg.CreateTrigStmt) *CreateTrigger {
	s := &CreateTrigger{
		Name: x.Trigname, Table: rangeName(x.Relation), Replace: x.Replace, Timing: "after", Columns: strs(x.Columns),
		Row: x.Row, When: c.expr(x.WhenClause), Function: strs(x.Funcname), Args: strs(x.Args),
		Constraint: x.Isconstraint, Deferrable: x.Deferrable, InitiallyDeferred: x.Initdeferred,
	}
	switch x.Timing {
	case triggerBefore:
		s.Timing = "before"
	case triggerInstead:
		s.Timing = "instead of"
	}
	for i, event := range triggerEvents {
		if x.Events&(4<<i) != 0 {
			s.Events = append(s.Events, event)
		}
	}
	if x.Constrrel != nil {
		s.From = rangeName(x.Constrrel)
	}
	for _, n := range x.TransitionRels {
		t, name := n.GetTriggerTransition(), &s.OldTable
		if t.IsNew {
			name = &s.NewTable
		}
		switch {
		case !t.IsTable:
			unsupported("ROW variable naming in the REFERENCING clause")
		case *name != "":
			panic(failure{err: types.Errorf("42P17", "a transition table cannot be specified multiple times")})
		}
		*name = t.Name
	}
	return s
}

// triggerSwitches are the commands of ALTER TABLE that enable and disable triggers.
var triggerSwitches = map[pg.AlterTableType]string{
	pg.AlterTableType_AT_EnableTrig: "enable trigger", pg.AlterTableType_AT_DisableTrig: "disable trigger",
	pg.AlterTableType_AT_EnableAlwaysTrig: "enable always trigger", pg.AlterTableType_AT_EnableReplicaTrig: "enable replica trigger",
	pg.AlterTableType_AT_EnableTrigAll: "enable trigger all", pg.AlterTableType_AT_DisableTrigAll: "disable trigger all",
	pg.AlterTableType_AT_EnableTrigUser: "enable trigger user", pg.AlterTableType_AT_DisableTrigUser: "disable trigger user",
}

// SwitchesTriggers reports whether the command is a form of ENABLE TRIGGER or DISABLE TRIGGER.
// Name is empty for ALL and USER.
func (c *AlterCmd) SwitchesTriggers() bool { return strings.Contains(c.Kind, " trigger") }
