package exec

import (
	"strings"

	"github.com/heliosdb/helios/types"
)

const (
	arrayDimsMax = 6
	// shallowBrackets is a number of opening brackets with which no document is too deep for the parser.
	shallowBrackets = 2000
)

// checkStorable refuses a value that functions can build, but that its type's input refuses. A table that held one
// could be dumped and backed up, but not restored.
func checkStorable(typ types.OID, v types.Value) error {
	switch v.Kind() {
	case types.KindText, types.KindJSONB:
		text := v.AsText()
		isJSON := typ == types.JSONOID || v.Kind() == types.KindJSONB
		if !isJSON || len(text) <= shallowBrackets || strings.Count(text, "[")+strings.Count(text, "{") <= shallowBrackets {
			return nil
		}
		return types.ValidateJSON(text)
	case types.KindArray:
		a := v.AsArray()
		if len(a.Dims) > arrayDimsMax {
			return types.Errorf("54000", "number of array dimensions (%d) exceeds the maximum allowed (%d)", len(a.Dims), arrayDimsMax)
		}
		if a.Elem == types.JSONOID || a.Elem == types.JSONBOID || types.IsRow(a.Elem) {
			return checkAllStorable(a.Elem, a.Elems)
		}
	case types.KindRecord:
		return checkAllStorable(0, v.AsRecord())
	}
	return nil
}

func checkAllStorable(typ types.OID, values []types.Value) error {
	for _, v := range values {
		if err := checkStorable(typ, v); err != nil {
			return err
		}
	}
	return nil
}
