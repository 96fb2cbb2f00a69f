package ir

// RowKeys locates, in the result of a query, the keys of the rows that it has locked.
type RowKeys struct {
	// Shown is the number of the client's columns. Those behind them serve Targets.
	Shown   int
	Targets []LockTarget
	// Count is the number of rows from which on a LIMIT may have cut the result short, or nil. It reads no row.
	Count Expr
	// Offset reports that an OFFSET leaves out locked rows.
	Offset bool
	// Skip is an OFFSET that the plan leaves to its reader. Count includes it.
	Skip int64
}
