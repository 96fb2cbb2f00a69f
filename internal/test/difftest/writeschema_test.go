package difftest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// writeRoles are the ordinary roles that write. The first owns some of the tables.
var writeRoles = []string{"writer_ann", "writer_bob"}

// writePrelude is what every drawn schema has. What a trigger function does to a row depends on that row
// alone, so that the outcome of a statement does not depend on the order of its rows.
var writePrelude = []string{
	`CREATE COLLATION any_case (provider = icu, locale = 'und-u-ks-level2', deterministic = false)`,
	`CREATE DOMAIN grade AS int CHECK (VALUE <> 3)`,
	`CREATE TYPE mood AS ENUM ('sad', 'glad')`,
	`CREATE TABLE log (n serial PRIMARY KEY, subject text, entry text)`,
	`CREATE TABLE tally (name text PRIMARY KEY, n int)`,
	`CREATE FUNCTION twice(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 2 * $1'`,
	`CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO log (subject, entry) VALUES (concat_ws(' ', TG_TABLE_NAME, to_jsonb(OLD), to_jsonb(NEW)), concat_ws(' ', TG_NAME, TG_WHEN, TG_OP, current_user));
  RETURN CASE TG_OP WHEN 'DELETE' THEN OLD ELSE NEW END;
END $$`,
	`CREATE FUNCTION note_statement() RETURNS trigger LANGUAGE plpgsql AS $$ DECLARE gone text; come text; BEGIN
  IF 'old' = ANY (TG_ARGV) THEN SELECT string_agg(to_jsonb(r)::text, ',' ORDER BY to_jsonb(r)::text) INTO gone FROM old_rows r; END IF;
  IF 'new' = ANY (TG_ARGV) THEN SELECT string_agg(j::text, ',' ORDER BY j::text) INTO come FROM (SELECT to_jsonb(r) - 'g' FROM new_rows r) s (j); END IF; -- PostgreSQL loses g for a partition of another layout
  INSERT INTO log (subject, entry) VALUES (TG_TABLE_NAME || ' ' || TG_OP, concat_ws(' ', TG_NAME, TG_WHEN, 'old', gone, 'new', come));
  RETURN NULL;
END $$`,
	`CREATE FUNCTION count_rows() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO tally VALUES (TG_NAME || TG_OP, 1) ON CONFLICT (name) DO UPDATE SET n = tally.n + 1;
  RETURN CASE TG_OP WHEN 'DELETE' THEN OLD ELSE NEW END;
END $$`,
	`CREATE FUNCTION amend() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  IF TG_OP = 'DELETE' THEN RETURN OLD; END IF;
  CASE TG_ARGV[0]
    WHEN 'k' THEN IF NEW.v = 4 THEN NEW.k := 2; END IF;
    WHEN 'v' THEN NEW.v := NEW.v + 1;
    WHEN 'owner' THEN IF NEW.v % 2 = 0 THEN NEW.owner := 'writer_ann'; END IF;
    ELSE IF NEW.tag < 'C' THEN NEW.tag := upper(NEW.tag); END IF;
  END CASE;
  RETURN NEW;
END $$`,
	`CREATE FUNCTION veto() RETURNS trigger LANGUAGE plpgsql AS $$ DECLARE r record; BEGIN
  IF TG_OP = 'DELETE' THEN r := OLD; ELSE r := NEW; END IF;
  IF r.v = 7 AND TG_ARGV[0] = 'skip' THEN RETURN NULL; END IF;
  IF r.v = 8 AND r.id % 3 = 0 AND TG_ARGV[0] = 'raise' THEN RAISE 'vetoed'; END IF;
  RETURN r;
END $$`,
}

// writeTable is a drawn table. All have the columns id, k, v, tag, owner, ref, span, grade, mood and g.
type writeTable struct {
	name        string
	by          string   // the columns of the partition key
	key         string   // of the primary key; "" for none
	arbiter     []string // conflict targets
	parts       []string // partitions at all levels
	leaves      []string // the tables that store rows
	partitioned bool
	views       []string
	late        bool // the primary key is deferrable
	deferred    bool // some key is, which ON CONFLICT without a target refuses
}

// writeGen draws a schema, and then writes to it. Text between /*+ and +*/ is for a cluster alone.
type writeGen struct {
	*rand.Rand
	tables      []*writeTable
	steps       []writeStep
	objects     []string // what DROP can name
	constraints []string // what SET CONSTRAINTS can name
	names       int

	params []*string // of the statement being drawn; nil if it has literals
}

func (g *writeGen) one(of ...string) string { return of[g.IntN(len(of))] }

// chance is true once in n times.
func (g *writeGen) chance(n int) bool { return g.IntN(n) == 0 }

// maybe returns text once in n times.
func (g *writeGen) maybe(n int, text string) string {
	if g.chance(n) {
		return text
	}
	return ""
}

func (g *writeGen) name(prefix string) string {
	g.names++
	return fmt.Sprint(prefix, g.names)
}

func (g *writeGen) define(format string, args ...any) {
	g.steps = append(g.steps, writeStep{text: fmt.Sprintf(format, args...), defines: true})
}

func (g *writeGen) schema() {
	g.objects = []string{"TYPE mood", "DOMAIN grade", "FUNCTION twice", "FUNCTION note", "FUNCTION amend", "FUNCTION veto", "COLLATION any_case"}
	for i := range 2 + g.IntN(2) {
		t := &writeTable{name: fmt.Sprint("t", i)}
		g.tables = append(g.tables, t)
		g.table(t)
		g.foreignKey(t)
		for range g.IntN(5) {
			g.trigger(t)
		}
		g.policies(t)
		g.view(t)
	}
	g.define("GRANT ALL ON ALL TABLES IN SCHEMA %s TO PUBLIC", writeSchema)
}

func (g *writeGen) placement() string {
	option := g.one("", "", "shard_key = 'k'", "shard_key = 'id'", "shard_key = 'v'", "strategy = 'reference'", "strategy = 'single'",
		"strategy = 'range', helios.shard_key = 'id', helios.split_at = '4, 9'")
	if option == "" {
		return ""
	}
	return " /*+WITH (helios." + option + ")+*/"
}

func (g *writeGen) table(t *writeTable) {
	collation := g.one("", ` COLLATE "en-x-icu"`, " COLLATE any_case")
	columns := []string{
		"id int NOT NULL", "k int NOT NULL DEFAULT 1", "v int NOT NULL DEFAULT 5", "tag text" + collation, "owner text DEFAULT current_user", "ref int",
		"span int4range", "grade grade", "mood mood", "g int" + g.one("", " GENERATED ALWAYS AS (v * 10 + k) STORED", " GENERATED ALWAYS AS (twice(v)) STORED"),
	}
	layout := g.IntN(len(writeLayouts) + 3)
	partitioning := ""
	if layout < len(writeLayouts) {
		t.partitioned, t.by, partitioning = true, writeLayouts[layout].columns, " PARTITION BY "+writeLayouts[layout].by
	}
	g.define("CREATE TABLE %s (%s)%s%s", t.name, strings.Join(slices.Concat(columns, g.keys(t)), ", "), partitioning, g.placement())
	if t.leaves = []string{t.name}; partitioning != "" {
		t.leaves = nil
		g.partitions(t, t.name, writeLayouts[layout].bounds, columns)
	}
	if g.chance(3) {
		g.define("ALTER TABLE %s ADD CHECK (v + k < 12)", g.one(t.all()...))
	}
	if g.chance(3) {
		g.uniqueTag(t, collation)
	}
	if g.chance(3) {
		g.define("ALTER TABLE %s ADD EXCLUDE USING gist (%sspan WITH &&)%s%s", g.one(t.leaves...), g.maybe(2, "k WITH =, "), g.maybe(3, " WHERE (v > 2)"), g.keyTiming(t))
	}
	if g.chance(3) {
		g.define("CREATE INDEX ON %s %s", t.name, g.one("(v)", "(tag)", "(twice(v)) WHERE k > 0", "USING gist (span)"))
	}
	if g.chance(3) {
		g.define("ALTER TABLE %s OWNER TO %s", t.name, writeRoles[0])
	}
	g.objects = append(g.objects, "TABLE "+g.one(t.all()...), "COLUMN "+t.name+" "+g.one("tag", "ref", "span", "g", "owner"))
}

// all returns the table and its partitions.
func (t *writeTable) all() []string { return append([]string{t.name}, t.parts...) }

func (g *writeGen) deferrable() string {
	return g.one("", "", "", " DEFERRABLE", " DEFERRABLE INITIALLY DEFERRED")
}

// keyTiming is deferrable for a unique or exclusion key of t.
func (g *writeGen) keyTiming(t *writeTable) string {
	timing := g.one(g.deferrable(), g.deferrable(), "")
	t.deferred = t.deferred || timing != ""
	return timing
}

// writeLayouts are the ways to partition. A bound with PARTITION BY has partitions of its own. Without columns,
// the table can have no key.
var writeLayouts = []struct {
	columns, by string
	bounds      []string
}{
	{"k", "LIST (k)", []string{"FOR VALUES IN (0, 1)", "FOR VALUES IN (2)", "DEFAULT"}},
	{"k", "RANGE (k)", []string{"FOR VALUES FROM (MINVALUE) TO (2)", "FOR VALUES FROM (2) TO (4)"}},
	{"id", "HASH (id)", []string{"FOR VALUES WITH (MODULUS 2, REMAINDER 0)", "FOR VALUES WITH (MODULUS 2, REMAINDER 1)"}},
	{"id, k", "LIST (k)", []string{"FOR VALUES IN (0, 1, 3) PARTITION BY RANGE (id)", "FOR VALUES IN (2, 4)"}},
	{"", "LIST ((k % 2))", []string{"FOR VALUES IN (0)", "FOR VALUES IN (1)"}},
	{"", "LIST (mood)", []string{"FOR VALUES IN ('sad', NULL)", "DEFAULT"}},
}

// partitions creates those of parent. An attached one has its columns in another order.
func (g *writeGen) partitions(t *writeTable, parent string, bounds, columns []string) {
	for i, bound := range bounds {
		name := parent + string(rune('a'+i))
		t.parts = append(t.parts, name)
		if strings.Contains(bound, "PARTITION BY") {
			g.define("CREATE TABLE %s PARTITION OF %s %s", name, parent, bound)
			g.partitions(t, name, []string{"FOR VALUES FROM (MINVALUE) TO (6)", "DEFAULT"}, columns)
			continue
		}
		if t.leaves = append(t.leaves, name); !g.chance(3) {
			g.define("CREATE TABLE %s PARTITION OF %s %s%s", name, parent, bound, g.placement())
			continue
		}
		own := slices.Clone(columns)
		g.Shuffle(len(own), func(i, j int) { own[i], own[j] = own[j], own[i] })
		g.define("CREATE TABLE %s (unused int, %s)%s; ALTER TABLE %[1]s DROP unused; ALTER TABLE %[4]s ATTACH PARTITION %[1]s %[5]s",
			name, strings.Join(own, ", "), g.placement(), parent, bound)
	}
}

func (g *writeGen) keys(t *writeTable) []string {
	if t.partitioned && t.by == "" || g.chance(6) {
		return nil
	}
	if t.key = "id"; strings.Contains(t.by, "k") || g.chance(4) {
		t.key = "id, k"
	}
	late := g.keyTiming(t)
	if t.late = late != ""; t.late {
		g.constraints = append(g.constraints, t.name+"_key")
	} else {
		t.arbiter = append(t.arbiter, t.key)
	}
	return []string{"CONSTRAINT " + t.name + "_key " + g.one("PRIMARY KEY", "PRIMARY KEY", "UNIQUE") + " (" + t.key + ")" + late}
}

func (g *writeGen) uniqueTag(t *writeTable, collation string) {
	table, columns := g.one(t.leaves...), "tag"
	if t.by == "k" && g.chance(2) {
		table, columns = t.name, "tag, k"
	}
	late := g.keyTiming(t)
	if strings.Contains(collation, "any_case") {
		late = "" // Helios refuses a deferrable key with a nondeterministic collation
	}
	if g.define("ALTER TABLE %s ADD UNIQUE (%s)%s", table, columns, late); table == t.name && late == "" {
		t.arbiter = append(t.arbiter, columns)
	}
}

func (g *writeGen) foreignKey(t *writeTable) {
	parent := g.tables[g.IntN(len(g.tables))]
	if parent.key == "" || parent.late || parent == t && !g.chance(3) {
		return
	}
	columns, setNull := "ref", "SET NULL"
	if parent.key != "id" {
		columns, setNull = "ref, k", "SET NULL (ref)"
	}
	late := g.deferrable()
	if late != "" {
		g.constraints = append(g.constraints, t.name+"_ref")
	}
	g.define("ALTER TABLE %s ADD CONSTRAINT %s_ref FOREIGN KEY (%s) REFERENCES %s (%s) ON DELETE %s ON UPDATE %s%s", g.one(t.name, t.name, g.one(t.all()...)), t.name, columns, parent.name, parent.key,
		g.one("CASCADE", "CASCADE", setNull, "RESTRICT", "NO ACTION"), g.one("CASCADE", "CASCADE", "NO ACTION"), late)
}

func (g *writeGen) trigger(t *writeTable) {
	name, on := g.name(g.one("a", "z")), g.one(t.name, g.one(t.all()...))
	events := g.one("INSERT", "UPDATE", "DELETE", "INSERT OR UPDATE", "INSERT OR UPDATE OR DELETE", "INSERT OR UPDATE OR DELETE", "UPDATE OF v, k", "UPDATE OF tag OR DELETE")
	when := ""
	switch {
	case !g.chance(4):
	case !strings.Contains(events, "DELETE"):
		when = " WHEN (NEW.v % 2 = 0)"
	case events == "DELETE":
		when = " WHEN (OLD.tag < 'c')"
	}
	switch g.IntN(10) {
	case 0, 1, 2:
		call := g.one("note()", "count_rows()", "amend('k')", "amend('v')", "amend('owner')", "amend('tag')", "veto('skip')", "veto('raise')")
		g.define("CREATE TRIGGER %s BEFORE %s ON %s FOR EACH ROW%s EXECUTE FUNCTION %s", name, events, on, when, call)
	case 3, 4, 5:
		g.define("CREATE TRIGGER %s AFTER %s ON %s FOR EACH ROW%s EXECUTE FUNCTION %s", name, events, on, when, g.one("note()", "note()", "count_rows()", "veto('raise')"))
	case 6:
		g.define("CREATE CONSTRAINT TRIGGER %s AFTER %s ON %s%s FOR EACH ROW%s EXECUTE FUNCTION %s", name, events, on, g.deferrable(), when, g.one("note()", "veto('raise')"))
	case 7:
		g.define("CREATE TRIGGER %s %s %s%s ON %s EXECUTE FUNCTION note_statement()", name, g.one("BEFORE", "AFTER"), events, g.maybe(2, " OR TRUNCATE"), on)
	case 8:
		g.define("CREATE TRIGGER %s %s TRUNCATE ON %s EXECUTE FUNCTION note_statement()", name, g.one("BEFORE", "AFTER"), g.one(t.all()...))
	default:
		tables := [][3]string{
			{"INSERT", "NEW TABLE new_rows", "'new'"}, {"DELETE", "OLD TABLE old_rows", "'old'"}, {"UPDATE", "OLD TABLE old_rows NEW TABLE new_rows", "'old', 'new'"},
		}[g.IntN(3)]
		g.define("CREATE TRIGGER %s AFTER %s ON %s REFERENCING %s EXECUTE FUNCTION note_statement(%s)", name, tables[0], on, tables[1], tables[2])
	}
}

func (g *writeGen) policies(t *writeTable) {
	if !g.chance(2) {
		return
	}
	on := g.one(t.name, t.name, t.name, g.one(t.all()...))
	g.define("ALTER TABLE %s ENABLE ROW LEVEL SECURITY%s", on, g.maybe(2, ", FORCE ROW LEVEL SECURITY"))
	condition := func() string {
		return g.one("owner = current_user", "owner = current_user OR v < 5", "v <> 6", "k <> 3", "twice(v) < 18", "tag IS NULL OR tag <> 'b'", "mood IS DISTINCT FROM 'sad'")
	}
	g.define("CREATE POLICY %s ON %s USING (%s)%s", g.name("p"), on, condition(), g.maybe(3, " WITH CHECK ("+condition()+")"))
	for range g.IntN(3) {
		clause := g.one("SELECT USING", "UPDATE USING", "DELETE USING", "INSERT WITH CHECK", "UPDATE WITH CHECK")
		command, clause, _ := strings.Cut(clause, " ")
		g.define("CREATE POLICY %s ON %s%s FOR %s%s %s (%s)", g.name("p"), on, g.maybe(2, " AS RESTRICTIVE"), command, g.maybe(3, " TO "+g.one(writeRoles...)), clause, condition())
	}
}

func (g *writeGen) view(t *writeTable) {
	for base := t.name; g.chance(2) && len(t.views) < 2; {
		name, options := g.name("w"), g.one("", "", " WITH (security_barrier)", " WITH (security_invoker)")
		g.define("CREATE VIEW %s%s AS SELECT * FROM %s%s%s", name, options, base,
			g.one("", " WHERE v < 8", " WHERE k <> 0", " WHERE tag IS DISTINCT FROM 'a'"), g.one("", " WITH LOCAL CHECK OPTION", " WITH CHECK OPTION"))
		if g.chance(4) {
			g.define("ALTER VIEW %s OWNER TO %s", name, g.one(writeRoles...))
		}
		if g.chance(5) {
			g.define("CREATE TRIGGER %s INSTEAD OF %s ON %s FOR EACH ROW EXECUTE FUNCTION %s", g.name("i"), g.one("INSERT", "UPDATE", "DELETE", "INSERT OR UPDATE OR DELETE"), name, g.one("note()", "veto('skip')"))
		}
		base, t.views, g.objects = name, append(t.views, name), append(g.objects, "VIEW "+name)
	}
}
