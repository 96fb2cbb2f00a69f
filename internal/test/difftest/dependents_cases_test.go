package difftest

// subject is an object in schema lib, with the ways to name it and to change it.
type subject struct {
	name, create string
	// expressions have type text. ? stands for a value of type text, which is 'low'.
	expressions []string
	// statements are bodies of a function with the parameter wanted, which is 1.
	statements []string
	changes    []string
}

// user is a place in schema app that stores an expression, which stands at #.
type user struct {
	name, create, value, probe string
}

const (
	userTable = "CREATE TABLE app.t (id int PRIMARY KEY, val text); INSERT INTO app.t VALUES (1, 'low'); "
	insertRow = "INSERT INTO app.t (id, val) VALUES (2, 'low'); SELECT * FROM app.t ORDER BY id"
)

var users = []user{
	{"default", "CREATE TABLE app.t (id int PRIMARY KEY, val text, x text DEFAULT (#))", "'low'::text", insertRow},
	{"generated", "CREATE TABLE app.t (id int PRIMARY KEY, val text, x text GENERATED ALWAYS AS (#) STORED)", "val", insertRow},
	{"check", userTable + "ALTER TABLE app.t ADD CONSTRAINT c CHECK ((#) <> '')", "val", insertRow},
	{"index", userTable + "CREATE INDEX i ON app.t ((#))", "val", insertRow},
	{"predicate", userTable + "CREATE INDEX i ON app.t (val) WHERE (#) <> ''", "val", insertRow},
	{"exclusion", userTable + "ALTER TABLE app.t ADD CONSTRAINT c EXCLUDE USING btree (id WITH =) WHERE ((#) <> '')", "val", insertRow},
	{"trigger", userTable + `CREATE FUNCTION app.mark() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN new.id = 7; RETURN new; END';
		CREATE TRIGGER g BEFORE INSERT ON app.t FOR EACH ROW WHEN ((#) <> '') EXECUTE FUNCTION app.mark()`, "new.val", insertRow},
	{"partition key", `CREATE TABLE app.t (id int, val text) PARTITION BY LIST ((# || val));
		CREATE TABLE app.rest PARTITION OF app.t DEFAULT`, "val", insertRow},
	{"partitioned check", `CREATE TABLE app.t (id int, val text, CONSTRAINT c CHECK ((#) <> '')) PARTITION BY LIST (id);
		CREATE TABLE app.rest PARTITION OF app.t DEFAULT`, "val", insertRow},
	{
		"policy", userTable + `ALTER TABLE app.t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON app.t USING ((#) <> '')`, "val",
		"SET LOCAL ROLE pg_read_all_data; SELECT * FROM app.t",
	},
	{"view", userTable + "CREATE VIEW app.v AS SELECT id, # AS x FROM app.t; CREATE VIEW app.w AS TABLE app.v", "val", "TABLE app.w"},
	{
		"materialized view", userTable + "CREATE MATERIALIZED VIEW app.v AS SELECT id, # AS x FROM app.t", "val",
		"REFRESH MATERIALIZED VIEW app.v; TABLE app.v",
	},
	{
		"domain default", "CREATE DOMAIN app.d AS text DEFAULT (#); CREATE TABLE app.t (id int PRIMARY KEY, val text, x app.d)",
		"'low'::text", insertRow,
	},
	{
		"domain check", "CREATE DOMAIN app.d AS text CONSTRAINT c CHECK ((#) <> ''); CREATE TABLE app.t (id int PRIMARY KEY, val app.d)",
		"VALUE", insertRow,
	},
	{"parameter", "CREATE FUNCTION app.f(x text DEFAULT (#)) RETURNS text LANGUAGE sql AS 'SELECT x'", "'low'::text", "SELECT app.f()"},
	{"return", "CREATE FUNCTION app.f(val text) RETURNS text RETURN #", "val", "SELECT app.f('low')"},
}

// body is the user of statements.
var body = user{
	"body", "CREATE FUNCTION app.f(wanted int) RETURNS void BEGIN ATOMIC #; END", "",
	"SELECT app.f(1); SELECT i::text FROM lib.item i ORDER BY 1",
}

// moves returns the changes that every object in a schema has.
func moves(kind, object string, more ...string) []string {
	return append([]string{
		"DROP " + kind + " " + object, "DROP " + kind + " " + object + " CASCADE", "ALTER " + kind + " " + object + " RENAME TO renamed",
		"ALTER " + kind + " " + object + " SET SCHEMA other", "ALTER SCHEMA lib RENAME TO moved", "DROP SCHEMA lib CASCADE",
	}, more...)
}

const itemTable = `CREATE TABLE lib.item (spare int, id int PRIMARY KEY, price int, stock int);
	INSERT INTO lib.item VALUES (0, 1, 2, 30), (0, 2, 1, 40);
	CREATE TABLE lib.offer (id int PRIMARY KEY, price int); INSERT INTO lib.offer VALUES (5, 2); `

var columnChanges = []string{
	"ALTER TABLE lib.item DROP price", "ALTER TABLE lib.item DROP price CASCADE", "ALTER TABLE lib.item DROP spare",
	"ALTER TABLE lib.item RENAME price TO euros", "ALTER TABLE lib.item RENAME price TO euros; ALTER TABLE lib.item ADD price int DEFAULT 9",
	"ALTER TABLE lib.item RENAME id TO was; ALTER TABLE lib.item RENAME price TO id; ALTER TABLE lib.item RENAME was TO price",
	"ALTER TABLE lib.item RENAME price TO wanted; ALTER TABLE lib.item RENAME stock TO val",
	"ALTER TABLE lib.item ADD val text DEFAULT 'new', ADD wanted int DEFAULT 2", "ALTER TABLE lib.item ALTER price TYPE bigint",
	"ALTER TABLE lib.item DROP CONSTRAINT item_pkey", "ALTER TABLE lib.item RENAME CONSTRAINT item_pkey TO item_key",
	"DROP TABLE lib.item", "DROP TABLE lib.item CASCADE", "ALTER TABLE lib.item RENAME TO renamed; CREATE VIEW lib.item AS TABLE lib.renamed",
}

var subjects = []subject{
	{
		name: "table", create: "CREATE TABLE lib.x (a int, b text); INSERT INTO lib.x VALUES (1, 'one'); CREATE INDEX x_a ON lib.x (a)",
		expressions: []string{
			"('lib.x'::regclass::oid > 0)::text", "(pg_relation_size('x') >= 0)::text", "('x'::regtype::oid > 0)::text",
			"(ROW(1, ?)::lib.x).b", "(SELECT max(lib.x.b) FROM lib.x)",
		},
		changes: moves("TABLE", "lib.x", "ALTER TABLE lib.x RENAME b TO c"),
	},
	{
		name: "index", create: "CREATE TABLE lib.x (a int); CREATE INDEX x_a ON lib.x (a)",
		expressions: []string{"('lib.x_a'::regclass::oid > 0)::text"},
		changes: []string{
			"DROP INDEX lib.x_a", "DROP INDEX lib.x_a CASCADE", "ALTER INDEX lib.x_a RENAME TO renamed", "ALTER TABLE lib.x SET SCHEMA other",
			"ALTER TABLE lib.x DROP a", "DROP TABLE lib.x CASCADE",
		},
	},
	{
		name: "view", create: "CREATE VIEW lib.x AS SELECT 1 AS a, 'one'::text AS b",
		expressions: []string{"(SELECT max(b) || ? FROM lib.x)", "(SELECT to_json(s)::text FROM (SELECT * FROM x) s)"},
		changes: moves("VIEW", "lib.x", "ALTER VIEW lib.x RENAME b TO c",
			"CREATE OR REPLACE VIEW lib.x AS SELECT 1 AS a, 'one'::text AS b, 'new'::text AS val"),
	},
	{
		name: "sequence", create: "CREATE TABLE lib.owner (n int); CREATE SEQUENCE lib.x",
		expressions: []string{"(nextval('x') > 0)::text", "('lib.x'::regclass::oid > 0)::text"},
		changes:     moves("SEQUENCE", "lib.x", "ALTER SEQUENCE lib.x OWNED BY lib.owner.n; ALTER TABLE lib.owner DROP n"),
	},
	{
		name: "enum", create: "CREATE TYPE lib.x AS ENUM ('low', 'high')",
		expressions: []string{
			"('low'::lib.x < 'high')::text", "cardinality('{low}'::x[])::text", "('x'::regtype::oid > 0)::text",
			`(SELECT (m = 'low')::text FROM json_to_record('{"m": null}') AS r(m x))`,
		},
		changes: moves("TYPE", "lib.x", "ALTER TYPE lib.x RENAME VALUE 'low' TO 'least'"),
	},
	{
		name: "domain", create: "CREATE DOMAIN lib.x AS text CHECK (VALUE <> 'bad')",
		expressions: []string{"?::x::text"},
		changes:     moves("DOMAIN", "lib.x", "DROP TYPE lib.x CASCADE", "ALTER TYPE lib.x SET SCHEMA other"),
	},
	{
		name: "composite", create: "CREATE TYPE lib.x AS (a int, b text)",
		expressions: []string{"(ROW(1, ?)::lib.x).b", `(SELECT r.b FROM jsonb_populate_record(NULL::x, '{"b": "one", "c": "one"}') r)`},
		changes: moves("TYPE", "lib.x", "ALTER TYPE lib.x RENAME ATTRIBUTE b TO c", "ALTER TYPE lib.x DROP ATTRIBUTE b",
			"ALTER TYPE lib.x DROP ATTRIBUTE b CASCADE"),
	},
	{
		name: "range", create: "CREATE TYPE lib.x AS RANGE (subtype = int)",
		expressions: []string{"upper('[1,3)'::lib.x)::text", "upper(lib.x(1, 3))::text"},
		changes:     moves("TYPE", "lib.x"),
	},
	{
		name: "function", create: `CREATE FUNCTION lib.x(t text) RETURNS text IMMUTABLE RETURN x.t || '!';
			CREATE FUNCTION lib.x(int) RETURNS text IMMUTABLE RETURN 'int'`,
		expressions: []string{"x(?)", "('x(text)'::regprocedure::oid > 0)::text", "(SELECT x.x FROM x(?))"},
		changes:     moves("FUNCTION", "lib.x(text)", "DROP FUNCTION lib.x(int)"),
	},
	{
		name: "aggregate", create: `CREATE FUNCTION lib.step(text, text) RETURNS text IMMUTABLE RETURN $1 || $2;
			CREATE AGGREGATE lib.x(text) (sfunc = lib.step, stype = text, initcond = '>')`,
		expressions: []string{"(SELECT lib.x(n::text) FROM generate_series(1, 2) n)"},
		changes:     moves("AGGREGATE", "lib.x(text)", "DROP FUNCTION lib.step", "DROP FUNCTION lib.step CASCADE"),
	},
	{
		name: "collation", create: `CREATE COLLATION lib.x FROM "C"`,
		expressions: []string{"(? < 'm' COLLATE lib.x)::text"},
		changes:     moves("COLLATION", "lib.x"),
	},
	{
		name: "configuration", create: `CREATE TEXT SEARCH DICTIONARY lib.d (template = simple);
			CREATE TEXT SEARCH CONFIGURATION lib.x (copy = simple);
			ALTER TEXT SEARCH CONFIGURATION lib.x ALTER MAPPING FOR asciiword WITH lib.d`,
		expressions: []string{"length(to_tsvector('x', ?))::text"},
		changes:     moves("TEXT SEARCH CONFIGURATION", "lib.x", "DROP TEXT SEARCH DICTIONARY lib.d CASCADE"),
	},
	{
		name: "dictionary", create: "CREATE TEXT SEARCH DICTIONARY lib.x (template = simple)",
		expressions: []string{"(ts_lexize('lib.x', ?))[1]"},
		changes:     moves("TEXT SEARCH DICTIONARY", "lib.x"),
	},
	{
		name: "schema", create: "SELECT", expressions: []string{"('lib'::regnamespace::oid > 0)::text"},
		changes: []string{"DROP SCHEMA lib", "DROP SCHEMA lib CASCADE", "ALTER SCHEMA lib RENAME TO moved"},
	},
	{
		name: "extension", create: "CREATE EXTENSION citext SCHEMA lib; CREATE EXTENSION pg_trgm SCHEMA lib",
		expressions: []string{"?::lib.citext::text", "(similarity(?, 'low') > 0)::text", "(? <-> 'low' < 1)::text"},
		changes: []string{
			"DROP EXTENSION citext, pg_trgm", "DROP EXTENSION citext, pg_trgm CASCADE", "ALTER SCHEMA lib RENAME TO moved",
			"ALTER EXTENSION citext SET SCHEMA other; ALTER EXTENSION pg_trgm SET SCHEMA other",
		},
	},
	{
		name: "column", create: itemTable + "CREATE FUNCTION lib.items() RETURNS SETOF lib.item STABLE LANGUAGE sql AS 'TABLE lib.item'",
		expressions: []string{
			"(SELECT price || ? FROM lib.item WHERE id = 1)", "(SELECT json_agg(s)::text FROM (SELECT id, price FROM item ORDER BY price) s)",
			"(SELECT to_json(s)::text FROM (SELECT * FROM item WHERE id = 1) s)", "(SELECT to_json(i)::text FROM item i WHERE id = 1)",
			"(SELECT (i).price::text FROM item i WHERE id = 1)", "(SELECT c::text FROM item i(a, b, c) WHERE b = 1)",
			"(SELECT stock::text FROM item JOIN offer USING (price))", "(SELECT count(*)::text FROM item NATURAL JOIN offer)",
			"(SELECT price::text FROM item GROUP BY id ORDER BY id LIMIT 1)", "(SELECT price::text FROM items() WHERE id = 1)",
			"(WITH c AS (SELECT id, price FROM item) SELECT price::text FROM c WHERE id = 1)",
		},
		statements: []string{
			"DELETE FROM lib.item WHERE id = wanted", "UPDATE item SET price = price + stock WHERE id = wanted",
			"INSERT INTO item VALUES (0, 3, 4)", "INSERT INTO item (id, price) SELECT id + 5, price FROM offer",
			"INSERT INTO item (id, price) VALUES (wanted, 8) ON CONFLICT ON CONSTRAINT item_pkey DO UPDATE SET price = excluded.price + item.price",
			"WITH gone AS (DELETE FROM item WHERE price = wanted RETURNING *) INSERT INTO item (id, stock) SELECT 9, price FROM gone",
			"MERGE INTO item i USING offer o ON i.price = o.price AND i.id > 0 WHEN MATCHED THEN UPDATE SET price = 7 " +
				"WHEN NOT MATCHED THEN INSERT (id) VALUES (o.id)",
		},
		changes: columnChanges,
	},
	{
		name: "partitioned column", create: `CREATE TABLE lib.item (spare int, id int PRIMARY KEY, price int, stock int) PARTITION BY LIST (id);
			CREATE TABLE lib.rest (stock int, price int, id int NOT NULL, spare int); ALTER TABLE lib.item ATTACH PARTITION lib.rest DEFAULT;
			INSERT INTO lib.item VALUES (0, 1, 2, 30), (0, 2, 1, 40); ALTER TABLE lib.item ADD CHECK (price < stock);
			CREATE INDEX ON lib.item ((price + 1))`,
		expressions: []string{"(SELECT price || ? FROM lib.rest WHERE id = 1)"},
		statements:  []string{"UPDATE item SET price = price + 1 WHERE id = wanted", "DELETE FROM rest WHERE price = wanted"},
		changes:     columnChanges,
	},
	{
		name: "own column", create: "SELECT",
		expressions: []string{"?", "(t IS NULL)::text", "(t).val", "length(t.val)::text"},
		changes: []string{
			"ALTER TABLE app.t DROP val", "ALTER TABLE app.t DROP val CASCADE",
			"ALTER TABLE app.t RENAME val TO was; ALTER TABLE app.t ADD val text", "ALTER TABLE app.t ALTER val TYPE varchar(9)",
			"ALTER TABLE app.t RENAME TO u; CREATE VIEW app.t AS TABLE app.u",
		},
	},
}
