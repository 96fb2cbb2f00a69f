package plan

import (
	"github.com/heliosdb/helios/internal/sql/explain"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// EXPLAIN and its measurements.
type (
	// Explanation is what EXPLAIN shows of a plan, in PostgreSQL's words and keys.
	Explanation = explain.Explanation
	// ExplainOptions are those of the statement.
	ExplainOptions = explain.ExplainOptions
	// Actuals is what the nodes of a plan did in a run: for EXPLAIN ANALYZE.
	Actuals = ir.Actuals
	// Actual is what one node did, all its runs together.
	Actual = ir.Actual
	// SortWork is how a node sorted its rows.
	SortWork = ir.SortWork
	// HashWork is what the tables of a node took.
	HashWork = ir.HashWork
)

// Explain prints a plan as EXPLAIN (COSTS OFF) does.
func Explain(root Node, gather func(*Gather) string) []string { return explain.Plan(root, gather) }

// DecodeExplainOptions is the inverse of Encode, for EXPLAIN ANALYZE.
func DecodeExplainOptions(text string) ExplainOptions { return explain.DecodeOptions(text) }
