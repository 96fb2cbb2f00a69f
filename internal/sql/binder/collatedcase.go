package binder

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// foldsASCII reports whether a COLLATE clause leaves only the letters of ASCII with a case. The collation of a column
// does not, since unique indexes on such columns hold values that are folded by Unicode.
func (c collator) foldsASCII(args ...ir.Expr) bool {
	if c.b.env.Checked && !c.b.env.Kept || c.b.env.Meanings.recording() != nil { // a fragment, or a text to print
		return false
	}
	d := c.of(args...)
	return d.strength == explicitCollation && slices.Contains([]string{"C", "POSIX", "ucs_basic"}, d.name)
}

// caseCall binds lower, upper or initcap under COLLATE "C". It returns nil for any other call.
func (c collator) caseCall(fn *builtin.Func, args []ir.Expr) (ir.Expr, error) {
	changesCase := fn != nil && fn.Ret == types.TextOID && (fn.Name == "lower" || fn.Name == "upper" || fn.Name == "initcap")
	if !changesCase || !c.foldsASCII(args...) {
		return nil, nil
	}
	return c.callNamed(builtin.ASCIICase+fn.Name, args...)
}

// caseMatch binds ILIKE under COLLATE "C". It returns nil for any other operation.
func (c collator) caseMatch(op string, args []ir.Expr) (ir.Expr, error) {
	if op != "~~*" && op != "!~~*" || len(args) != 2 || !c.foldsASCII(args...) {
		return nil, nil
	}
	subject, err := c.callNamed(builtin.ASCIICase+"lower", args[0])
	if err != nil {
		return nil, err
	}
	pattern, err := c.callNamed(builtin.ASCIICase+"lower", args[1])
	if err != nil {
		return nil, err
	}
	return c.operator(strings.TrimSuffix(op, "*"), "", subject, pattern)
}
