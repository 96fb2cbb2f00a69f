package pgcatalog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/deparse"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
	"github.com/heliosdb/helios/types"
)

// OIDs of PostgreSQL's languages.
const (
	sqlLanguage     types.OID = 14
	plpgsqlLanguage types.OID = 13563
)

// typeOID is the number in pg_type of a declared type.
func (v *View) typeOID(t catalog.TypeRef) types.OID {
	if r, ok := v.cat.ByOID(t.Row); ok && types.IsRow(t.Type.OID) {
		return r.RowType
	}
	return cmp.Or(t.Domain, t.Type.OID)
}

func (v *View) parameterOIDs(list []catalog.Parameter) []types.OID {
	out := []types.OID{}
	for _, p := range list {
		out = append(out, v.typeOID(p.TypeRef))
	}
	return out
}

// routine is the row of a user's routine in pg_proc.
func (v *View) routine(f *catalog.Function) fields {
	inputs := f.Inputs()
	row := fields{
		"oid": f.OID, "proname": f.Name, "pronamespace": v.namespaceOID(f.Schema), "proowner": f.Owner,
		"prolang": plpgsqlLanguage, "procost": f.Cost, "prorows": f.Rows, "prokind": f.Kind()[0], "prosecdef": f.Definer,
		"proleakproof": f.Leakproof, "proisstrict": f.Strict, "proretset": f.SetOf, "provolatile": f.Volatility,
		"proparallel": f.Parallel, "pronargs": len(inputs), "prorettype": v.typeOID(f.Result),
		"proargtypes": v.parameterOIDs(inputs), "prosrc": f.Source, "proacl": v.aclItems(f.ACL),
	}
	if f.Language == "sql" {
		row["prolang"] = sqlLanguage
	}
	if f.Aggregate != nil {
		row["prolang"] = internalLanguage
	}
	if f.Standard != "" {
		row["prosrc"], row["prosqlbody"] = "", f.Source
	}
	var names, defaults, settings []string
	var modes []byte
	for _, p := range f.Params {
		names, modes = append(names, p.Name), append(modes, p.Mode)
		if p.Default != "" {
			defaults = append(defaults, p.Default)
		}
		if p.Mode == catalog.ModeVariadic {
			row["provariadic"] = cmp.Or(types.ElemOf(p.Type.OID), types.AnyElementOID)
		}
	}
	if strings.Join(names, "") != "" {
		row["proargnames"] = names
	}
	if slices.ContainsFunc(modes, func(m byte) bool { return m != catalog.ModeIn }) {
		row["proallargtypes"] = v.parameterOIDs(f.Params)
		row["proargmodes"] = arrayOf(types.ArrayOf(types.CharOID), modes, func(b byte) types.Value { return types.Int(int64(b)) })
	}
	if row["pronargdefaults"] = len(defaults); defaults != nil {
		row["proargdefaults"] = strings.Join(defaults, ", ")
	}
	for _, s := range f.Settings {
		settings = append(settings, s.Name+"="+s.Value)
		row["proconfig"] = settings
	}
	return row
}

// typeText prints a declared type under a search path, an extension's with its schema if need be.
func (v *View) typeText(t catalog.TypeRef, path []string) string {
	text := v.cat.TypeText(t, path)
	if t.Domain != 0 {
		return text
	}
	return v.memberName(t.Type.OID, text, path)
}

var modeWords = map[byte]string{catalog.ModeIn: "IN", catalog.ModeOut: "OUT", catalog.ModeInOut: "INOUT", catalog.ModeVariadic: "VARIADIC"}

// parameterList prints the parameters in parentheses after a routine's name or, with table, after
// RETURNS TABLE.
func (v *View) parameterList(f *catalog.Function, path []string, table, defaults bool) string {
	var out []string
	for _, p := range f.Params {
		if (p.Mode == catalog.ModeTable) != table {
			continue
		}
		text := v.typeText(p.TypeRef, path)
		if p.Name != "" {
			text = sql.QuoteIdent(p.Name) + " " + text
		}
		if word := modeWords[p.Mode]; word != "" && (p.Mode != catalog.ModeIn || f.Procedure) {
			text = word + " " + text
		}
		if defaults && p.Default != "" {
			text += " DEFAULT " + v.parameterDefault(p, path)
		}
		out = append(out, text)
	}
	return strings.Join(out, ", ")
}

func (v *View) parameterDefault(p catalog.Parameter, path []string) string {
	e, _ := sql.ParseExpr(p.Default) // it was printed from a tree
	if literal, ok := e.(*sql.Literal); ok && (literal.Kind == 's' || literal.Kind == 'n') && !builtin.IsPolymorphic(p.Type.OID) {
		return p.Default + "::" + v.typeText(p.TypeRef, path)
	}
	return v.printer(onPath{path: path}, false).expr(p.Default, nil)
}

func (v *View) routineResult(f *catalog.Function, path []string) string {
	if columns := v.parameterList(f, path, true, false); columns != "" {
		return "TABLE(" + columns + ")"
	}
	if f.SetOf {
		return "SETOF " + v.typeText(f.Result, path)
	}
	return v.typeText(f.Result, path)
}

// standardBody prints a body in the standard's form, "" for a body in quotes.
func (v *View) standardBody(f *catalog.Function, path []string) string {
	parsed, err := sql.Parse(f.Source)
	if f.Standard == "" || err != nil {
		return ""
	}
	text := ""
	for _, p := range parsed {
		dp := v.printer(onPath{path: path}, false).bound(p.Statement, func(env binder.Env) {
			env.Variables = plpgsql.Arguments(v.cat, f)
			_, _ = plan.Bind(p.Statement, env)
		})
		switch q, ok := p.Statement.(*sql.Select); {
		case f.Standard == "return":
			dp.Row = deparse.Qualified
			return "RETURN " + dp.Expr(q.Targets[0].Expr)
		case ok:
			text += dp.Query(q) + ";\n"
		default:
			text += " " + sql.Print(p.Statement) + ";\n"
		}
	}
	return "BEGIN ATOMIC\n" + text + "END"
}

// routineDefinition answers the pg_get_function… functions for a user's routine; ok is false for NULL.
func (v *View) routineDefinition(function string, f *catalog.Function, args []types.Value, path []string) (text string, ok bool) {
	switch function {
	case "pg_get_function_arguments", "pg_get_function_identity_arguments":
		return v.parameterList(f, path, false, function == "pg_get_function_arguments"), true
	case "pg_get_function_result":
		return v.routineResult(f, path), !f.Procedure
	case "pg_get_function_sqlbody":
		return v.standardBody(f, path), f.Standard != ""
	case "pg_get_function_arg_default":
		if i := int(args[1].AsInt()) - 1; i >= 0 && i < len(f.Params) && f.Params[i].Default != "" {
			return v.parameterDefault(f.Params[i], path), true
		}
	case "pg_get_functiondef":
		return v.routineDef(f, path), f.Aggregate == nil
	}
	return "", false
}

func (v *View) routineDef(f *catalog.Function, path []string) string {
	text := "CREATE OR REPLACE " + strings.ToUpper(f.Kind()) + " " + sql.Name{f.Schema, f.Name}.String() +
		"(" + v.parameterList(f, path, false, true) + ")\n"
	if !f.Procedure {
		text += " RETURNS " + v.routineResult(f, path) + "\n"
	}
	text += " LANGUAGE " + f.Language + "\n"
	if words := routineAttributes(f); words != "" {
		text += words + "\n"
	}
	for _, s := range f.Settings {
		values := []string{s.Value}
		if s.Name == "search_path" {
			values = s.Names()
		}
		for i := range values {
			values[i] = sql.QuoteLiteral(values[i])
		}
		text += " SET " + sql.QuoteIdent(s.Name) + " TO " + cmp.Or(strings.Join(values, ", "), "''") + "\n"
	}
	if f.Standard != "" {
		return text + v.standardBody(f, path) + "\n"
	}
	quote := "$" + f.Kind()
	for strings.Contains(f.Source, quote) {
		quote += "x"
	}
	return text + "AS " + quote + "$" + f.Source + quote + "$\n"
}

func routineAttributes(f *catalog.Function) string {
	words := map[byte]string{'i': " IMMUTABLE", 's': " STABLE"}[f.Volatility] +
		map[byte]string{'s': " PARALLEL SAFE", 'r': " PARALLEL RESTRICTED"}[f.Parallel]
	add := func(on bool, word string) {
		if on {
			words += word
		}
	}
	add(f.Strict, " STRICT")
	add(f.Definer, " SECURITY DEFINER")
	add(f.Leakproof, " LEAKPROOF")
	add(f.Cost != 100, fmt.Sprintf(" COST %g", f.Cost))
	add(f.Rows > 0 && f.Rows != 1000, fmt.Sprintf(" ROWS %g", f.Rows))
	return words
}

// findRoutine finds a user's routine by its name, if that is unique, or by name and input types.
func (l *lookup) findRoutine(name sql.Name, want []types.OID, typed bool) (types.OID, bool) {
	found := slices.DeleteFunc(l.view.cat.Overloads(l.session.SearchPath(), name), func(f *catalog.Function) bool {
		return typed && !slices.Equal(l.view.parameterOIDs(f.Inputs()), want)
	})
	if len(found) == 0 || len(found) > 1 && !typed {
		return 0, false
	}
	return found[0].OID, true
}

// routineName prints a user's routine as regproc does or, with arguments, as regprocedure.
func (l *lookup) routineName(f *catalog.Function, arguments bool) string {
	path, name := l.session.SearchPath(), sql.Name{f.Schema, f.Name}
	if slices.Contains(path, f.Schema) && (arguments || len(l.view.cat.Overloads(path, name[1:])) == 1) {
		name = name[1:]
	}
	if !arguments {
		return name.String()
	}
	var args []string
	for _, p := range f.Inputs() {
		args = append(args, l.view.typeText(p.TypeRef, path))
	}
	return name.String() + "(" + strings.Join(args, ",") + ")"
}

// specificName is the name by which information_schema tells overloads apart.
func specificName(f *catalog.Function) string { return f.Name + "_" + text(int64(f.OID)) }

// describeDeclared sets data_type and the name of the underlying type, under a prefix.
func (v *View) describeDeclared(row fields, prefix string, t catalog.TypeRef) {
	described := fields{}
	v.describeType(described, t.Type)
	if r, ok := v.cat.ByOID(t.Row); ok && types.IsRow(t.Type.OID) {
		described = fields{"data_type": "USER-DEFINED", "udt_schema": r.Schema, "udt_name": r.Name}
	}
	row["data_type"], row[prefix+"udt_catalog"] = described["data_type"], v.cat.Database().Name
	row[prefix+"udt_schema"], row[prefix+"udt_name"] = described["udt_schema"], described["udt_name"]
}

func (v *View) infoRoutines(emit func(fields)) {
	db := v.cat.Database().Name
	for _, f := range v.cat.Functions() {
		row := fields{
			"specific_catalog": db, "specific_schema": f.Schema, "specific_name": specificName(f),
			"routine_catalog": db, "routine_schema": f.Schema, "routine_name": f.Name, "routine_type": strings.ToUpper(f.Kind()),
			"routine_body": "EXTERNAL", "routine_definition": f.Source, "external_language": strings.ToUpper(f.Language),
			"is_deterministic": yesNo(f.Volatility == 'i'), "security_type": "INVOKER",
		}
		if f.Language == "sql" {
			row["routine_body"] = "SQL"
		}
		if f.Aggregate != nil {
			delete(row, "routine_type")
		}
		if f.Definer {
			row["security_type"] = "DEFINER"
		}
		if !f.Procedure {
			v.describeDeclared(row, "type_", f.Result)
			row["is_null_call"] = yesNo(f.Strict)
		}
		emit(row)
	}
}

func (v *View) infoParameters(emit func(fields)) {
	for _, f := range v.cat.Functions() {
		for i, p := range f.Params {
			row := fields{
				"specific_catalog": v.cat.Database().Name, "specific_schema": f.Schema, "specific_name": specificName(f),
				"ordinal_position": i + 1, "parameter_mode": modeWords[p.Mode],
			}
			if mode, ok := map[byte]string{catalog.ModeVariadic: "IN", catalog.ModeTable: "OUT"}[p.Mode]; ok {
				row["parameter_mode"] = mode
			}
			if p.Name != "" {
				row["parameter_name"] = p.Name
			}
			if p.Default != "" {
				row["parameter_default"] = v.parameterDefault(p, nobody{}.SearchPath())
			}
			v.describeDeclared(row, "", p.TypeRef)
			emit(row)
		}
	}
}

// compositeComment returns the comment on the composite type with this OID, if there is one.
func compositeComment(cat *catalog.Catalog, oid types.OID) string {
	for r := range cat.Relations() {
		if r.Kind == catalog.KindComposite && r.RowType == oid {
			return r.Comment
		}
	}
	return ""
}
