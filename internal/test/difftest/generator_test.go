package difftest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// generator writes random tables, queries and changes. What it writes has one right answer:
// LIMIT stands only over an order by all columns.
type generator struct {
	*rand.Rand
	tables  []*genTable
	aliases int
}

type genTable struct {
	name    string
	columns []genColumn // the first is the primary key
}

// genColumn is a column of a table, or one in scope, with its name as an expression.
type genColumn struct{ name, typ string }

// expr is an expression as a tree: fragments of text, and between them parts of a type.
type expr struct {
	typ   string
	texts []string // one more than parts
	parts []*expr
}

func (e *expr) text() string {
	out := e.texts[0]
	for i, p := range e.parts {
		out += p.text() + e.texts[i+1]
	}
	return out
}

func leaf(typ, text string) *expr { return &expr{typ: typ, texts: []string{text}} }

// smaller gives simpler expressions of the same type.
func (e *expr) smaller() (out []*expr) {
	for _, p := range e.parts {
		if p.typ == e.typ {
			out = append(out, p)
		}
	}
	if len(e.parts) > 0 {
		out = append(out, leaf(e.typ, "NULL::"+e.typ))
	}
	for i, p := range e.parts {
		for _, s := range p.smaller() {
			next := *e
			next.parts = slices.Clone(e.parts)
			next.parts[i] = s
			out = append(out, &next)
		}
	}
	return out
}

// templates are expressions of each type over others; values are literals.
var templates = map[string][]string{
	"int4": {
		"({int4} + {int4})", "({int4} - {int4})", "({int4} * {int2})", "({int4} % 7)", "abs({int4})", "length({text})", "coalesce({int4}, {int4})",
		"CASE WHEN {bool} THEN {int4} ELSE {int4} END", "nullif({int4}, {int4})", "greatest({int4}, {int4})", "strpos({text}, {text})", "array_length({int4[]}, 1)",
		"cardinality({text[]})", "extract(day from {date})::int4", "extract(year from {timestamp})::int4", "({date} - {date})", "ascii({text})", "({int4[]})[1]",
		"octet_length({bytea})", "({int4} & 12)", "({int4} # {int4})", "sign({numeric})::int4", "round({numeric})::int4", "jsonb_array_length(jsonb_build_array({int4}, {text}))",
		"({jsonb} -> 'n')::int4", "width_bucket({int4}, 0, 10, 4)", "num_nulls({text}, {int4}, {date})", "array_position({int4[]}, {int4})", "bit_length({text})", "mod({int4}, 5)",
	},
	"int2": {"{int4}::int2", "({int2} % 3::int2)"},
	"int8": {"({int8} + {int4})", "{int4}::int8", "({int8} * 3)", "abs({int8})", "coalesce({int8}, {int4})", "least({int8}, {int4})", "extract(epoch from {timestamp})::int8"},
	"numeric": {
		"({numeric} + {numeric})", "({numeric} * {numeric})", "({numeric} / 4)", "round({numeric}, 1)", "trunc({numeric}, 1)", "{int4}::numeric", "({int8} / 3.0)", "abs({numeric})",
		"coalesce({numeric}, {int4})", "greatest({numeric}, {int8})", "({numeric} % 2.5)", "ceil({numeric})", "floor({numeric})", "({jsonb} ->> 'n')::numeric", "-{numeric}", "{numeric}::numeric(12, 3)",
	},
	"float8": {"({float8} + {int4})", "({float8} * 2)", "{int4}::float8", "{numeric}::float8", "abs({float8})", "coalesce({float8}, {int4})", "-{float8}", "floor({float8})"},
	"text": {
		"({text} || {text})", "upper({text})", "lower({text})", "coalesce({text}, {text})", "substr({text}, 2)", "left({text}, {int4})", "right({text}, 2)", "replace({text}, 'a', {text})",
		"trim({text})", "{int4}::text", "{numeric}::text", "{date}::text", "{bool}::text", "reverse({text})", "repeat({text}, 2)", "lpad({text}, 5, '*')", "split_part({text}, 'b', 1)",
		"concat({text}, {int4}, {bool})", "concat_ws('-', {text}, {date})", "initcap({text})", "md5({text})", "CASE WHEN {bool} THEN {text} END", "array_to_string({text[]}, ',', '?')",
		"({text[]})[2]", "to_char({date}, 'YYYY-MM-DD Day')", "to_char({int4}, '999')", "encode({bytea}, 'hex')", "({jsonb} ->> 'k')", "{jsonb}::text", "quote_literal({text})", "{uuid}::text",
		"format('%s|%L', {text}, {text})", "translate({text}, 'ab', 'xy')", "greatest({text}, {text})", "string_to_array({text}, 'b')::text", "{interval}::text", "{timestamp}::text", "{timestamptz}::text",
		"regexp_replace({text}, '[ab]', 'z', 'g')", "pg_typeof({numeric})::text", "overlay({text} placing 'Z' from 1)",
	},
	"bool": {
		"({int4} = {int4})", "({int4} < {int8})", "({text} = {text})", "({text} < {text})", "({numeric} >= {numeric})", "({bool} AND {bool})", "({bool} OR {bool})", "(NOT {bool})",
		"({text} LIKE 'a%')", "({text} ILIKE '%B%')", "({text} ~ '^[a-c]+$')", "({int4} IS NULL)", "({text} IS NOT NULL)", "({int4} IN ({int4}, {int4}, 3))", "({int4} BETWEEN {int4} AND {int4})",
		"({int4} IS DISTINCT FROM {int4})", "({date} < {date})", "({date} <= {timestamp})", "({int4} = ANY ({int4[]}))", "({text} <> ALL ({text[]}))", "({int4[]} @> {int4[]})", "({text[]} && {text[]})",
		"({jsonb} @> {jsonb})", "({jsonb} ? 'k')", "({bool} IS TRUE)", "coalesce({bool}, {bool})", "(({int4}, {text}) < ({int4}, {text}))", "({interval} > {interval})", "({float8} > {numeric})",
		"starts_with({text}, 'a')", "({uuid} = {uuid})", "({bytea} < {bytea})", "({int4[]} = {int4[]})", "({jsonb} = {jsonb})", "({timestamptz} > {timestamp})", "({text} SIMILAR TO '(a|b)%')",
	},
	"date": {"({date} + {int2})", "{timestamp}::date", "coalesce({date}, {date})", "greatest({date}, {date})", "make_date(2024, 2, 1 + abs({int4} % 20))", "date_trunc('month', {timestamp})::date", "({jsonb} ->> 'd')::date"},
	"timestamp": {
		"({date} + time '10:30')", "{date}::timestamp", "({timestamp} + {interval})", "({timestamp} - interval '1 month')", "date_trunc('hour', {timestamp})", "coalesce({timestamp}, {date})",
		"({timestamptz} AT TIME ZONE 'Asia/Tokyo')", "date_bin('15 minutes', {timestamp}, '2020-01-01')",
	},
	"timestamptz": {"({timestamp} AT TIME ZONE 'America/New_York')", "({timestamptz} + {interval})", "date_trunc('week', {timestamptz})", "{date}::timestamptz", "to_timestamp({int4})"},
	"interval":    {"({interval} + {interval})", "({timestamp} - {timestamp})", "({interval} * 2)", "age({timestamp}, {timestamp})", "justify_hours({interval})", "make_interval(days => {int2})", "-{interval}"},
	"uuid":        {"coalesce({uuid}, {uuid})", "md5({text})::uuid"},
	"bytea":       {"({bytea} || {bytea})", "substr({bytea}, 2)", "decode(md5({text}), 'hex')", "coalesce({bytea}, {bytea})", "convert_to({text}, 'UTF8')"},
	"int4[]":      {"({int4[]} || {int4})", "({int4} || {int4[]})", "array_append({int4[]}, {int4})", "array_remove({int4[]}, {int4})", "ARRAY[{int4}, {int4}]", "({int4[]})[1:2]", "array_cat({int4[]}, {int4[]})", "array_replace({int4[]}, 1, {int4})"},
	"text[]":      {"({text[]} || {text})", "string_to_array({text}, 'a')", "ARRAY[{text}, {text}]", "array_cat({text[]}, {text[]})", "regexp_split_to_array({text}, 'b')", "{int4[]}::text[]"},
	"jsonb": {
		"jsonb_build_object('k', {text}, 'n', {int4})", "to_jsonb({int4[]})", "to_jsonb({text})", "({jsonb} || {jsonb})", "({jsonb} -> 'k')", "jsonb_build_array({int4}, {bool})", "jsonb_set({jsonb}, '{k}', '1')",
		"({jsonb} - 'k')", "to_jsonb({numeric})", "jsonb_strip_nulls({jsonb})", "to_jsonb({date})",
	},
}

var literals = map[string][]string{
	"int4": {"0", "1", "2", "3", "-1", "7", "10", "100"}, "int2": {"1::int2", "2::int2", "(-3)::int2"}, "int8": {"5::int8", "10000000000", "(-2)::int8"},
	"numeric": {"1.5", "0.25", "-2.125", "10.00", "123.456"}, "float8": {"0.5::float8", "2::float8", "(-1.25)::float8"},
	"text": {"'a'::text", "'b'::text", "'abc'::text", "''::text", "'Ünï'::text", "' x '::text", "'aXb'::text"}, "bool": {"true", "false"},
	"date": {"date '2024-02-29'", "date '2023-12-31'", "date '1999-01-01'"}, "timestamp": {"timestamp '2024-02-29 12:30:15.25'", "timestamp '2020-01-01'"},
	"timestamptz": {"timestamptz '2024-03-10 06:59+00'", "timestamptz '2021-07-01 00:00+02'"}, "interval": {"interval '1 day'", "interval '36 hours'", "interval '1 month -2 days 3 seconds'"},
	"uuid": {"'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'::uuid", "'00000000-0000-0000-0000-000000000001'::uuid"}, "bytea": {`'\x0102'::bytea`, `''::bytea`, `'\xff'::bytea`},
	"int4[]": {"'{1,2,3}'::int4[]", "'{}'::int4[]", "'{5,NULL}'::int4[]"}, "text[]": {"'{a,b}'::text[]", "'{\"x y\",NULL}'::text[]"},
	"jsonb": {`'{"k": "a", "n": 2}'::jsonb`, `'{}'::jsonb`, `'{"k": [1, 2], "d": "2024-01-01"}'::jsonb`},
}

func (g *generator) pick(list ...string) string { return list[g.IntN(len(list))] }

func (g *generator) literal(typ string) string {
	if g.IntN(8) == 0 {
		return "NULL::" + typ
	}
	return g.pick(literals[typ]...)
}

// of gives an expression of a type over the columns in scope.
func (g *generator) of(typ string, scope []genColumn, depth int) *expr {
	if depth <= 0 || g.IntN(3) == 0 {
		var fit []string
		for _, c := range scope {
			if c.typ == typ {
				fit = append(fit, c.name)
			}
		}
		if len(fit) > 0 && g.IntN(5) > 0 {
			return leaf(typ, g.pick(fit...))
		}
		return leaf(typ, g.literal(typ))
	}
	e := &expr{typ: typ}
	rest := g.pick(templates[typ]...)
	for {
		i := strings.IndexByte(rest, '{')
		if i < 0 {
			break
		}
		j := i + strings.IndexByte(rest[i:], '}')
		part := rest[i+1 : j]
		if literals[part] == nil { // a brace that means itself
			e.texts = append(e.texts, rest[:j+1]+"\x00")
			rest = rest[j+1:]
			e.parts = append(e.parts, leaf("", ""))
			continue
		}
		e.texts = append(e.texts, rest[:i])
		e.parts = append(e.parts, g.of(part, scope, depth-1))
		rest = rest[j+1:]
	}
	e.texts = append(e.texts, rest)
	for i := range e.texts {
		e.texts[i] = strings.TrimSuffix(e.texts[i], "\x00")
	}
	return e
}

var types = func() (out []string) {
	for typ := range literals {
		out = append(out, typ)
	}
	slices.Sort(out)
	return out
}()

// definitions makes tables, indexes and rows.
func (g *generator) definitions() (out, rows []string) {
	for i := range 3 + g.IntN(2) {
		t := &genTable{name: fmt.Sprintf("t%d", i)}
		key := g.pick("int4", "int4", "int8", "text", "uuid", "date", "numeric")
		t.columns = []genColumn{{"id", key}}
		parts := []string{"id " + key + " PRIMARY KEY"}
		for j := range 4 + g.IntN(5) {
			c := genColumn{fmt.Sprintf("c%d", j), types[g.IntN(len(types))]}
			if j < 2 {
				c.typ = []string{"int4", "text"}[j]
			}
			t.columns = append(t.columns, c)
			part := c.name + " " + c.typ
			if g.IntN(6) == 0 {
				part += " DEFAULT " + g.literal(c.typ)
			}
			parts = append(parts, part)
		}
		if g.IntN(3) == 0 {
			t.columns = append(t.columns, genColumn{"gen", "int4"})
			parts = append(parts, "gen int4 GENERATED ALWAYS AS (coalesce(c0, 0) * 2 + length(coalesce(c1, ''))) STORED")
		}
		g.tables = append(g.tables, t)
		out = append(out, "CREATE TABLE "+t.name+" ("+strings.Join(parts, ", ")+")")
		for range g.IntN(4) {
			out = append(out, "CREATE INDEX ON "+t.name+" ("+g.pick("c0", "c1", "c0, c1 DESC", "lower(c1)", "c1, c0", "(c0 % 3), id")+")"+g.pick("", "", " WHERE c0 > 2"))
		}
		for n := range 4 + g.IntN(20) {
			rows = append(rows, g.insert(t, n))
		}
	}
	return out, rows
}

// insert is a row with the n-th key.
func (g *generator) insert(t *genTable, n int) string {
	key := map[string]string{
		"int4": fmt.Sprint(n), "int8": fmt.Sprint(n), "text": fmt.Sprintf("'k%d'", n), "uuid": fmt.Sprintf("'00000000-0000-0000-0000-%012d'", n),
		"date": fmt.Sprintf("date '2024-01-01' + %d", n), "numeric": fmt.Sprintf("%d.5", n),
	}[t.columns[0].typ]
	names, values := []string{"id"}, []string{key}
	for _, c := range t.columns[1:] {
		if c.name != "gen" && g.IntN(10) > 0 {
			names, values = append(names, c.name), append(values, g.of(c.typ, nil, 1).text())
		}
	}
	return "INSERT INTO " + t.name + " (" + strings.Join(names, ", ") + ") VALUES (" + strings.Join(values, ", ") + ")"
}

// change is a statement that writes.
func (g *generator) change(t *genTable) string {
	scope := t.scope(t.name)
	where := " WHERE " + g.of("bool", scope, 2).text()
	var free []genColumn
	for _, c := range t.columns[1:] {
		if c.name != "gen" {
			free = append(free, c)
		}
	}
	c := free[g.IntN(len(free))]
	set := " SET " + c.name + " = " + g.of(c.typ, scope, 2).text()
	switch g.IntN(7) {
	case 0:
		return "DELETE FROM " + t.name + where
	case 1:
		return g.insert(t, g.IntN(30)) + " ON CONFLICT DO NOTHING"
	case 2:
		return g.insert(t, g.IntN(30)) + " ON CONFLICT (id) DO UPDATE" + set
	case 3:
		o := g.tables[g.IntN(len(g.tables))]
		text := g.of("text", append(t.scope(t.name), o.scope("o")...), 2).text()
		return "UPDATE " + t.name + " SET c1 = " + text + " FROM " + o.name + " o WHERE o.c0 = " + t.name + ".c0 AND o.id = (SELECT min(x.id) FROM " + o.name + " x WHERE x.c0 = " + t.name + ".c0)"
	case 4:
		return "DELETE FROM " + t.name + where + " RETURNING " + g.of("text", scope, 1).text()
	}
	return "UPDATE " + t.name + set + where
}

// scope is the table's columns under an alias.
func (t *genTable) scope(alias string) (out []genColumn) {
	for _, c := range t.columns {
		out = append(out, genColumn{alias + "." + c.name, c.typ})
	}
	return out
}
