// Package deparse prints stored expressions and queries as PostgreSQL's pg_get_expr and
// pg_get_viewdef do: constants with their types, implicit casts written out, IN and BETWEEN as the
// comparisons that they stand for, and PostgreSQL's parentheses and line breaks. Schema tools
// compare these texts with their models.
//
// The catalog stores syntax trees as text. The caller binds a tree, and the printer takes types and
// casts from what the binder recorded. A part that the binder did not reach is printed as written,
// so a printed definition always means what the stored one does.
package deparse

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/types"
)

// Names prints the names of objects as the reader's search path needs them.
type Names interface {
	// Type names a type with its modifier.
	Type(types.Type) string
	// StoredType names a domain or a row type, which are known by name only.
	StoredType(sql.TypeName) string
	// Relation names a table or view.
	Relation(sql.Name) string
	// Function names the function of a call.
	Function(*sql.FuncCall) string
	// Collation names a collation.
	Collation(sql.Name) string
	// OperatorSchema is the schema that the operator of a comparison needs, or "".
	OperatorSchema(comparison sql.Expr) string
}

// Printer prints one bound tree.
type Printer struct {
	Env    binder.Env // in which the tree was bound, with its Meanings
	Names  Names
	Output *types.Settings // how the reader's session prints values
	Pretty bool            // omit parentheses that precedence makes needless
	// Row says how an expression calls the row that it is about.
	Row Row

	depth    int                  // of the query being printed; 0 in an expression outside any query
	ctes     []string             // the WITH queries met so far, which would hide a table without its schema
	operands map[*sql.Select]bool // of set operations
}

// Row is how an expression names the columns of its row.
type Row byte

const (
	// Bare columns have no qualifier outside subqueries, as in a check or a policy.
	Bare Row = iota
	// Qualified columns keep theirs, as OLD and NEW in the condition of a trigger.
	Qualified
	// Value is the one column of a domain's check.
	Value
)

// Expr prints an expression.
func (p *Printer) Expr(e sql.Expr) string { return p.expr(e).String() }

// IndexKey prints an expression as a key of an index or a partitioned table: in parentheses,
// unless it looks like a call.
func (p *Printer) IndexKey(e sql.Expr) string {
	d := p.expr(e)
	if d.class == classCall {
		return d.String()
	}
	return "(" + d.String() + ")"
}

// Query prints a query. It changes the column names of a set operation's later operands.
func (p *Printer) Query(q *sql.Select) string { return p.query(q, true).String() }

// Ident quotes a name where PostgreSQL prints it with quotes, or the parser needs them.
func Ident(name string) string {
	quoted := sql.QuoteIdent(name)
	for i := 0; quoted == name && i < len(name); i++ {
		if name[i] == '$' {
			return `"` + name + `"`
		}
	}
	return quoted
}

// Name quotes each part of a qualified name.
func Name(name sql.Name) string { return joinIdents(name, ".") }

func joinIdents(names []string, separator string) string {
	d := &doc{}
	for i, name := range names {
		d.when(i > 0, separator).text(Ident(name))
	}
	return d.String()
}
