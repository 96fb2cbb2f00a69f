package histories

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// Serial is a column of every table. Its values differ between servers, so it is not compared.
const Serial = "s"

// table is what the generator expects a table to be. Every table has the columns id, with distinct
// values, and Serial; e is its vector.
type table struct {
	name       string
	keyed      bool
	referenced bool // by a foreign key whose values are all NULL
	columns    []column
	partitions []string // by ranges of id; the first has the lowest
}

// stored returns the tables that have the rows of t.
func (t *table) stored() []string {
	if t.partitions == nil {
		return []string{t.name}
	}
	return t.partitions
}

// fullIdentity returns the statements that let subscribers find the rows of a table without a key.
func (t *table) fullIdentity() (text string) {
	for _, name := range t.stored() {
		text += "; ALTER TABLE " + name + " REPLICA IDENTITY FULL"
	}
	return text
}

type column struct{ name, typ string }

type generator struct {
	*rand.Rand
	h       *History
	tables  []*table
	names   int // given so far
	nextID  int
	parity  int  // of the ids that writes may touch; -1 for all
	vectors bool // PostgreSQL has a domain in place of the type, which cannot migrate

	// unordered has the tables that got a volatile default in this Concurrent step. A region's insert
	// computes it on arrival, as if it came second, so a conversion in the step must keep the values.
	unordered []*table
}

// combinations are the followers that run together. A subscriber's operator could not repeat the
// definitions of a merge one by one.
var combinations = [][]Follower{
	{Archive, Branch},
	{Subscriber, Pipeline},
	{Archive, Region},
	{Migration, Archive},
	{Pipeline, Branch},
	{Subscriber, Region},
	{Branch, Region},
	{Pipeline, Region},
}

// Generate returns the history of a seed. Without followers, the seed chooses them.
func Generate(seed uint64, followers ...Follower) History { return *generate(seed, followers).h }

func generate(seed uint64, followers []Follower) *generator {
	if len(followers) == 0 {
		followers = combinations[seed%uint64(len(combinations))]
	}
	h := History{Seed: seed, InParts: seed%3 == 1, Grouped: seed%5%2 == 1, Followers: followers}
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 1)), h: &h, nextID: 1, parity: -1, vectors: !h.Has(Migration)}
	h.Sharded = g.IntN(4) > 0
	for range 3 {
		h.Setup = append(h.Setup, g.createTable(nil).Text, g.insert(g.tables[len(g.tables)-1], 40))
	}
	var writers []Step
	writersAt := 0
	for i := range 24 {
		if i == int(seed%16)+4 {
			writers, writersAt = g.writers(), len(h.Steps)
		}
		if h.Steps = append(h.Steps, g.step()); i == int(seed%8) && seed%3 == 2 {
			h.Steps = append(h.Steps, g.expire()...)
		}
	}
	h.Steps = slices.Insert(h.Steps, writersAt, writers...)
	if g.vectors {
		g.keepVectors()
	}
	return g
}

// keepVectors adds a table with large vectors, and between the steps updates that mostly leave those as they are.
// It draws nothing.
func (g *generator) keepVectors() {
	const vector = "('[' || repeat('1,', 299) || %s || ']')::vector"
	g.h.Setup = slices.Insert(g.h.Setup, 0, "CREATE TABLE wide (id int PRIMARY KEY, "+Serial+" serial, n int, note text, e vector)",
		fmt.Sprintf("INSERT INTO wide (id, n, note, e) SELECT g, 0, 'new', "+vector+" FROM generate_series(1, 12) g", "g"))
	updates := []string{"n = n + 1", "note = note || n, e = e::text::vector", fmt.Sprintf("e = "+vector+" WHERE id %% 3 = 0", "id + n")}
	for at := len(g.h.Steps); at > 0; at -= 5 {
		g.h.Steps = slices.Insert(g.h.Steps, at, Step{Kind: SQL, Text: "UPDATE wide SET " + updates[at%len(updates)]})
	}
}

// writersFirstID lies between the other ids, which updates raise by multiples of 10,000.
const writersFirstID = 7000

// writers adds a table without a key to the setup. It returns steps in which several writers fill that table, placed
// by a shard key, and another. It draws from a source of its own, so the other steps of a seed do not depend on it.
func (g *generator) writers() []Step {
	own := &generator{Rand: rand.New(rand.NewPCG(g.h.Seed, 2)), nextID: writersFirstID, parity: -1, vectors: g.vectors}
	events, other := &table{name: "events"}, pick(own, g.tables...)
	columns := "id int NOT NULL, " + Serial + " serial"
	if g.vectors {
		columns += ", e vector"
	}
	g.h.Setup = append(g.h.Setup, "CREATE TABLE events ("+columns+")"+events.fullIdentity())
	s := Step{Kind: Writers}
	for _, t := range []*table{events, events, events, other, other} {
		s.First = append(s.First, Step{Kind: SQL, Text: own.insert(t, 10+own.IntN(30))})
	}
	return []Step{
		{Kind: Placement, Text: "ALTER TABLE events SET (strategy = 'hash', shard_key = 'id')"},
		s,
		{Kind: SQL, Text: "DELETE FROM events WHERE id % 7 = 0; UPDATE events SET id = id + 10000 WHERE id % 7 = 1"},
	}
}

func pick[T any](g *generator, all ...T) T { return all[g.IntN(len(all))] }

func (g *generator) name(prefix string) string {
	g.names++
	return fmt.Sprint(prefix, g.names)
}

func (g *generator) step() Step {
	writers := slices.DeleteFunc(slices.Clone(g.h.Followers), func(f Follower) bool { return f != Branch && f != Region })
	switch n := g.IntN(24); {
	case n < 4 && len(writers) > 0:
		return g.concurrent(pick(g, writers...))
	case n < 10:
		return g.write()
	case n < 15:
		return g.definition()
	case n < 19:
		return g.placement()
	case n < 22:
		return Step{Kind: Lag, Text: string(pick(g, g.h.Followers...))}
	}
	return pick(g, Step{Kind: Reshard}, Step{Kind: Reshard}, Step{Kind: Reshard}, Step{Kind: Reshard}, Step{Kind: Kill}, Step{Kind: WrongClock},
		Step{Kind: Detach, Text: "1"}, Step{Kind: Detach, Text: "2"})
}

// expire places the oldest table by ranges, and drops the first.
func (g *generator) expire() []Step {
	name := g.tables[0].stored()[0]
	return []Step{
		{Kind: Placement, Text: fmt.Sprintf("ALTER TABLE %s SET (strategy = 'range', shard_key = 'id', split_at = '%d, 90')", name, ExpiredBelow)},
		{Kind: DropRange, Text: name},
	}
}

func (g *generator) concurrent(f Follower) Step {
	s := Step{Kind: Concurrent, Text: string(f)}
	placing := &s.First // the side that the source runs
	if f == Region {
		placing = &s.Second
	}
	for parity, side := range []*[]Step{&s.First, &s.Second} {
		g.parity = parity
		for range 3 + g.IntN(3) {
			switch n := g.IntN(6); {
			case n == 0 && side == placing:
				*side = append(*side, g.placement())
			case n < 4 && side == &s.Second:
				*side = append(*side, g.definition())
			default:
				*side = append(*side, g.write())
			}
		}
	}
	g.parity, g.unordered = -1, nil
	return s
}

// write is serializable at every third step, after a read that all shards must validate.
func (g *generator) write() Step {
	t := pick(g, g.tables...)
	text := g.writeTo(t)
	if len(g.h.Steps)%3 == 2 && g.parity < 0 {
		text = "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM " + t.name + "; " + text
	}
	return Step{Kind: SQL, Text: text}
}

func (g *generator) writeTo(t *table) string {
	where := fmt.Sprintf(" WHERE id %% 5 = %d", g.IntN(5))
	if g.parity >= 0 {
		where += fmt.Sprint(" AND id % 2 = ", g.parity)
	}
	switch n := g.IntN(12); {
	case n < 3:
		text := g.insert(t, 2+g.IntN(10))
		if n == 0 && t.keyed {
			text += onConflict(t.columns[0].name)
		}
		return text
	case n < 5:
		return "DELETE FROM " + t.name + where
	case n < 6:
		return "UPDATE " + t.name + " SET id = id + 10000" + where
	case n < 7 && g.vectors:
		return g.update(t, "e", fmt.Sprintf("'[%d,1]'", g.IntN(13)), where)
	case n < 8 && g.parity < 0 && !t.referenced:
		before := pick(g, "", "", "DELETE FROM "+t.name+where+"; UPDATE "+t.name+" SET id = id + 20000; ", "REINDEX TABLE "+t.stored()[0]+"; ")
		return before + "TRUNCATE " + t.name + pick(g, "", " RESTART IDENTITY") + "; " + g.insert(t, 20)
	}
	return g.update(t, pick(g, t.columns...).name, fmt.Sprint(g.IntN(90)), where)
}

// update sets a column of some rows. At every other step it does so by an upsert, if the table has a key.
func (g *generator) update(t *table, column, value, where string) string {
	if !t.keyed || len(g.h.Steps)%2 == 0 {
		return fmt.Sprintf("UPDATE %s SET %s = %s%s", t.name, column, value, where)
	}
	names := []string{"id"}
	if g.vectors {
		names = append(names, "e")
	}
	for _, c := range t.columns {
		names = append(names, c.name)
	}
	values := slices.Clone(names)
	values[slices.Index(names, column)] = value
	return fmt.Sprintf("INSERT INTO %s (%s) SELECT %s FROM %[1]s%[4]s", t.name, strings.Join(names, ", "), strings.Join(values, ", "), where) + onConflict(column)
}

func onConflict(column string) string {
	return fmt.Sprintf(" ON CONFLICT (id) DO UPDATE SET %s = excluded.%[1]s", column)
}

func (g *generator) insert(t *table, rows int) string {
	names, values := []string{"id"}, []string{"g"}
	if g.vectors {
		names, values = append(names, "e"), append(values, "format('[%s,%s]', g % 13, g % 7)::vector")
	}
	for _, c := range t.columns {
		names, values = append(names, c.name), append(values, fmt.Sprint("g % ", 3+g.IntN(20)))
	}
	first := g.nextID
	g.nextID += rows
	text := fmt.Sprintf("INSERT INTO %s (%s) SELECT %s FROM generate_series(%d, %d) g", t.name, strings.Join(names, ", "), strings.Join(values, ", "), first, g.nextID-1)
	if g.parity >= 0 {
		text += fmt.Sprint(" WHERE g % 2 = ", g.parity)
	}
	return text
}

// definitions each change the expected table, and return the step that does so.
var definitions = []func(*generator, *table) Step{
	(*generator).createTable, (*generator).dropTable, (*generator).renameTable, (*generator).changeKey,
	(*generator).addColumn, (*generator).addColumn, (*generator).replaceColumn, (*generator).renameColumn,
	(*generator).convertColumn, (*generator).convertColumn, (*generator).convertColumn, (*generator).addIndex,
	(*generator).changePartitions, (*generator).addPolicy, (*generator).cascadeType, (*generator).cascadeColumn,
}

func (g *generator) definition() Step { return pick(g, definitions...)(g, pick(g, g.tables...)) }

func define(format string, args ...any) Step {
	text := fmt.Sprintf(format, args...)
	return Step{Kind: SQL, Text: text, Schema: text}
}

// amidWrites sometimes adds a write of the table behind a definition, in its transaction.
func (g *generator) amidWrites(t *table, s Step) Step {
	if g.IntN(4) == 0 {
		s.Text += "; " + g.writeTo(t)
	}
	return s
}

func (g *generator) createTable(*table) Step {
	t := &table{name: g.name("t"), keyed: g.IntN(3) > 0, columns: []column{{g.name("c"), "int"}, {g.name("c"), pick(g, "int", "text")}}}
	columns := []string{"id int NOT NULL", Serial + " serial"}
	if g.vectors {
		columns = append(columns, "e vector")
	}
	for _, c := range t.columns {
		columns = append(columns, c.name+" "+c.typ)
	}
	if i := slices.IndexFunc(g.tables, func(t *table) bool { return t.keyed && t.partitions == nil }); i >= 0 && g.IntN(4) == 0 {
		g.tables[i].referenced, columns = true, append(columns, "parent int REFERENCES "+g.tables[i].name)
	}
	g.tables = append(g.tables, t)
	rest := ""
	if !strings.HasPrefix(columns[len(columns)-1], "parent ") && g.IntN(4) == 0 {
		rest = " PARTITION BY RANGE (id)"
		for _, bound := range []string{lowestPartition, "FOR VALUES FROM (60) TO (5000)", "DEFAULT"} {
			t.partitions = append(t.partitions, g.name("p"))
			rest += fmt.Sprintf("; CREATE TABLE %s PARTITION OF %s %s", t.partitions[len(t.partitions)-1], t.name, bound)
		}
	}
	if t.keyed {
		columns = append(columns, "CONSTRAINT "+g.keyName(t)+" PRIMARY KEY (id)")
	} else {
		rest += t.fullIdentity()
	}
	return define("CREATE TABLE %s (%s)%s", t.name, strings.Join(columns, ", "), rest)
}

const lowestPartition = "FOR VALUES FROM (MINVALUE) TO (60)"

// changePartitions adds a partition that no row reaches, or detaches one and attaches it again.
func (g *generator) changePartitions(t *table) Step {
	switch {
	case t.partitions == nil:
		return g.addIndex(t)
	case g.IntN(2) == 0:
		return define("ALTER TABLE %s DETACH PARTITION %s; ALTER TABLE %[1]s ATTACH PARTITION %[2]s %s", t.name, t.partitions[0], lowestPartition)
	}
	name := g.name("p")
	t.partitions = append(t.partitions, name)
	return define("CREATE TABLE %s PARTITION OF %s FOR VALUES FROM (%d) TO (%d); ALTER TABLE %[1]s REPLICA IDENTITY FULL", name, t.name, 1e9+2*g.names, 1e9+2*g.names+1)
}

// addPolicy hides no row from the superuser that runs the history, but each follower must carry it.
func (g *generator) addPolicy(t *table) Step {
	return define("ALTER TABLE %s ENABLE ROW LEVEL SECURITY; CREATE POLICY %s ON %[1]s USING (%[3]s > 0)", t.name, g.name("r"), Serial)
}

// keyName names a table's primary key after the number in its name, which renaming keeps.
func (g *generator) keyName(t *table) string { return "key_" + strings.TrimRight(t.name, "_") }

func (g *generator) dropTable(t *table) Step {
	if len(g.tables) < 3 {
		return g.createTable(nil)
	}
	g.tables = slices.DeleteFunc(g.tables, func(other *table) bool { return other == t })
	s := define("DROP TABLE %s CASCADE", t.name)
	s.Rekeys = true
	return s
}

func (g *generator) renameTable(t *table) Step {
	t.name += "_"
	return define("ALTER TABLE %s RENAME TO %s", t.name[:len(t.name)-1], t.name)
}

func (g *generator) changeKey(t *table) Step {
	s := define("ALTER TABLE %s ADD CONSTRAINT %s PRIMARY KEY (id)", t.name, g.keyName(t))
	if t.keyed {
		s = define("ALTER TABLE %s DROP CONSTRAINT %s CASCADE%s", t.name, g.keyName(t), t.fullIdentity())
	}
	t.keyed, t.referenced, s.Rekeys = !t.keyed, false, true
	return s
}

func (g *generator) addColumn(t *table) Step {
	c := column{g.name("c"), "int"}
	t.columns = append(t.columns, c)
	const volatile = " DEFAULT (random() * 0 + 6)::int"
	clause := pick(g, "", " DEFAULT 5", volatile)
	if clause == volatile && g.parity >= 0 && g.h.Has(Region) {
		g.unordered = append(g.unordered, t)
	}
	return g.amidWrites(t, define("ALTER TABLE %s ADD %s int%s", t.name, c.name, clause))
}

// replaceColumn drops a column, and adds one under the same name or under another.
func (g *generator) replaceColumn(t *table) Step {
	c := &t.columns[g.IntN(len(t.columns))]
	former := c.name
	*c = column{pick(g, former, g.name("c")), "int"}
	return define("ALTER TABLE %s DROP %s; ALTER TABLE %[1]s ADD %[3]s int", t.name, former, c.name)
}

// cascadeType has an index and a check name a type, which is then renamed, and dropped with them.
func (g *generator) cascadeType(t *table) Step {
	return define(`CREATE TYPE %[2]s AS (a int); CREATE INDEX %[3]s ON %[1]s (((ROW(%[4]s)::%[2]s).a)); `+
		`ALTER TABLE %[1]s ADD CONSTRAINT %[3]s_check CHECK ((ROW(%[4]s)::%[2]s).a > 0); `+
		`ALTER TYPE %[2]s RENAME TO %[2]s_; DROP TYPE %[2]s_ CASCADE`, t.name, g.name("k"), g.name("x"), Serial)
}

// cascadeColumn has a function's body name a column, which is then renamed, and replaced with CASCADE.
func (g *generator) cascadeColumn(t *table) Step {
	c := &t.columns[g.IntN(len(t.columns))]
	former := c.name
	*c = column{g.name("c"), "int"}
	return define(`CREATE FUNCTION counted_%[3]s() RETURNS bigint RETURN (SELECT count(%[2]s) FROM %[1]s); `+
		`ALTER TABLE %[1]s RENAME %[2]s TO %[2]s_; ALTER TABLE %[1]s DROP %[2]s_ CASCADE; ALTER TABLE %[1]s ADD %[3]s int`,
		t.name, former, c.name)
}

func (g *generator) renameColumn(t *table) Step {
	a, b := &t.columns[0], &t.columns[1]
	if g.IntN(2) == 0 {
		a.name, b.name = b.name, a.name
		return define("ALTER TABLE %s RENAME %s TO swapped; ALTER TABLE %[1]s RENAME %[3]s TO %[2]s; ALTER TABLE %[1]s RENAME swapped TO %[3]s", t.name, a.name, b.name)
	}
	former := a.name
	a.name = g.name("c")
	return define("ALTER TABLE %s RENAME %s TO %s", t.name, former, a.name)
}

func (g *generator) convertColumn(t *table) Step {
	c := &t.columns[g.IntN(len(t.columns))]
	if g.IntN(6) == 0 && t.partitions == nil {
		return define("ALTER TABLE %s ALTER id TYPE bigint", t.name)
	}
	if c.typ = pick(g, "numeric(12, 2)", "bigint", "text"); c.typ == "text" && g.names%2 == 0 {
		c.typ = `text COLLATE "en-x-icu"` // its indexes get companions
	}
	added := g.IntN(2)
	if slices.Contains(g.unordered, t) {
		added = 0
	}
	s := define("ALTER TABLE %s ALTER %s TYPE %s USING %[2]s::numeric + %[4]d", t.name, c.name, c.typ, added)
	if t.referenced { // PostgreSQL's subscriber refuses the truncation that such a transaction is published with
		return s
	}
	return g.amidWrites(t, s)
}

// addIndex sometimes declares a unique index as an exclusion constraint, where a table can have one.
func (g *generator) addIndex(t *table) Step {
	unique, name, column := pick(g, "", "UNIQUE "), g.name("x"), pick(g, t.columns...).name
	if unique != "" && g.names%2 == 0 && t.partitions == nil && !g.h.Has(Region) {
		return define("ALTER TABLE %s ADD CONSTRAINT %s EXCLUDE (id WITH =, %s WITH =)", t.name, name, column)
	}
	return define("CREATE %sINDEX %s ON %s (id, %s)", unique, name, t.name, column)
}

func (g *generator) placement() Step {
	t := pick(g, g.tables...)
	name := pick(g, t.stored()...)
	options := []string{
		"strategy = 'hash', shard_key = 'id'", "strategy = 'hash', shard_key = '" + pick(g, t.columns...).name + "'", "strategy = 'reference'",
		"strategy = 'single'", "strategy = 'range', shard_key = 'id', split_at = '30, 90, 5000'",
	}
	if g.h.Grouped {
		options[1] += ", managed = true" // as if Helios had chosen that column
		options = append(options, "strategy = 'auto'", "strategy = 'auto', group_by = 'schema'", "strategy = 'single', colocate_with = '"+g.tables[0].name+"'")
	}
	if g.vectors {
		options = append(options, "strategy = 'vector', shard_key = 'e', metric = 'l2', num_centroids = 4")
	}
	chosen := pick(g, options...)
	text := pick(g, "ALTER TABLE "+name+" SET ("+chosen+")", "CALL helios.alter_placement('"+name+"', $$"+chosen+"$$)")
	switch g.IntN(8) {
	case 0:
		text = "CALL helios.train('" + name + "')"
	case 1:
		text = fmt.Sprintf("CALL helios.split_range('%s', '%d')", name, 10+g.IntN(200))
	}
	return Step{Kind: Placement, Text: text}
}
