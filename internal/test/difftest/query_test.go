package difftest

import (
	"fmt"
	"slices"
	"strings"
)

// randomQuery is a query whose parts can be left out one by one.
type randomQuery struct {
	distinct bool
	list     []*expr
	from     []string // the first item, and joins
	where    *expr
	group    []*expr // the list's expressions that are no aggregates
	having   *expr
	limit    string
}

func (q *randomQuery) text() string {
	var out strings.Builder
	out.WriteString("SELECT ")
	if q.distinct {
		out.WriteString("DISTINCT ")
	}
	out.WriteString(listText(q.list) + " FROM " + strings.Join(q.from, " "))
	if q.where != nil {
		out.WriteString(" WHERE " + q.where.text())
	}
	if len(q.group) > 0 {
		out.WriteString(" GROUP BY " + listText(q.group))
	}
	if q.having != nil {
		out.WriteString(" HAVING " + q.having.text())
	}
	if q.limit != "" {
		var keys []string
		for i := range q.list {
			keys = append(keys, fmt.Sprint(i+1))
		}
		out.WriteString(" ORDER BY " + strings.Join(keys, ", ") + q.limit)
	}
	return out.String()
}

func listText(list []*expr) string {
	var texts []string
	for _, e := range list {
		texts = append(texts, e.text())
	}
	return strings.Join(texts, ", ")
}

// smaller gives queries with a part less, or a simpler one.
func (q *randomQuery) smaller() (out []*randomQuery) {
	add := func(change func(c *randomQuery)) {
		c := *q
		change(&c)
		out = append(out, &c)
	}
	for i := range q.list {
		if len(q.list) > 1 {
			add(func(c *randomQuery) { c.list = slices.Delete(slices.Clone(q.list), i, i+1) })
		}
	}
	if q.where != nil {
		add(func(c *randomQuery) { c.where = nil })
	}
	if q.having != nil {
		add(func(c *randomQuery) { c.having = nil })
	}
	if q.limit != "" {
		add(func(c *randomQuery) { c.limit = "" })
	}
	if q.distinct {
		add(func(c *randomQuery) { c.distinct = false })
	}
	for i := 1; i < len(q.from); i++ {
		add(func(c *randomQuery) { c.from = slices.Delete(slices.Clone(q.from), i, i+1) })
	}
	for i, e := range q.list {
		if slices.Contains(q.group, e) {
			continue
		}
		for _, s := range e.smaller() {
			add(func(c *randomQuery) { c.list = slices.Clone(q.list); c.list[i] = s })
		}
	}
	if q.where != nil {
		for _, s := range q.where.smaller() {
			add(func(c *randomQuery) { c.where = s })
		}
	}
	return out
}

// exact tells of types whose equal values are the same: of 1.0 and 1.00 in one group, either
// may be shown.
func exact(typ string) bool {
	switch typ {
	case "numeric", "interval", "float8", "jsonb":
		return false
	}
	return true
}

// query gives a random query.
func (g *generator) query() *randomQuery {
	q := &randomQuery{}
	var scope []genColumn
	for i := range 1 + g.IntN(3) {
		t := g.tables[g.IntN(len(g.tables))]
		g.aliases++
		alias := fmt.Sprintf("a%d", g.aliases)
		own := t.scope(alias)
		item := t.name + " " + alias
		if g.IntN(5) == 0 {
			item = "(SELECT * FROM " + t.name + " WHERE " + g.of("bool", t.scope(t.name), 1).text() + ") " + alias
		}
		if i > 0 {
			kind := g.pick("JOIN", "JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN")
			on := scope[1].name + " = " + own[1].name // c0, an integer in all of them
			if g.IntN(3) == 0 {
				on = scope[2].name + " = " + own[2].name
			}
			if kind != "FULL JOIN" && g.IntN(3) == 0 {
				on += " AND " + g.of("bool", append(slices.Clone(scope), own...), 1).text()
			}
			item = kind + " " + item + " ON " + on
		}
		q.from = append(q.from, item)
		scope = append(scope, own...)
	}
	if g.IntN(3) > 0 {
		q.where = g.condition(scope)
	}
	if g.IntN(3) == 0 {
		g.grouped(q, scope)
	} else {
		for range 1 + g.IntN(4) {
			q.list = append(q.list, g.of(types[g.IntN(len(types))], scope, 3))
		}
		inexact := func(e *expr) bool { return !exact(e.typ) }
		q.distinct = g.IntN(6) == 0 && !slices.ContainsFunc(q.list, inexact)
	}
	if g.IntN(4) == 0 {
		q.limit = g.pick(" LIMIT 3", " LIMIT 5 OFFSET 1", " OFFSET 2", " FETCH FIRST 4 ROWS ONLY")
	}
	return q
}

// condition is a condition, some of them with a subquery.
func (g *generator) condition(scope []genColumn) *expr {
	if g.IntN(4) > 0 {
		return g.of("bool", scope, 3)
	}
	t := g.tables[g.IntN(len(g.tables))]
	inner := append(t.scope("s"), scope...)
	cond := g.of("bool", inner, 2)
	e := &expr{typ: "bool", parts: []*expr{cond}}
	switch g.IntN(3) {
	case 0:
		e.texts = []string{g.pick("", "NOT ") + "EXISTS (SELECT FROM " + t.name + " s WHERE ", ")"}
	case 1:
		e.texts = []string{scope[1].name + g.pick(" IN ", " NOT IN ", " = ANY ") + "(SELECT s.c0 FROM " + t.name + " s WHERE ", ")"}
	default:
		e.texts = []string{scope[1].name + g.pick(" > ", " = ", " <= ") + "(SELECT " + g.pick("max", "min", "count") + "(s.c0) FROM " + t.name + " s WHERE ", ")"}
	}
	return e
}

// aggregates by type of what they give, each over an argument.
var aggregates = []struct{ typ, call, arg string }{
	{"int8", "count(", "text"},
	{"int8", "sum(", "int4"},
	{"int4", "max(", "int4"},
	{"int4", "min(", "int4"},
	{"numeric", "avg(", "int4"},
	{"numeric", "sum(", "numeric"},
	{"text", "max(", "text"},
	{"text", "min(", "text"},
	{"date", "max(", "date"},
	{"bool", "bool_and(", "bool"},
	{"bool", "bool_or(", "bool"},
	{"int8", "count(DISTINCT ", "int4"},
	{"int8", "count(DISTINCT ", "text"},
	{"interval", "sum(", "interval"},
	{"timestamp", "min(", "timestamp"},
	{"numeric", "max(", "numeric"},
	{"int4", "bit_or(", "int4"},
	{"numeric", "sum(", "int8"},
	{"numeric", "avg(", "numeric"},
}

// grouped makes q a query over groups.
func (g *generator) grouped(q *randomQuery, scope []genColumn) {
	for range g.IntN(3) {
		c := scope[g.IntN(len(scope))]
		if exact(c.typ) {
			q.group = append(q.group, leaf(c.typ, c.name))
		}
	}
	q.list = append(q.list, q.group...)
	for range 1 + g.IntN(3) {
		a := aggregates[g.IntN(len(aggregates))]
		e := &expr{typ: a.typ, texts: []string{a.call, ")"}, parts: []*expr{g.of(a.arg, scope, 2)}}
		if g.IntN(5) == 0 {
			e.texts[1] = ") FILTER (WHERE "
			e.texts = append(e.texts, ")")
			e.parts = append(e.parts, g.of("bool", scope, 1))
		}
		q.list = append(q.list, e)
	}
	if g.IntN(4) == 0 {
		q.having = &expr{typ: "bool", texts: []string{g.pick("count(*) > 1", "count(*) < 4", "max("+scope[1].name+") IS NOT NULL")}}
	}
}
