package sql

import "strings"

// RoutineStatement is a definition that concerns a function, a procedure, a trigger, a
// policy or a composite type.
type RoutineStatement interface {
	Statement
	// Tag is the command tag.
	Tag() string
	print(p *Printer)
}

// Statements about routines. Kind is "function", "procedure" or "routine".
type (
	// CreateRoutine is CREATE FUNCTION or CREATE PROCEDURE.
	CreateRoutine struct {
		Kind    string
		Name    Name
		Replace bool
		Params  []Parameter
		Returns *Parameter // its Type and OfColumn alone; nil without RETURNS, or with RETURNS TABLE
		Options RoutineOptions
		// The standard's forms of a body: RETURN expression, and BEGIN ATOMIC … END.
		Return     Expr
		Atomic     bool
		Statements []Statement
	}
	// AlterRoutine changes the options, or else the name, the schema or the owner.
	AlterRoutine struct {
		Kind                   string
		Routine                Signature
		Options                RoutineOptions
		NewName, Schema, Owner string
	}
	// DropRoutine is DROP FUNCTION, PROCEDURE or ROUTINE.
	DropRoutine struct {
		Kind     string
		Routines []Signature
		IfExists bool
		Cascade  bool
	}
	// CommentRoutine is COMMENT ON a routine; an empty Text removes the comment.
	CommentRoutine struct {
		Kind    string
		Routine Signature
		Text    string
	}
	// CreateComposite is CREATE TYPE … AS (…).
	CreateComposite struct {
		Name    Name
		Columns []ColumnDef
	}
	// Do is an anonymous code block.
	Do struct{ Language, Body string }
)

// Parameter is a parameter of a routine. Mode is "in", "out", "inout", "variadic" or "table".
type Parameter struct {
	Name     string
	Mode     string
	Type     TypeName
	OfColumn bool // Type names a column: table.column%TYPE
	Default  Expr
}

// Signature names a routine. Without Listed the name must be unique.
type Signature struct {
	Name   Name
	Listed bool
	Params []Parameter
	Star   bool // the printer writes (*) for no parameters, as for an aggregate
}

// RoutineOptions are the attributes of a routine; a zero field was not written.
type RoutineOptions struct {
	Language, Volatility, Parallel string
	Cost, Rows                     string
	Strict, Definer, Leakproof     *bool
	Body                           *string
	Settings                       []*Set
}

// Statements about triggers.
type (
	// CreateTrigger is CREATE [CONSTRAINT] TRIGGER.
	CreateTrigger struct {
		Name               string
		Table              Name
		Replace            bool
		Timing             string   // "before", "after" or "instead of"
		Events             []string // "insert", "delete", "update", "truncate"
		Columns            []string // of UPDATE OF
		Row                bool
		When               Expr
		OldTable, NewTable string
		Function           Name
		Args               []string

		Constraint, Deferrable, InitiallyDeferred bool
		From                                      Name
	}
	// DropTrigger is DROP TRIGGER.
	DropTrigger struct {
		Name     string
		Table    Name
		IfExists bool
	}
	// RenameTrigger is ALTER TRIGGER … RENAME.
	RenameTrigger struct {
		Name, NewName string
		Table         Name
	}
	// CommentTrigger is COMMENT ON TRIGGER; an empty Text removes the comment.
	CommentTrigger struct {
		Name, Text string
		Table      Name
	}
)

// Tag is the command tag.
func (s *CreateRoutine) Tag() string { return "CREATE " + strings.ToUpper(s.Kind) }
func (s *AlterRoutine) Tag() string  { return "ALTER " + strings.ToUpper(s.Kind) }
func (s *DropRoutine) Tag() string   { return "DROP " + strings.ToUpper(s.Kind) }
func (*CommentRoutine) Tag() string  { return "COMMENT" }
func (*CreateComposite) Tag() string { return "CREATE TYPE" }
func (*CreateTrigger) Tag() string   { return "CREATE TRIGGER" }
func (*DropTrigger) Tag() string     { return "DROP TRIGGER" }
func (*RenameTrigger) Tag() string   { return "ALTER TRIGGER" }
func (*CommentTrigger) Tag() string  { return "COMMENT" }

func (*CreateRoutine) statement()   {}
func (*AlterRoutine) statement()    {}
func (*DropRoutine) statement()     {}
func (*CommentRoutine) statement()  {}
func (*CreateComposite) statement() {}
func (*Do) statement()              {}
func (*CreateTrigger) statement()   {}
func (*DropTrigger) statement()     {}
func (*RenameTrigger) statement()   {}
func (*CommentTrigger) statement()  {}

// Tree is an expression or a query.
type Tree interface{ Pos() int }
