package advisor

import (
	"slices"

	"github.com/heliosdb/helios/sql"
)

// statement is what one recorded statement does with tables. Its constants are hidden, so the advice
// takes the values that it gives to related columns for the same.
type statement struct {
	calls    float64
	uses     []*use
	equal    sets[term] // the zero term stands for any constant
	joins    []reference
	writes   []*table
	inserts  *table // gets the rows of a VALUES list
	searches bool   // it orders by a vector distance
}

// use is one occurrence of a table in a statement.
type use struct {
	table *table
	alias string
}

type term struct {
	use    *use
	column *column
}

// fixes reports whether each occurrence of a table has one value in each of some columns.
func (s *statement) fixes(t *table, columns ...*column) bool {
	for _, u := range s.uses {
		if u.table == t && slices.ContainsFunc(columns, func(c *column) bool { return s.equal.find(term{u, c}) != s.equal.find(term{}) }) {
			return false
		}
	}
	return true
}

func (s *statement) usesOnly(t *table) bool {
	return !slices.ContainsFunc(s.uses, func(u *use) bool { return u.table != t })
}

// asksOneShard reports whether the statement goes to one shard under a placement of the tables.
func (s *statement) asksOneShard(placed func(*table) placement) bool {
	var first *placement
	for _, u := range s.uses {
		p := placed(u.table)
		switch {
		case p.strategy == "reference" && !slices.Contains(s.writes, u.table):
			continue
		case p.strategy == "single", p.strategy == "auto", s.inserts == u.table && p.strategy != "reference":
		case p.strategy == "reference", p.strategy == "vector", len(p.key) == 0, !s.fixes(u.table, p.key...):
			return false
		}
		if first == nil {
			first = &p
		} else if u.table != s.uses[0].table && !colocated(*first, p) {
			return false
		}
	}
	return true
}

func colocated(a, b placement) bool {
	return a.strategy == "auto" && b.strategy == "auto" || a.strategy == "hash" && b.strategy == "hash" && len(a.key) > 0 && slices.EqualFunc(a.key, b.key, func(x, y *column) bool { return x.typ == y.typ })
}

// scope resolves the names of one query block.
type scope struct {
	s     *statement
	names map[string][]*table
	outer *scope
	uses  []*use
}

func (k *scope) inner() *scope { return &scope{s: k.s, names: k.names, outer: k} }

func (k *scope) statement(tree sql.Statement) {
	var from []sql.TableExpr
	var where sql.Expr
	switch x := tree.(type) {
	case *sql.Select:
		from, where = x.From, x.Where
		if len(x.OrderBy) > 0 {
			op, ok := x.OrderBy[0].Expr.(*sql.Op)
			k.s.searches = k.s.searches || ok && slices.Contains([]string{"<->", "<=>", "<#>", "<+>"}, op.Name)
		}
	case *sql.Insert:
		if u := k.target(x.Table); u != nil && (x.Query == nil || len(x.Query.From) == 0) {
			k.s.inserts = u.table
			for _, c := range u.table.columns {
				k.s.equal.join(term{u, c}, term{})
			}
		}
	case *sql.Update:
		k.target(x.Table)
		from, where = x.From, x.Where
	case *sql.Delete:
		k.target(x.Table)
		from, where = x.Using, x.Where
	default:
		return
	}
	for _, item := range from {
		k.from(item)
	}
	k.condition(where)
	sql.Inspect(tree, func(node any) bool {
		nested, ok := node.(sql.Statement)
		if ok && nested != tree {
			k.inner().statement(nested)
		}
		return !ok || nested == tree
	})
}

func (k *scope) target(t *sql.Table) *use {
	u := k.add(t)
	if u != nil {
		k.s.writes = append(k.s.writes, u.table)
	}
	return u
}

// add notes a table of the block. The search path is not recorded: a bare name means the table of
// schema public, or else the first that has it.
func (k *scope) add(t *sql.Table) *use {
	name, schema := t.Name[len(t.Name)-1], "public"
	if len(t.Name) > 1 {
		schema = t.Name[len(t.Name)-2]
	}
	all := k.names[name]
	i := slices.IndexFunc(all, func(x *table) bool { return x.schema == schema })
	if len(all) == 0 || i < 0 && len(t.Name) > 1 {
		return nil
	}
	u := &use{table: all[max(i, 0)], alias: name}
	for _, policy := range u.table.policies { // the role is not known, so each policy counts
		(&scope{s: k.s, uses: []*use{u}}).condition(policy)
	}
	if t.Alias != nil {
		u.alias = t.Alias.Name
	}
	k.uses, k.s.uses = append(k.uses, u), append(k.s.uses, u)
	return u
}

func (k *scope) from(item sql.TableExpr) {
	switch x := item.(type) {
	case *sql.Table:
		k.add(x)
	case *sql.Join:
		k.from(x.Left)
		left := &scope{uses: k.uses}
		k.from(x.Right)
		right := &scope{uses: k.uses[len(left.uses):]}
		for _, name := range x.Using {
			k.equate(left.column(sql.Name{name}), right.column(sql.Name{name}))
		}
		k.condition(x.On)
	}
}

func (k *scope) column(name sql.Name) *term {
	for ; k != nil && len(name) > 0; k = k.outer {
		for _, u := range k.uses {
			if c := u.table.column(name[len(name)-1]); c != nil && (len(name) == 1 || name[len(name)-2] == u.alias) {
				return &term{u, c}
			}
		}
	}
	return nil
}

// operand returns the column that an expression is, the zero term if it reads none, and otherwise nil.
func (k *scope) operand(e sql.Expr) *term {
	if ref, ok := e.(*sql.ColumnRef); ok {
		return k.column(ref.Parts)
	}
	constant := &term{}
	sql.Inspect(e, func(node any) bool {
		switch x := node.(type) {
		case *sql.ColumnRef:
			constant = nil
		case *sql.Select:
			if len(x.From) > 0 {
				constant = nil
			}
		}
		return constant != nil
	})
	return constant
}

// condition notes the equalities that a condition requires.
func (k *scope) condition(e sql.Expr) {
	switch x := e.(type) {
	case *sql.And:
		for _, arg := range x.Args {
			k.condition(arg)
		}
	case *sql.Op:
		if x.Name == "=" && x.Left != nil {
			k.compare(x.Left, x.Right)
		}
	case *sql.In:
		// In a list of rows, the first field is the one that the rows usually share.
		if row, ok := x.Left.(*sql.RowExpr); ok && !x.Not && len(x.List) > 1 && len(row.Fields) > 1 {
			k.equate(k.operand(row.Fields[0]), &term{})
		} else if !x.Not && len(x.List) == 1 {
			k.compare(x.Left, x.List[0])
		}
	}
}

func (k *scope) compare(a, b sql.Expr) {
	left, isRow := a.(*sql.RowExpr)
	if right, ok := b.(*sql.RowExpr); isRow && ok && len(left.Fields) == len(right.Fields) {
		for i := range left.Fields {
			k.compare(left.Fields[i], right.Fields[i])
		}
		return
	}
	k.equate(k.operand(a), k.operand(b))
}

func (k *scope) equate(a, b *term) {
	if a == nil || b == nil {
		return
	}
	if k.s.equal.join(*a, *b); a.column != nil && b.column != nil {
		k.s.joins = append(k.s.joins, reference{a.column, b.column})
	}
}
