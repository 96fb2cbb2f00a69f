package sql

// TargetName is the column name that PostgreSQL gives an unnamed select item.
func TargetName(e Expr) string {
	if name, strength := figureName(e); strength > 0 {
		return name
	}
	return "?column?"
}

// KeyName is the column name that PostgreSQL gives an expression of an index.
func KeyName(e Expr) string {
	if name, strength := figureName(e); strength > 0 {
		return name
	}
	return "expr"
}

// figureName gives a name and how good it is: 0 none, 1 a type's or CASE's, 2 one of its own.
func figureName(e Expr) (name string, strength int) {
	switch e := e.(type) {
	case *ColumnRef:
		if len(e.Parts) > 0 { // else it is the star of a subquery
			return e.Parts[len(e.Parts)-1], 2
		}
	case *FuncCall:
		return e.Name[len(e.Name)-1], 2
	case *Field:
		return e.Name, 2
	case *Subscript:
		return figureName(e.Arg)
	case *Collate:
		return figureName(e.Arg)
	case *Cast:
		if name, strength := figureName(e.Arg); strength > 1 {
			return name, strength
		}
		return e.Type.Name[len(e.Type.Name)-1], 1
	case *Case:
		if e.Else != nil {
			if name, strength := figureName(e.Else); strength > 1 {
				return name, strength
			}
		}
		return "case", 1
	case *Coalesce:
		return "coalesce", 2
	case *NullIf:
		return "nullif", 2
	case *GroupingCall:
		return "grouping", 2
	case *MinMax:
		if e.Least {
			return "least", 2
		}
		return "greatest", 2
	case *ArrayExpr:
		return "array", 2
	case *RowExpr:
		return "row", 2
	case *CurrentValue:
		return e.Name, 2
	case *Subquery:
		return subqueryName(e), 2
	}
	return "", 0
}

func subqueryName(e *Subquery) string {
	switch e.Kind {
	case 'e':
		return "exists"
	case 'a':
		return "array"
	}
	q := e.Query
	for q.SetOp != "" {
		q = q.Left
	}
	if len(q.Values) > 0 {
		return "column1"
	}
	if len(q.Targets) == 1 {
		if t := q.Targets[0]; t.Alias != "" {
			return t.Alias
		}
		return TargetName(q.Targets[0].Expr)
	}
	return "?column?"
}
