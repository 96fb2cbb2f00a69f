package shop

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// table describes what queries do with a table. In its texts @ stands for the alias, and # for a number.
type table struct {
	filters, orders, values []string
	number, group           string
	links                   []link
}

// link joins a column to one of another table; many says that a row has several partners.
type link struct {
	column, table, other string
	many                 bool
}

var tables = map[string]table{
	"users": {
		filters: []string{"@.id = #", "@.email = 'u#@example.com'", "@.country = 'c3'", "@.name IS NULL", "@.id IN (#, #, #)", "@.id > #", "@.country IN ('c1', 'c2')"},
		orders:  []string{"@.id", "@.created", "@.email", "@.name"}, values: []string{"@.name", "@.country"}, number: "@.id", group: "@.country",
		links: []link{{"id", "orders", "user_id", true}, {"id", "folders", "user_id", true}},
	},
	"orders": {
		filters: []string{
			"@.user_id = #", "@.status = 'new'", "@.status = 'paid'", "@.status <> 'done'", "@.total > 900", "@.user_id IS NULL", "@.id BETWEEN # AND 300",
			"@.created < '2025-01-01 03:00Z'", "(@.status, @.id) IN (('new', 50), ('paid', 7), ('done', #))", "(@.created, @.id) < ('2025-01-01 09:00Z', #)",
		},
		orders: []string{"@.id", "@.created", "@.user_id", "@.total"}, values: []string{"@.status", "@.total"}, number: "@.total", group: "@.status",
		links: []link{{"user_id", "users", "id", false}, {"id", "items", "order_id", true}},
	},
	"items": {
		filters: []string{"@.qty = 2", "@.qty IS NULL", "@.product_id = 7", "@.order_id = #", "@.qty > 1"},
		orders:  []string{"@.id", "@.order_id"}, values: []string{"@.qty", "@.product_id"}, number: "@.qty", group: "@.qty",
		links: []link{{"order_id", "orders", "id", false}, {"product_id", "products", "id", false}},
	},
	"products": {
		filters: []string{"@.category = 3", "@.price < 10", "@.id = 7", "@.category IS NULL", "@.title LIKE 'a%'"},
		orders:  []string{"@.id", "@.price"}, values: []string{"@.title", "@.category"}, number: "@.price", group: "@.category",
		links: []link{{"id", "items", "product_id", true}},
	},
	"folders": {
		filters: []string{"@.parent = 9", "@.parent IS NULL", "@.id < #"},
		orders:  []string{"@.id", "@.parent"}, values: []string{"@.parent"}, number: "@.parent", group: "@.parent",
		links: []link{{"parent", "folders", "id", false}, {"id", "folders", "parent", true}, {"user_id", "users", "id", false}},
	},
}

// Query returns a random query. Its ORDER BY determines its rows and their order.
func Query(rng *rand.Rand) string {
	g := &generator{Rand: rng}
	switch n := g.IntN(20); {
	case n < 9:
		return g.page()
	case n < 12:
		return g.grouped()
	case n < 13:
		return g.distinct()
	case n < 15:
		return g.scalar()
	case n < 16:
		return g.union()
	case n < 17:
		return g.window()
	case n < 18:
		return g.lateral()
	}
	return g.nested()
}

type generator struct {
	*rand.Rand
	aliases int
}

// source is a table in a FROM clause.
type source struct {
	table
	alias string
}

func (g *generator) source(name string) source {
	g.aliases++
	return source{tables[name], name[:1] + strconv.Itoa(g.aliases)}
}

func (g *generator) chance(n int) bool { return g.IntN(n) == 0 }

func pick[T any](g *generator, list ...T) T { return list[g.IntN(len(list))] }

// text fills in one of some templates.
func (g *generator) text(s source, templates ...string) string {
	text := strings.ReplaceAll(pick(g, templates...), "@.", s.alias+".")
	for strings.Contains(text, "#") {
		text = strings.Replace(text, "#", strconv.Itoa(1+g.IntN(200)), 1)
	}
	return text
}

// follow returns a table that is linked to s, and the join condition.
func (g *generator) follow(s source) (next source, on string, many bool) {
	l := pick(g, s.links...)
	next = g.source(l.table)
	return next, fmt.Sprintf("%s.%s = %s.%s", next.alias, l.other, s.alias, l.column), l.many
}

// from returns FROM and WHERE over a table and up to so many joins, of which two may multiply rows.
func (g *generator) from(joins int) (text string, sources []source) {
	name := pick(g, "users", "users", "orders", "orders", "orders", "items", "products", "folders")
	sources = []source{g.source(name)}
	text = " FROM " + name + " " + sources[0].alias
	var seen []string
	for range g.IntN(joins + 1) {
		next, on, many := g.follow(pick(g, sources...))
		if many && (len(seen) == 2 || slices.Contains(seen, next.name())) || many && len(sources) > 1 && strings.Contains(on, "product_id") {
			continue
		}
		if many {
			seen = append(seen, next.name())
		}
		if g.chance(6) {
			on += " AND " + g.text(next, next.filters...)
		}
		text += pick(g, " JOIN ", " JOIN ", " LEFT JOIN ") + next.name() + " " + next.alias + " ON " + on
		sources = append(sources, next)
	}
	var conds []string
	for range g.IntN(3) {
		conds = append(conds, g.condition(sources))
	}
	if len(conds) > 0 {
		text += " WHERE " + strings.Join(conds, " AND ")
	}
	return text, sources
}

func (s source) name() string {
	return map[byte]string{'u': "users", 'o': "orders", 'i': "items", 'p': "products", 'f': "folders"}[s.alias[0]]
}

func (g *generator) condition(sources []source) string {
	s, other := pick(g, sources...), pick(g, sources...)
	switch g.IntN(12) {
	case 0:
		return "(" + g.text(s, s.filters...) + " OR " + g.text(other, other.filters...) + ")"
	case 1:
		common := g.text(s, s.filters...)
		return fmt.Sprintf("(%s AND %s OR %s AND %[1]s)", common, g.text(other, other.filters...), g.text(other, other.filters...))
	case 2, 3:
		from, _ := g.correlated(s)
		return pick(g, "", "", "NOT ") + "EXISTS (SELECT 1" + from + pick(g, "", " LIMIT 1") + ")"
	case 4:
		l := pick(g, s.links...)
		in := g.source(l.table)
		return fmt.Sprintf("%s.%s %s (SELECT %s.%s FROM %s %[4]s WHERE %[7]s)",
			s.alias, l.column, pick(g, "IN", "IN", "IN", "NOT IN"), in.alias, l.other, l.table, g.text(in, in.filters...))
	case 5:
		return g.aggregateOf(s) + pick(g, " > 1", " = 0", " < 10")
	}
	return g.text(s, s.filters...)
}

// correlated returns FROM and WHERE of a subquery for a row of s, and its last table.
func (g *generator) correlated(s source) (string, source) {
	last, where, _ := g.follow(s)
	text := " FROM " + last.name() + " " + last.alias
	if next, on, many := g.follow(last); g.chance(3) && (!many || last.name() == "orders") {
		text, last = text+" JOIN "+next.name()+" "+next.alias+" ON "+on, next
	}
	if g.chance(2) {
		where += " AND " + g.text(last, last.filters...)
	}
	return text + " WHERE " + where, last
}

func (g *generator) aggregate(s source) string {
	return g.text(s, "count(*)", "count(@.id)", "sum("+s.number+")", "max("+s.number+")", "min(@.id)", "count(DISTINCT "+s.group+")")
}

func (g *generator) aggregateOf(s source) string {
	from, last := g.correlated(s)
	return "(SELECT " + g.aggregate(last) + from + ")"
}

func (g *generator) direction() string {
	return pick(g, "", "", "", " DESC", " DESC", " DESC NULLS LAST")
}

func (g *generator) limit() string {
	return pick(g, " LIMIT 1", " LIMIT 10", " LIMIT 20", " LIMIT 20", " LIMIT 25 OFFSET 50", " LIMIT 100")
}

// orderBy returns an order that ends with the keys of all sources.
func (g *generator) orderBy(sources []source) string {
	s := sources[0]
	if g.chance(4) {
		s = pick(g, sources...)
	}
	direction := g.direction()
	keys := []string{g.text(s, s.orders...) + direction}
	for _, s := range sources {
		keys = append(keys, s.alias+".id"+direction)
	}
	return " ORDER BY " + strings.Join(keys, ", ")
}

func (g *generator) columns(sources []source) string {
	list := sources[0].alias + ".id"
	for _, s := range sources {
		if !g.chance(3) {
			list += ", " + g.text(s, s.values...)
		}
	}
	return list
}

func (g *generator) page() string {
	from, sources := g.from(3)
	list := g.columns(sources)
	if g.chance(4) {
		list += ", " + g.aggregateOf(pick(g, sources...))
	}
	return "SELECT " + list + from + g.orderBy(sources) + g.limit()
}

func (g *generator) grouped() string {
	from, sources := g.from(2)
	s, last := sources[0], sources[len(sources)-1]
	key := g.text(s, "@.id", "@.id", s.group, pick(g, s.orders...))
	text := "SELECT " + key + ", " + g.aggregate(last) + from + " GROUP BY 1"
	if g.chance(5) {
		text += " HAVING count(*) > 1"
	}
	return text + " ORDER BY " + pick(g, "", "", "", "2 DESC, ") + "1" + g.direction() + g.limit()
}

func (g *generator) distinct() string {
	from, sources := g.from(2)
	s := sources[0]
	key := g.text(s, s.orders...)
	if g.chance(3) {
		order := strings.Replace(g.orderBy(sources), "BY ", "BY "+key+", ", 1)
		return "SELECT DISTINCT ON (" + key + ") " + g.columns(sources) + from + order + g.limit()
	}
	return "SELECT DISTINCT " + key + ", " + g.text(s, s.values...) + from + " ORDER BY 1" + g.direction() + ", 2" + g.limit()
}

func (g *generator) scalar() string {
	from, sources := g.from(2)
	s := pick(g, sources...)
	switch g.IntN(4) {
	case 0:
		return "SELECT EXISTS (SELECT 1" + from + ")"
	case 1:
		return "SELECT count(*) FROM (SELECT 1" + from + g.limit() + ") s"
	case 2:
		return "SELECT " + pick(g, "min(", "max(") + g.text(s, s.orders...) + ")" + from
	}
	return "SELECT " + g.aggregate(s) + from
}

func (g *generator) union() string {
	var arms []string
	for range 2 + g.IntN(2) {
		s := g.source(pick(g, "users", "orders"))
		arm := g.text(s, "SELECT '"+s.alias+"' AS kind, @.id, @.created FROM "+s.name()+" "+s.alias)
		if g.chance(2) {
			arm += " WHERE " + g.text(s, s.filters...)
		}
		arms = append(arms, arm)
	}
	join := pick(g, "", "", " JOIN folders f ON f.id = s.id", " JOIN folders f ON f.id = s.id AND f.parent = 9")
	return "SELECT s.* FROM (" + strings.Join(arms, " UNION ALL ") + ") s" + join +
		" ORDER BY " + pick(g, "s.created", "s.id") + g.direction() + ", s.id, kind" + g.limit()
}

func (g *generator) window() string {
	from, sources := g.from(1)
	s, order := sources[0], g.orderBy(sources)
	key := g.text(s, s.orders...)
	call := g.text(s, "row_number()", "rank()", "sum("+s.number+")", "lag(@.id)", "lead(@.id)")
	if g.chance(2) {
		return "SELECT " + g.columns(sources) + ", " + call + " OVER (" + order + ")" + from + order + g.limit()
	}
	return "SELECT " + g.columns(sources) + ", " + call + " OVER (PARTITION BY " + key + order + ")" + from +
		strings.Replace(order, "BY ", "BY "+key+", ", 1) + g.limit()
}

// lateral loads a relation of each row, as a JSON array or as its first rows.
func (g *generator) lateral() string {
	from, sources := g.from(0)
	s := sources[0]
	inner, last := g.correlated(s)
	inner = "SELECT " + g.text(last, "json_agg(@.id ORDER BY @.id)::text AS x"+inner, "@.id AS x"+inner+" ORDER BY @.id DESC LIMIT 2")
	head, where, filtered := strings.Cut(from, " WHERE ")
	if filtered {
		where = " WHERE " + where
	}
	return "SELECT " + g.columns(sources) + ", l.x" + head + pick(g, " LEFT", "") + " JOIN LATERAL (" + inner + ") l ON true" + where +
		g.orderBy(sources) + ", l.x" + g.limit()
}

// nested joins a table to the groups of a subquery.
func (g *generator) nested() string {
	from, sources := g.from(0)
	s := sources[0]
	l := pick(g, s.links...)
	in := g.source(l.table)
	head, where, filtered := strings.Cut(from, " WHERE ")
	if filtered {
		where = " WHERE " + where
	}
	groups := fmt.Sprintf("(SELECT %s.%s AS k, %s AS n FROM %s %[1]s GROUP BY 1) g", in.alias, l.other, g.aggregate(in), l.table)
	return "SELECT " + g.columns(sources) + ", g.n" + head + pick(g, " LEFT", "") + " JOIN " + groups + " ON g.k = " + s.alias + "." + l.column + where +
		g.orderBy(sources) + g.limit()
}
