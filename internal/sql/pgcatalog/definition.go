package pgcatalog

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Definition prints SQL about an object.
func (l *lookup) Definition(function string, args []types.Value) (string, bool, error) {
	if len(args) == 0 || args[0].IsNull() {
		return "", false, nil
	}
	if dumps(l.session) {
		dump, err := l.view.dumpView()
		if err != nil {
			return "", false, err
		}
		l = &lookup{Sequences: l.Sequences, view: dump, session: l.session}
	}
	p := l.view.printer(l.session, len(args) > 1 && isPretty(function, args[len(args)-1]))
	switch function {
	case "pg_get_expr":
		rel, _ := l.view.cat.ByOID(types.OID(args[1].AsInt()))
		if rel != nil && rel.Partition != nil && args[0].AsText() == l.view.partitionBound(rel, nil) {
			return l.view.partitionBound(rel, p.output), true, nil
		}
		return p.expr(args[0].AsText(), rel), true, nil
	case "pg_get_partkeydef", "pg_get_partition_constraintdef":
		text, ok := l.partitionDefinition(function, args[0])
		return text, ok, nil
	case "pg_tablespace_location":
		return "", true, nil // in the data directory
	case "pg_get_viewdef":
		r, ok := l.relationArg(args[0])
		if !ok || r.View == "" {
			return "Not a view", ok, nil
		}
		return p.viewDef(r), true, nil
	case "pg_get_serial_sequence":
		return l.serialSequence(args)
	}
	if args[0].Kind() != types.KindInt {
		return "", false, nil
	}
	return l.definitionByOID(function, args, p)
}

// isPretty reports whether the last argument of a function asks for the pretty form. For a view, a
// column at which to wrap lines does so too.
func isPretty(function string, last types.Value) bool {
	return last.Kind() == types.KindBool && last.AsBool() || function == "pg_get_viewdef" && last.Kind() == types.KindInt
}

// definitionByOID answers the functions whose first argument is an OID.
func (l *lookup) definitionByOID(function string, args []types.Value, p printer) (string, bool, error) {
	oid := types.OID(args[0].AsInt())
	if f, ok := l.view.cat.FunctionByOID(oid); ok {
		text, ok := l.view.routineDefinition(function, f, args, p.path)
		return text, ok, nil
	}
	if t, ok := l.view.triggersByOID()[oid]; ok && function == "pg_get_triggerdef" {
		return l.view.triggerDef(t, p), true, nil
	} else if ok && function == "pg_get_constraintdef" {
		return triggerConstraintDef(t.Trigger), true, nil
	}
	switch function {
	case "pg_describe_object":
		text, ok := l.describe(oid, types.OID(args[1].AsInt()), int16(args[2].AsInt()))
		return text, ok, nil
	case "pg_get_indexdef":
		return l.indexDef(oid, args, p)
	case "pg_get_constraintdef":
		r, c, ok := l.constraint(oid)
		if !ok {
			text := l.view.domainCheck(oid, p)
			return text, text != "", nil
		}
		return l.view.constraintDef(r, c, p), true, nil
	case "pg_get_function_arguments", "pg_get_function_identity_arguments", "pg_get_function_result":
		f, ok := l.view.functionByOID(oid)
		switch {
		case !ok:
			return "", false, nil
		case function == "pg_get_function_result":
			return resultText(f), true, nil
		}
		return argumentList(f, function == "pg_get_function_identity_arguments"), true, nil
	case "pg_get_functiondef":
		if f, ok := l.view.functionByOID(oid); ok {
			return functionDef(l.view, f), true, nil
		}
	}
	return "", false, nil // triggers, rules, statistics objects …: there are none
}

func functionDef(v *View, f *builtin.Func) string {
	schema, name := v.funcSchema(f)
	words := map[byte]string{'i': " IMMUTABLE", 's': " STABLE"}[f.Volatility]
	if f.Strict {
		words += " STRICT"
	}
	return "CREATE OR REPLACE FUNCTION " + sql.QuoteIdent(schema) + "." + sql.QuoteIdent(name) + "(" + argumentList(f, false) +
		")\n RETURNS " + resultText(f) + "\n LANGUAGE internal\n" + words + "\nAS $function$" + name + "$function$\n"
}

// relationArg reads a relation given by number or by name.
func (l *lookup) relationArg(v types.Value) (*catalog.Relation, bool) {
	if v.Kind() == types.KindInt {
		return l.view.cat.ByOID(types.OID(v.AsInt()))
	}
	oid, ok := l.Lookup(builtin.ClassRelation, v.AsText())
	if !ok {
		return nil, false
	}
	return l.view.cat.ByOID(oid)
}

func (l *lookup) indexDef(oid types.OID, args []types.Value, p printer) (string, bool, error) {
	r, ok := l.view.cat.ByOID(oid)
	if !ok || r.Kind != catalog.KindIndex {
		return "", false, nil
	}
	table, _ := l.view.cat.ByOID(r.Parent)
	x, _ := table.IndexByOID(oid)
	if len(args) == 3 && args[1].AsInt() > 0 {
		i := int(args[1].AsInt()) - 1
		if i >= len(x.Keys)+len(x.Include) {
			return "", true, nil
		}
		return l.view.indexColumn(table, x, i, p), true, nil
	}
	return l.view.indexDef(table, x, p), true, nil
}

func (l *lookup) serialSequence(args []types.Value) (string, bool, error) {
	r, ok := l.relationArg(args[0])
	if !ok {
		return "", false, types.Errorf("42P01", "relation \"%s\" does not exist", args[0].AsText())
	}
	if len(args) < 2 || args[1].IsNull() {
		return "", false, nil
	}
	c, ok := r.Column(args[1].AsText())
	if !ok {
		return "", false, types.Errorf("42703", "column \"%s\" of relation \"%s\" does not exist", args[1].AsText(), r.Name)
	}
	q := l.view.ownedSequence(r.OID, c.Num)
	if q == nil {
		return "", false, nil
	}
	schema := q.Schema
	if q.Temp {
		schema = catalog.TempSchema
	}
	return sql.QuoteIdent(schema) + "." + sql.QuoteIdent(q.Name), true, nil
}
