package binder

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// padder restores the trailing blanks of character(n), which comparisons and casts to text ignore, for the functions that see them in PostgreSQL.
type padder struct{ k *block }

var (
	paddedFuncs = strings.Fields(`octet_length pg_column_size concat concat_ws format to_json to_jsonb json_build_array
		jsonb_build_array json_build_object jsonb_build_object json_agg jsonb_agg json_object_agg jsonb_object_agg`)
	paddedArrayFuncs = strings.Fields("array_to_string array_to_json")
	patternOperators = strings.Fields("~~ !~~ ~~* !~~* ~ !~ ~* !~*")
)

// hasPadding reports whether a type is character(n) or an array of it.
func hasPadding(t types.Type) bool {
	return t.Mod >= 4 && (t.OID == types.BPCharOID || types.ElemOf(t.OID) == types.BPCharOID)
}

// padded returns a character string as a text with its blanks, or an array of them as one of such texts.
func (p padder) padded(x ir.Expr) ir.Expr {
	if p.k.b.env.Meanings.recording() != nil { // a printed definition shows no padding
		return x
	}
	t, text := x.Type(), types.T(types.TextOID)
	name, args := builtin.Padded, []ir.Expr{x}
	if t.OID == types.BPCharOID && t.Mod >= 4 {
		name, args = "rpad", []ir.Expr{&ir.Cast{Arg: x, Typ: text}, &ir.Const{Value: types.Int(int64(t.Mod - 4)), Typ: types.T(types.Int4OID)}}
	}
	pad, _ := builtin.Resolve(name, ir.TypeOIDs(args))
	return collator{p.k}.noteCopy(&ir.Call{Fn: pad.Func, Args: args, Typ: types.T(pad.Ret)}, collator{p.k}.of(x))
}

// arguments pads the arguments of a built-in function in place, if it sees the blanks.
func (p padder) arguments(function string, args []ir.Expr) {
	for i, x := range args {
		isTextParameter := i == 0 && (function == "format" || function == "concat_ws")
		switch oid := x.Type().OID; {
		case isTextParameter:
		case oid == types.BPCharOID && slices.Contains(paddedFuncs, function):
			args[i] = p.padded(x)
		case types.ElemOf(oid) == types.BPCharOID && (slices.Contains(paddedFuncs, function) || slices.Contains(paddedArrayFuncs, function)):
			args[i] = p.padded(x)
		}
	}
}

// elementFuncs return elements of their arguments, alone or in an array.
var elementFuncs = strings.Fields("array_cat array_append array_prepend array_remove array_replace array_fill trim_array unnest")

// keepingLength returns the type of a function's result, with the length that all its elements of character(n) have.
func keepingLength(fn *builtin.Func, args []ir.Expr, result types.Type) types.Type {
	isCharacter := func(t types.Type) bool { return t.OID == types.BPCharOID || types.ElemOf(t.OID) == types.BPCharOID }
	if !isCharacter(result) || fn.Routine != nil || !slices.Contains(elementFuncs, fn.Name) {
		return result
	}
	for i, x := range args {
		isSearched := i == 1 && (fn.Name == "array_remove" || fn.Name == "array_replace")
		if t := x.Type(); isCharacter(t) && !isSearched && t.Mod != args[0].Type().Mod {
			return result
		}
	}
	result.Mod = args[0].Type().Mod
	return result
}

// subject pads the left operand of a pattern match. A constant pattern that cannot notice keeps the column's index.
func (p padder) subject(operator string, x, pattern ir.Expr) ir.Expr {
	if x.Type().OID != types.BPCharOID || !slices.Contains(patternOperators, operator) {
		return x
	}
	if c, ok := pattern.(*ir.Const); ok && strings.Contains(operator, "~~") && c.Value.Kind() == types.KindText {
		if text := c.Value.AsText(); strings.HasSuffix(text, "%") && !strings.ContainsAny(text, " _\\") {
			return x
		}
	}
	return p.padded(x)
}
