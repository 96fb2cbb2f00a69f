package deparse

import "strings"

// class is what decides whether an expression needs parentheses.
type class byte

const (
	classAtom    class = iota // a column, a constant, or a constructor with brackets of its own
	classCall                 // a function, COALESCE and the like
	classCast                 // by a function
	classRelabel              // a cast without a function, or through text
	classOperator
	classTest // IS …, or a subquery
	classAnd
	classOr
	classNot
	classOther // ANY, ALL and COLLATE, which are in parentheses in every operand
)

// enclosed returns an operation, which the plain form puts in parentheses.
func (p *Printer) enclosed(d *doc) *doc {
	if p.Pretty {
		return d
	}
	return (&doc{class: d.class, op: d.op}).text("(").add(d).text(")")
}

// operand adds an operand to an operation, in parentheses if the pretty form needs them.
func (p *Printer) operand(parent, d *doc) *doc {
	bracket := p.Pretty && !binds(d, parent)
	return parent.when(bracket, "(").add(d).when(bracket, ")")
}

// binds reports whether d needs no parentheses as the next operand of parent.
func binds(d, parent *doc) bool {
	logical := parent.class == classAnd || parent.class == classOr || parent.class == classNot
	switch d.class {
	case classAtom, classCall, classCast:
		return true
	case classRelabel:
		return binds(d.inner, d)
	case classOperator:
		if own, outer := arithmetic(d.op), arithmetic(parent.op); own > 0 && outer > 0 {
			return own > outer || own == outer && len(parent.items) == 0
		}
		return logical
	case classTest:
		return logical
	case classAnd, classNot:
		return parent.class == classAnd || parent.class == classOr
	case classOr:
		return parent.class == classOr
	}
	return false
}

// arithmetic is the precedence of an arithmetic operator, and 0 for any other.
func arithmetic(op string) int {
	if len(op) != 1 {
		return 0
	}
	return [...]int{0, 1, 1, 2, 2, 2}[strings.Index("+-*/%", op)+1]
}
