package difftest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// writeStep is one query string, and one transaction.
type writeStep struct {
	role     string // "" for the superuser
	text     string
	params   []*string
	copyData string

	defines bool // it is DDL
	several bool // it can have several errors, and which comes first is not fixed
	frees   bool // one of its rows may free a key that another takes, so whether they collide is not fixed
}

// drawWrites returns a schema and so many steps on it. DROP … CASCADE comes among the last fifth.
func drawWrites(seed uint64, n int) []writeStep {
	g := &writeGen{Rand: rand.New(rand.NewPCG(seed, 3))}
	g.schema()
	for i := range n {
		var st writeStep
		switch {
		case i < 4*len(g.tables):
			st = g.insert(g.tables[i/4], g.tables[i/4].name)
		case i > n*4/5 && g.chance(6):
			st = g.drop()
		case g.chance(6):
			st = g.transaction()
		default:
			st = g.write(g.chance(4))
		}
		if !st.defines && i >= 4*len(g.tables) && g.chance(2) {
			st.role = g.one(writeRoles...)
		}
		g.steps = append(g.steps, st)
	}
	return g.steps
}

func (g *writeGen) drop() writeStep {
	object := g.one(g.objects...)
	text := "DROP " + object
	if words := strings.Fields(object); words[0] == "COLUMN" {
		text = "ALTER TABLE " + words[1] + " DROP " + words[2]
	}
	how := g.one(" CASCADE", " CASCADE", " CASCADE", "")
	for _, t := range g.tables {
		if name, ok := strings.CutPrefix(object, "TABLE "); ok && name != t.name && slices.Contains(t.all(), name) {
			how = " CASCADE" // see the limits of partitions: Helios may drop a referenced one without
		}
	}
	return writeStep{text: text + how, defines: true}
}

func (g *writeGen) transaction() writeStep {
	st, texts := writeStep{several: true}, []string{"BEGIN" + g.maybe(4, " ISOLATION LEVEL REPEATABLE READ")}
	if !g.chance(3) {
		texts = append(texts, "SET CONSTRAINTS "+g.one(append(g.constraints, "ALL")...)+g.one(" DEFERRED", " DEFERRED", " IMMEDIATE"))
	}
	for range 2 + g.IntN(2) {
		w := g.write(false)
		if w.copyData != "" {
			continue
		}
		if st.frees = st.frees || w.frees; g.chance(6) {
			w.text = "SAVEPOINT s; " + w.text + "; ROLLBACK TO s"
		}
		texts = append(texts, w.text+g.maybe(8, "; SET CONSTRAINTS ALL IMMEDIATE"))
	}
	st.text = strings.Join(append(texts, g.one("COMMIT", "COMMIT", "COMMIT", "ROLLBACK")), "; ")
	return st
}

// write draws one statement, with parameters in the place of some constants if prepared.
func (g *writeGen) write(prepared bool) (st writeStep) {
	if g.params = nil; prepared {
		g.params = []*string{}
	}
	t := g.tables[g.IntN(len(g.tables))]
	table := g.one(t.name, t.name, g.one(t.all()...))
	target := g.one(table, table, g.one(append(t.views, table)...))
	switch n := g.IntN(40); {
	case n < 9:
		st = g.insert(t, target)
	case n < 14:
		st = g.upsert(t, target)
	case n < 26:
		st = g.update(target)
	case n < 30:
		st = g.delete(target)
	case n < 35:
		st = g.merge(table)
	case n < 37:
		st = g.transfer(t, target)
	case n < 39:
		return g.copyFrom(table)
	case !g.chance(3):
		st.text = "TRUNCATE " + table + g.maybe(2, " CASCADE")
	default:
		st = writeStep{several: true, text: fmt.Sprintf(
			"DELETE FROM %s WHERE (tableoid, ctid) IN (SELECT tableoid, ctid FROM %[1]s r ORDER BY id, to_jsonb(r)::text LIMIT 2)", table)}
	}
	st.several = st.several || slices.Contains(t.parts, target) // a trigger may touch a row that is out of bounds anyway
	st.params, g.params = g.params, nil
	return st
}

// value draws one for a column; nil is NULL.
func (g *writeGen) value(column string) *string {
	var text string
	switch column {
	case "id":
		text = fmt.Sprint(1 + g.IntN(14))
	case "k":
		text = g.one("0", "1", "1", "1", "2", "2", "2", "3", "3", "4")
	case "v":
		text = fmt.Sprint(g.IntN(10))
	case "tag":
		text = g.one("a", "A", "b", "B", "c", "C", "d", "e", "F", "g", "", "", "", "")
	case "owner":
		text = g.one(writeRoles...)
	case "ref":
		text = g.maybe(3, fmt.Sprint(1+g.IntN(8)))
	case "span":
		low := g.IntN(60)
		text = g.one(fmt.Sprintf("[%d,%d)", low, low+g.IntN(8)), "")
	case "grade":
		text = g.maybe(3, fmt.Sprint(g.IntN(12)))
	case "mood":
		text = g.one("sad", "glad", "glad", "")
	}
	if text == "" {
		return nil
	}
	return &text
}

// constant draws a value for a column, as a literal or a parameter.
func (g *writeGen) constant(column string) string {
	switch v := g.value(column); {
	case g.params != nil:
		g.params = append(g.params, v)
		return fmt.Sprint("$", len(g.params))
	case v == nil:
		return "NULL"
	default:
		return "'" + *v + "'"
	}
}

func (g *writeGen) columns() []string {
	columns := []string{"id"}
	for _, c := range []string{"k", "v", "tag", "ref", "span"} {
		if !g.chance(4) {
			columns = append(columns, c)
		}
	}
	for _, c := range []string{"owner", "grade", "mood"} {
		if g.chance(4) {
			columns = append(columns, c)
		}
	}
	return columns
}

func (g *writeGen) row(columns []string) string {
	values := make([]string, len(columns))
	for i, c := range columns {
		values[i] = g.constant(c)
	}
	return "(" + strings.Join(values, ", ") + ")"
}

func (g *writeGen) returning() string {
	return g.one("", "", " RETURNING r.id, r.k, r.v, r.g", " RETURNING to_jsonb(r)")
}

func (g *writeGen) values(target string) writeStep {
	columns := g.columns()
	rows := []string{g.row(columns)}
	for g.chance(2) && len(rows) < 4 {
		rows = append(rows, g.row(columns))
	}
	return writeStep{several: len(rows) > 1, text: fmt.Sprintf("INSERT INTO %s AS r (%s) VALUES %s", target, strings.Join(columns, ", "), strings.Join(rows, ", "))}
}

func (g *writeGen) insert(t *writeTable, target string) writeStep {
	st := g.values(target)
	if !t.deferred {
		st.text += g.maybe(3, " ON CONFLICT DO NOTHING")
	}
	st.text += g.returning()
	return st
}

func (g *writeGen) upsert(t *writeTable, target string) writeStep {
	if t.arbiter == nil || slices.Contains(t.views, target) { // see the limits of updatable views
		return g.insert(t, target)
	}
	st := g.values(target)
	set := g.one("v = excluded.v", "v = (r.v + excluded.v) % 10, tag = excluded.tag", "k = excluded.k, span = excluded.span", "ref = excluded.ref, owner = excluded.owner", "k = 2")
	st.text += fmt.Sprintf(" ON CONFLICT (%s) DO UPDATE SET %s%s%s", g.one(t.arbiter...), set, g.maybe(4, " WHERE r.v <= excluded.v"), g.returning())
	st.frees = st.several
	return st
}

// assignments draws SET. Keys get constants, so that no row takes the key that another gives up.
func (g *writeGen) assignments() string {
	columns := []string{"id", "k", "k", "k", "v", "v", "tag", "ref", "span", "owner", "grade", "mood"}
	chosen := []string{g.one(columns...), g.one(columns...)}[:1+g.IntN(2)]
	chosen = slices.Compact(chosen)
	for i, c := range chosen {
		switch {
		case c == "v" && g.chance(2):
			chosen[i] = "v = (r.v + 3) % 10"
		case g.chance(12) && c != "id":
			chosen[i] = c + " = DEFAULT"
		default:
			chosen[i] = c + " = " + g.constant(c)
		}
	}
	return strings.Join(chosen, ", ")
}

// where draws a condition on r, with the tables that it joins after the keyword from.
func (g *writeGen) where(from string) string {
	other := g.tables[g.IntN(len(g.tables))].name
	switch g.IntN(12) {
	case 0:
		return ""
	case 1:
		return " WHERE r.k = " + g.constant("k")
	case 2:
		return " WHERE r.tag " + g.one("=", "<") + " " + g.constant("tag")
	case 3:
		return " WHERE r.span && " + g.constant("span") + "::int4range OR r.v = " + g.constant("v")
	case 4:
		return fmt.Sprintf(" %s (SELECT DISTINCT id FROM %s WHERE v > %s) o WHERE o.id = r.id", from, other, g.constant("v"))
	case 5:
		return fmt.Sprintf(" WHERE r.id %sIN (SELECT v FROM %s) AND r.v < %s", g.maybe(2, "NOT "), other, g.constant("v"))
	case 6:
		return " WHERE r.id = " + g.constant("id") + " AND r.k = " + g.constant("k")
	case 7:
		return " WHERE r.id < " + g.constant("id") + " AND r.v > " + g.constant("v")
	}
	return " WHERE r.id = " + g.constant("id")
}

func (g *writeGen) update(target string) writeStep {
	return writeStep{several: true, text: "UPDATE " + target + " r SET " + g.assignments() + g.where("FROM") + g.returning()}
}

func (g *writeGen) delete(target string) writeStep {
	return writeStep{several: true, text: "DELETE FROM " + target + " r" + g.where("USING") + g.returning()}
}

func (g *writeGen) merge(table string) writeStep {
	var rows []string
	for _, id := range g.Perm(14)[:1+g.IntN(3)] {
		rows = append(rows, fmt.Sprintf("(%d, %s, %s)", id+1, *g.value("k"), *g.value("v")))
	}
	text := fmt.Sprintf("MERGE INTO %s r USING (VALUES %s) s (id, k, v) ON r.id = s.id", table, strings.Join(rows, ", "))
	text += g.maybe(3, " WHEN MATCHED AND r.v > s.v THEN "+g.one("DELETE", "DELETE", "DO NOTHING"))
	if !g.chance(5) {
		text += " WHEN MATCHED THEN UPDATE SET " + g.one("k = s.k", "v = s.v", "k = s.k, v = s.v")
	}
	if !strings.Contains(text, "WHEN") || !g.chance(4) {
		text += " WHEN NOT MATCHED THEN INSERT (id, k, v, tag) VALUES (s.id, s.k, s.v, " + g.constant("tag") + ")"
	}
	return writeStep{text: text, several: true, frees: len(rows) > 1}
}

// transfer copies or moves rows from another table.
func (g *writeGen) transfer(t *writeTable, target string) writeStep {
	from := g.tables[g.IntN(len(g.tables))]
	const columns = "id, k, v, tag, span"
	if from == t || g.chance(2) {
		return writeStep{several: true, text: fmt.Sprintf("INSERT INTO %s AS r (%s) SELECT id + 7, k, v, tag, span FROM %s WHERE id <= 7 AND v = %s%s",
			target, columns, from.name, g.constant("v"), g.returning())}
	}
	return writeStep{several: true, text: fmt.Sprintf("WITH gone AS (DELETE FROM %s WHERE v = %s RETURNING *) INSERT INTO %s AS r (%s) SELECT %[4]s FROM gone%s",
		from.name, g.constant("v"), target, columns, g.returning())}
}

func (g *writeGen) copyFrom(table string) writeStep {
	g.params = nil
	columns, data := g.columns(), ""
	for range 1 + g.IntN(3) {
		fields := make([]string, len(columns))
		for i, c := range columns {
			fields[i] = `\N`
			if v := g.value(c); v != nil {
				fields[i] = *v
			}
		}
		data += strings.Join(fields, "\t") + "\n"
	}
	return writeStep{several: true, copyData: data, text: fmt.Sprintf("COPY %s (%s) FROM STDIN", table, strings.Join(columns, ", "))}
}
