//go:build linux

package search

// frameworkShape is the table, the indexes and the search of a framework, reduced to what decides their cost.
//
// Its table fw, and perhaps fw_parent, is filled from fw_source (n, key, owner, owner_key, doc, body, meta, e).
// Each body begins with #n#, by which a result's rows are recognized. VEC is a vector of -dims dimensions. In a
// search, {name} stands for a value of frameworkSearch.values.
type frameworkShape struct {
	name         string
	schema, fill string
	indexes      string
	search       string
	inner        string // the search that a function runs, whose plan EXPLAIN does not show
	interpolated bool   // the client writes all values into the statement
}

const (
	hnswIndex = "CREATE INDEX ON fw USING hnsw (e vector_cosine_ops);"
	ivfIndex  = "CREATE INDEX ON fw USING ivfflat (e vector_cosine_ops) WITH (lists = 100);"
	ginIndex  = "CREATE INDEX ON fw USING gin (m jsonb_path_ops);"

	collections = `CREATE TABLE fw_parent (id uuid PRIMARY KEY, name varchar NOT NULL UNIQUE);
		INSERT INTO fw_parent SELECT DISTINCT owner_key, owner FROM fw_source;`
	langChainTables = collections +
		"CREATE TABLE fw (id varchar PRIMARY KEY, set_id uuid REFERENCES fw_parent ON DELETE CASCADE, body varchar, m jsonb, e vector)"
	langChainSearch = "SELECT fw.*, e <=> {q} AS d FROM fw JOIN fw_parent s ON set_id = s.id WHERE set_id = "
)

// frameworkShapes begins with the ideal schema, with which the others are compared.
var frameworkShapes = []frameworkShape{{
	name: "tenant column", schema: "CREATE TABLE fw (id int PRIMARY KEY, t text, body text, e VEC)", fill: "n, owner, body, e",
	indexes: hnswIndex + "CREATE INDEX ON fw (t)",
	search:  "SELECT id, body FROM fw WHERE t = {t} ORDER BY e <=> {q} LIMIT 10",
}, {
	name: "LangChain by collection", schema: langChainTables, fill: "key, owner_key, body, meta, e", indexes: ginIndex,
	search: langChainSearch + "{owner key}::uuid ORDER BY d LIMIT {k}",
}, {
	name: "LangChain by metadata", schema: langChainTables, fill: "key, md5('t0')::uuid, body, meta, e", indexes: ginIndex,
	search: langChainSearch + "{first key}::uuid AND jsonb_path_match(m, {path}::jsonpath, {json}::jsonb) ORDER BY d LIMIT {k}",
}, {
	name: "LangChain v2", schema: "CREATE TABLE fw (id uuid PRIMARY KEY, body text NOT NULL, m json, e VEC NOT NULL)", fill: "key, body, meta, e",
	search: "SELECT *, cosine_distance(e, {q}) FROM fw WHERE m->>'owner' = {t} ORDER BY e <=> {q} LIMIT {k}",
}, {
	name:   "langchaingo",
	schema: collections + "CREATE TABLE fw (id uuid PRIMARY KEY, set_id uuid REFERENCES fw_parent ON DELETE CASCADE, body varchar, m json, e vector)",
	fill:   "key, owner_key, body, meta, e", indexes: "CREATE INDEX ON fw (set_id)",
	search: `WITH sized AS MATERIALIZED (SELECT * FROM fw WHERE vector_dims(e) = {dims}) SELECT body, m, 1 - d
		FROM (SELECT sized.*, e <=> {q} AS d FROM sized JOIN fw_parent s ON set_id = s.id WHERE s.name = {t}) x ORDER BY d LIMIT {k}`,
}, {
	name: "LlamaIndex", schema: "CREATE TABLE fw (id bigint PRIMARY KEY, node varchar, body varchar NOT NULL, m json, e VEC)",
	fill: "n, key, body, meta || jsonb_build_object('node', right(body, 600)), e", indexes: "CREATE INDEX ON fw ((m->>'doc'))",
	search: "SELECT id, node, body, m, e <=> {q} AS d FROM fw WHERE m->>'owner' = {t} ORDER BY d LIMIT {k}", interpolated: true,
}, {
	name: "Spring AI", schema: "CREATE TABLE fw (id uuid PRIMARY KEY, body text, m json, e VEC)", fill: "key, body, meta, e", indexes: hnswIndex,
	search: "SELECT *, e <=> {q} AS d FROM fw WHERE e <=> {q again} < {far} AND m::jsonb @@ {path with owner}::jsonpath ORDER BY d LIMIT {k}",
}, {
	name: "Haystack", schema: "CREATE TABLE fw (id varchar(128) PRIMARY KEY, body text, m jsonb, e VEC)", fill: "key::text || key, body, meta, e",
	indexes: "CREATE INDEX ON fw USING gin (to_tsvector('english', body))",
	search:  "SELECT *, 1 - (e <=> {q}) FROM fw WHERE m->>'owner' = {t} ORDER BY e <=> {q} LIMIT {k}", interpolated: true,
}, {
	name: "Supabase", schema: "CREATE TABLE fw (id bigint PRIMARY KEY, body text, m jsonb, e VEC)", fill: "n, body, meta, e",
	indexes: `CREATE FUNCTION fw_match(q vector, k int, wanted jsonb) RETURNS TABLE (a bigint, b text, c jsonb, s float) LANGUAGE plpgsql AS
		$$ BEGIN RETURN QUERY SELECT id, body, m, 1 - (e <=> q) FROM fw WHERE m @> wanted ORDER BY e <=> q LIMIT k; END $$`,
	search: "SELECT * FROM fw_match({q}, {k}, {json})",
	inner:  "SELECT id, body, m, 1 - (e <=> {q}) FROM fw WHERE m @> {json} ORDER BY e <=> {q} LIMIT {k}",
}, {
	name: "Open WebUI", schema: "CREATE TABLE fw (id text PRIMARY KEY, t text NOT NULL, body text, m jsonb, e VEC)", fill: "key, owner, body, meta, e",
	indexes: ivfIndex + "CREATE INDEX ON fw (t)",
	search: `SELECT n, r.* FROM (VALUES (0, CAST(ARRAY{numbers} AS VEC))) qs (n, q)
		JOIN LATERAL (SELECT id, body, m, e <=> q AS d FROM fw WHERE t = {t} ORDER BY e <=> q LIMIT {k}) r ON true ORDER BY n, d`,
	interpolated: true,
}, {
	name: "mem0", schema: "CREATE TABLE fw (id uuid PRIMARY KEY, m jsonb, e VEC)",
	fill:    "key, meta || jsonb_build_object('text', body, 'stems', right(body, 100)), e",
	indexes: hnswIndex + "CREATE INDEX ON fw USING gin (to_tsvector('simple', m->>'stems'))",
	search:  "SELECT id, e <=> {floats}::float8[]::vector AS d, m FROM fw WHERE m->>{field} = {t} ORDER BY d LIMIT {k}",
}, {
	name: "Dify", schema: "CREATE TABLE fw (id uuid PRIMARY KEY, body text NOT NULL, m jsonb NOT NULL, e VEC NOT NULL)", fill: "key, body, meta, e",
	indexes: hnswIndex,
	search:  "SELECT m, body, e <=> {q} AS d FROM fw WHERE m->>'doc' IN ({docs}) ORDER BY d LIMIT {k}", interpolated: true,
}, {
	name: "LightRAG", schema: "CREATE TABLE fw (id varchar(255), t varchar(255), body text, e VEC, PRIMARY KEY (t, id))", fill: "key, owner, body, e",
	indexes: hnswIndex + "CREATE INDEX ON fw (id); CREATE INDEX ON fw (t, id)",
	search:  "SELECT id, body FROM fw WHERE t = {t} AND e <=> '{numbers}'::vector < {far} ORDER BY e <=> '{numbers}'::vector LIMIT {k}",
}, {
	name: "AnythingLLM", schema: "CREATE TABLE fw (id uuid PRIMARY KEY, t text, m jsonb, e VEC)",
	fill:   "key, owner, meta || jsonb_build_object('text', body), e",
	search: "SELECT e <=> {q} AS d, m FROM fw WHERE t = {t} ORDER BY d LIMIT {k}",
}, {
	name: "Mastra", schema: "CREATE TABLE fw (id int PRIMARY KEY, name text UNIQUE NOT NULL, m jsonb, e VEC)",
	fill: "n, key, meta || jsonb_build_object('text', body), e", indexes: ivfIndex + "CREATE INDEX ON fw ((m->>'owner'))",
	search: `WITH scored AS (SELECT name, 1 - (e <=> '{numbers}'::vector) AS s, m FROM fw
		WHERE CASE WHEN {t}::text IS NULL THEN m->>'owner' IS NULL ELSE m->>'owner' = {t}::text END)
		SELECT * FROM scored WHERE s > {least} ORDER BY s DESC LIMIT {k}`,
}, {
	name: "Immich",
	schema: `CREATE TABLE fw_parent (id uuid PRIMARY KEY, owner uuid NOT NULL, path text, deleted timestamptz);
		INSERT INTO fw_parent SELECT key, owner_key, left(body, 300) FROM fw_source;
		CREATE TABLE fw (id uuid PRIMARY KEY REFERENCES fw_parent ON DELETE CASCADE, e VEC NOT NULL)`,
	fill: "key, e", indexes: hnswIndex + "CREATE INDEX ON fw_parent (owner)",
	search: `SELECT p.* FROM fw_parent p JOIN fw ON p.id = fw.id WHERE p.owner = ANY ({owner keys}::uuid[]) AND p.deleted IS NULL
		ORDER BY e <=> {q}, p.id LIMIT {k} OFFSET {zero}`,
}}
