package exporter

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"pgregory.net/rapid"

	"github.com/heliosdb/helios/internal/files/datafile"
	"github.com/heliosdb/helios/internal/files/importer"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/test/alone"
)

// server is a standalone server, as an ordinary role with unusual settings sees it. session is one of its sessions.
var (
	server  *pgx.ConnConfig
	session *pgx.Conn
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestMain(m *testing.M) {
	url, stop := alone.Start()
	defer stop()
	ctx := context.Background()
	admin := must(pgx.Connect(ctx, url))
	must(admin.Exec(ctx, `CREATE ROLE owner LOGIN PASSWORD 'x'; CREATE SCHEMA owner AUTHORIZATION owner; CREATE EXTENSION hstore; CREATE EXTENSION ltree;
		ALTER ROLE owner SET datestyle = 'SQL, DMY'; ALTER ROLE owner SET timezone = 'Asia/Kolkata'; ALTER ROLE owner SET intervalstyle = 'sql_standard';
		CREATE TYPE mood AS ENUM ('None', 'ok'); CREATE TYPE pair AS (a int, b text); CREATE DOMAIN code AS varchar(5)`))
	must(0, admin.Close(ctx))
	server = must(pgx.ParseConfig(url + "?sslmode=disable"))
	server.User, server.Password = "owner", "x"
	session = must(connect(ctx))
	m.Run()
}

func connect(ctx context.Context) (*pgx.Conn, error) { return pgx.ConnectConfig(ctx, server) }

// query runs statements, and returns the rows of the last.
func query(t rapid.TB, text string) string {
	t.Helper()
	results, err := session.PgConn().Exec(context.Background(), text).ReadAll()
	if err != nil {
		t.Fatalf("%v, in %.300s", err, text)
	}
	var rows []string
	for _, row := range results[len(results)-1].Rows {
		for i := range row {
			if row[i] == nil {
				row[i] = []byte("∅")
			}
		}
		rows = append(rows, string(bytes.Join(row, []byte("|"))))
	}
	return strings.Join(rows, "\n")
}

// options returns the defaults of the command, with a new folder.
func options(t *testing.T, table string) Options {
	return Options{Connect: connect, Destination: t.TempDir(), Table: table, Format: datafile.Parquet, Jobs: 4, PartBytes: 16 << 20, Progress: func(int64, int64) {}}
}

// load imports a folder into a new table named back.
func load(t rapid.TB, folder string) error {
	query(t, "DROP TABLE IF EXISTS back")
	im, err := importer.Prepare(context.Background(), importer.Options{
		Connect: connect, Files: []string{folder}, Table: "back", Create: true, NoResume: true, Jobs: 1, Notice: func(string) {}, Progress: func(importer.Progress) {},
	})
	if err == nil {
		_, err = im.Run(context.Background())
	}
	return err
}

func wantError(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		t.Errorf("got %v, want an error with %q", err, part)
	}
}

// samples has awkward values of each type, with ¦ between them.
var samples = map[string]string{
	"boolean": "t¦f", "smallint": "-32768¦0¦32767", "integer": "-2147483648¦7", "bigint": "-9223372036854775808¦9223372036854775807",
	"real": "0.1¦-0¦NaN¦-Infinity¦1e-45¦3.4028235e38¦16777216¦1e10", "double precision": "0.1¦-0¦NaN¦Infinity¦5e-324¦1.7976931348623157e308¦9007199254740992¦1e22",
	"numeric": "0.10¦NaN¦-Infinity¦123456789012345678901234567890123456789012.5¦1.234", "numeric(38,10)": "-9999999999999999999999999999.9999999999¦0¦0.0000000001",
	"numeric(5,0)": "-1¦12345", "numeric(50,3)": "1.234¦-1",
	"text": "¦ a ¦NULL¦\\N¦02134¦[1,2]¦{\"a\": 1}¦line\nbreak\t\"é😀\\¦01/02/2024", "character varying(4)": "¦1,5 ¦N/A", "character(3)": "a¦007", "name": "None¦x y", `"char"`: "a¦1",
	"bytea": `\x¦\x00ff¦\x5c78`, "uuid": "00000000-0000-0000-0000-000000000000¦a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11",
	"date": "1969-12-31¦2024-02-29¦infinity¦-infinity¦0001-02-29 BC¦4713-01-01 BC¦5874897-12-31", "time without time zone": "00:00¦24:00¦23:59:59.999999", "time with time zone": "10:00+05:30¦24:00-15",
	"timestamp without time zone": "1969-12-31 23:59:59.999999¦infinity¦-infinity¦0044-03-15 12:00 BC¦12000-01-01", "timestamp(0) without time zone": "2024-01-02 03:04:05",
	"timestamp with time zone": "1850-01-01 00:00Z¦2024-06-01 12:00:00.000001+02¦infinity¦0044-03-15 12:00Z BC", "interval": "-1 year 2 days -00:00:00.000001¦0¦-1 day -1 hour",
	"json": "{\"a\": 1,\n \"a\": 2}¦null¦ \"x\"¦1.0e2", "jsonb": `{"a": [1.50, null]}¦"[1]"¦"null"¦12345678901234567890123¦true¦[]¦[0.1, 0.2]`,
	"inet": "10.0.0.1¦::1/64", "cidr": "10.0.0.0/8", "macaddr": "08:00:2b:01:02:03", "bit(3)": "010¦111", "bit varying": "¦0010",
	"tsvector": "¦null:1 'a b':2A", "tsquery": "a & !b", "int4range": "empty¦[1,3)¦(,)", "numrange": "[1.5,2]", "point": "(1,2.5)", "hstore": "¦a=>NULL", "ltree": "¦NA¦a.b",
	"vector(3)": "[0.1,-0,3.4028235e38]¦[1,2,16777216]¦[1e-45,0,1e10]", "vector": "[1]¦[0.5,2]", "halfvec(2)": "[0.1,-65504]¦[6e-8,0]", "sparsevec(5)": "{}/5¦{1:0.1,5:2}/5",
	"boolean[]": "{}¦{t,NULL,f,t,t,t,t,t,t,f}", "smallint[]": "{-1}", "bigint[]": "{}¦{NULL}¦{9223372036854775807,1}", "real[]": "{}¦{0.1,NaN}¦{NULL,Infinity}", "double precision[]": "{0.1,NaN,NULL}¦{}",
	"text[]": `{}¦{""," a","NULL",NULL,"a\"b\\","[1]"}`, "uuid[]": "{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11,NULL}", "date[]": "{{2024-01-02},{infinity}}", "numeric[]": "[0:1]={1.0,NaN}", "jsonb[]": `{"null",NULL}`,
	"vector(2)[]": `{"[1,2]",NULL}`, "mood": "None¦ok", "pair": `(1,"a b")¦(,)`, "code": "007",
}

// createdAs names the types that an import creates for those that are not built in.
var createdAs = map[string]string{"mood": "text", "pair": "text", "code": "character varying(5)"}

// roundTrip exports the table t, whose other columns follow id, and imports it as back.
func roundTrip(t rapid.TB, o Options, names, typeNames []string) {
	if _, err := Run(context.Background(), o); err != nil {
		t.Fatalf("%s: %v", o.Format, err)
	}
	if err := load(t, o.Destination); err != nil {
		t.Fatalf("%s: %v", o.Format, err)
	}
	const order = "SELECT attname FROM pg_attribute WHERE attrelid = '%s'::regclass AND attnum > 0 ORDER BY attnum"
	if got, want := query(t, fmt.Sprintf(order, "back")), query(t, fmt.Sprintf(order, "t")); got != want {
		t.Errorf("%s: the columns are %q, want %q", o.Format, got, want)
	}
	for i, name := range names {
		values := "SELECT id, " + sql.QuoteIdent(name) + " FROM %s ORDER BY id"
		if got, want := query(t, fmt.Sprintf(values, "back")), query(t, fmt.Sprintf(values, "t")); got != want {
			t.Errorf("%s, %s:\ngot  %q\nwant %q", o.Format, typeNames[i], got, want)
		}
		got := query(t, "SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'back'::regclass AND attname = "+sql.QuoteLiteral(name))
		if got != typeNames[i] && got != createdAs[typeNames[i]] {
			t.Errorf("%s: %s becomes %s", o.Format, typeNames[i], got)
		}
	}
}

// fill creates the table t, with the value that pick chooses for each row and column. pick may return n for NULL.
func fill(t rapid.TB, names, typeNames []string, rows int, pick func(row, n int) int) {
	create, tuples := "DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, matrix vector(2)", make([]string, rows)
	for i, name := range names {
		create += ", " + sql.QuoteIdent(name) + " " + typeNames[i]
	}
	for row := range tuples {
		tuples[row] = fmt.Sprintf("(%d, '[%[1]d,0.1]'", 2000*row)
		for _, typ := range typeNames {
			values := strings.Split(samples[typ], "¦")
			if at := pick(row, len(values)); at < len(values) {
				tuples[row] += ", " + sql.QuoteLiteral(values[at])
			} else {
				tuples[row] += ", NULL"
			}
		}
	}
	query(t, create+"); INSERT INTO t VALUES "+strings.Join(tuples, "), ")+")")
}

func allTypes() (names []string) {
	for name := range samples {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

var formats = []datafile.Format{datafile.Parquet, datafile.JSON, datafile.NumPy}

func TestEveryValueReadsBack(t *testing.T) {
	typeNames, names := allTypes(), []string(nil)
	for i := range typeNames {
		names = append(names, fmt.Sprint("c", i))
	}
	fill(t, names, typeNames, 11, func(row, n int) int { return row % (n + 1) })
	for _, format := range formats {
		o := options(t, "t")
		if o.Format = format; format == datafile.NumPy {
			o.Vector = "matrix"
		}
		roundTrip(t, o, append(names, "matrix"), append(typeNames, "vector(2)"))
	}
}

// TestGeneratedTablesReadBack also draws the columns' names, the NULLs, and the sizes of pages and parts.
func TestGeneratedTablesReadBack(t *testing.T) {
	defer func(release int) { pageBytes = release }(pageBytes)
	rapid.Check(t, func(r *rapid.T) {
		typeNames := rapid.SliceOfN(rapid.SampledFrom(allTypes()), 1, 4).Draw(r, "types")
		names := rapid.Permutation([]string{"Unit Price", `a"b`, "select", "embedding", "_x", "é", "t", "T"}).Draw(r, "names")[:len(typeNames)]
		fill(r, names, typeNames, rapid.IntRange(1, 20).Draw(r, "rows"), func(_, n int) int { return rapid.IntRange(0, n).Draw(r, "value") })
		o := options(t, "t")
		o.Format, o.PartBytes, pageBytes = rapid.SampledFrom(formats).Draw(r, "format"), rapid.IntRange(300, 2000).Draw(r, "part"), rapid.IntRange(1, 200).Draw(r, "page")
		if o.Jobs = rapid.IntRange(1, 2).Draw(r, "jobs"); o.Format == datafile.NumPy {
			o.Vector = "matrix"
		}
		if rapid.Bool().Draw(r, "as text") {
			o.AsText = names[:1]
		}
		roundTrip(r, o, names, typeNames)
	})
}

func TestUnfitValues(t *testing.T) {
	for _, test := range []struct {
		format      datafile.Format
		value, want string
	}{
		{datafile.Parquet, "'NaN'::numeric(5,2)", "the value NaN"},
		{datafile.Parquet, "'{{1},{2}}'::int[]", "several dimensions"},
		{datafile.JSON, "'[0:0]={a}'::text[]", "first subscript"},
		{datafile.Parquet, "'294276-01-01'::timestamp", "after the year"},
		{datafile.JSON, "'null'::jsonb", "a JSON null"},
	} {
		query(t, "DROP TABLE IF EXISTS t; CREATE TABLE t AS SELECT 1 AS id, "+test.value+" AS x")
		o := options(t, "t")
		o.Format = test.format
		_, err := Run(t.Context(), o)
		wantError(t, err, test.want)
		wantError(t, err, `--as-text "x"`)
		wantError(t, load(t, o.Destination), "still running or has failed")
		o.Destination, o.AsText = t.TempDir(), []string{"x"}
		_, typ, _ := strings.Cut(test.value, "::")
		roundTrip(t, o, []string{"x"}, []string{strings.NewReplacer("int[]", "integer[]", "timestamp", "timestamp without time zone").Replace(typ)})
	}
}

// TestOneSnapshot changes all rows whenever the export opens another connection.
func TestOneSnapshot(t *testing.T) {
	for _, key := range []string{"g", "md5(g::text)"} {
		query(t, "DROP TABLE IF EXISTS t; CREATE TABLE t AS SELECT "+key+" AS id, 0 AS n FROM generate_series(1, 21000) g; ALTER TABLE t ADD PRIMARY KEY (id)")
		if key != "g" {
			query(t, "ANALYZE t")
		}
		o, connections := options(t, "t"), 0
		o.PartBytes, o.Connect = 40_000, func(ctx context.Context) (*pgx.Conn, error) {
			if connections++; connections == 2 {
				query(t, "UPDATE t SET n = n + 1")
			}
			return connect(ctx)
		}
		result, err := Run(t.Context(), o)
		if err = errors.Join(err, load(t, o.Destination)); err != nil || result.Rows != 21000 || connections != 4 {
			t.Fatalf("%+v over %d connections: %v", result, connections, err)
		}
		if got := query(t, "SELECT count(*), count(DISTINCT id), max(n) FROM back"); got != "21000|21000|0" {
			t.Errorf("rows, keys and the greatest n are %s", got)
		}
		for _, part := range must(os.ReadDir(o.Destination)) {
			if size := must(part.Info()).Size(); size > 2*int64(o.PartBytes) {
				t.Errorf("%s has %d bytes", part.Name(), size)
			}
		}
	}
}

func TestQueryKeepsItsOrder(t *testing.T) {
	o := options(t, "")
	o.Query, o.Format, o.PartBytes = "SELECT g FROM generate_series(1, 12) g ORDER BY g DESC;", datafile.JSON, 1
	must(Run(t.Context(), o))
	var text []byte
	for _, part := range must(filepath.Glob(o.Destination + "/*.jsonl")) {
		text = append(text, must(os.ReadFile(part))...)
	}
	if !bytes.HasPrefix(text, []byte("{\"g\":12}\n{\"g\":11}\n")) || !bytes.HasSuffix(text, []byte("{\"g\":2}\n{\"g\":1}\n")) {
		t.Errorf("the parts hold %s", text)
	}
	must(0, os.Remove(o.Destination+"/part-000-000003.jsonl"))
	wantError(t, load(t, o.Destination), "1 of the 12 files")
	_, err := Run(t.Context(), o)
	wantError(t, err, "is not empty")
}

func TestPartitionWithoutItsParts(t *testing.T) {
	root := t.TempDir()
	for _, tenant := range []string{"/tenant=1", "/tenant=2"} {
		o := options(t, "")
		o.Query, o.Format, o.Destination = "SELECT 1 AS id", datafile.JSON, root+tenant
		must(Run(t.Context(), o))
	}
	must(0, os.Remove(must(filepath.Glob(root + "/tenant=2/part*"))[0]))
	wantError(t, load(t, root), "1 of the 1 files")
}

// TestPartOfFailedExport names a part by itself, as a shell's part* does.
func TestPartOfFailedExport(t *testing.T) {
	for _, format := range formats {
		o := options(t, "")
		o.Query, o.Format, o.PartBytes = "SELECT '[1]'::vector(1) AS e, i FROM generate_series(1, 2) i", format, 1
		must(Run(t.Context(), o))
		part := o.Destination + "/part-000-000000." + string(format)
		must(0, load(t, part))
		marker := o.Destination + "/" + datafile.UnfinishedName + "." + string(format)
		must(0, os.Rename(o.Destination+"/"+datafile.ManifestName, marker))
		wantError(t, load(t, part), "still running or has failed")
		must(0, os.Remove(marker))
		must(0, load(t, part))
	}
}

func TestEmptyTable(t *testing.T) {
	query(t, "DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, e vector(3))")
	for _, format := range formats {
		o := options(t, "t")
		o.Format = format
		roundTrip(t, o, []string{"e"}, []string{"vector(3)"})
	}
}

// TestExportsLoadIntoTheirOwnDefinition draws tables with special columns, and exports them below a folder that is
// named like a partition. Each is imported twice into a table of the same definition, the second time as a refresh.
func TestExportsLoadIntoTheirOwnDefinition(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		columns := "url text UNIQUE, e vector(2) DEFAULT '[1,2]', day date DEFAULT '2020-02-02'"
		for _, c := range []string{
			"id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY", "words tsvector GENERATED ALWAYS AS (to_tsvector('english', url)) STORED",
			`t int DEFAULT 1, "T" int DEFAULT 2`,
		} {
			if rapid.Bool().Draw(r, c) {
				columns += ", " + c
			}
		}
		query(r, fmt.Sprintf("DROP TABLE IF EXISTS t, back; CREATE TABLE t (%s); CREATE TABLE back (%[1]s); INSERT INTO t (url) SELECT 'cat' || generate_series(1, %d)",
			columns, rapid.IntRange(0, 3).Draw(r, "rows")))
		o := options(t, "t")
		o.Format, o.Destination = rapid.SampledFrom(formats).Draw(r, "format"), o.Destination+"/day=2026-01-05/url=x/t"
		must(Run(t.Context(), o))
		for range 2 {
			im, err := importer.Prepare(t.Context(), importer.Options{
				Connect: connect, Files: []string{o.Destination}, Table: "back", OnConflict: "update", ConflictKey: []string{"url"},
				NoResume: true, Jobs: 1, Notice: func(string) {}, Progress: func(importer.Progress) {},
			})
			if err == nil {
				_, err = im.Run(t.Context())
			}
			if got, want := query(r, "TABLE back ORDER BY url"), query(r, "TABLE t ORDER BY url"); err != nil || got != want {
				r.Fatalf("got %q, %v; want %q", got, err, want)
			}
		}
	})
}

func TestFolderAboveAnExportFillsNoColumn(t *testing.T) {
	o := options(t, "")
	o.Query, o.Destination = "SELECT 1 AS id", o.Destination+"/tenant=7/ids"
	must(Run(t.Context(), o))
	for folder, want := range map[string]string{o.Destination: "1", filepath.Dir(filepath.Dir(o.Destination)): "1|7"} {
		if err := load(t, folder); err != nil || strings.TrimSpace(query(t, "TABLE back")) != want {
			t.Errorf("%s: got %q, %v; want %q", folder, query(t, "TABLE back"), err, want)
		}
	}
}

func TestRefusals(t *testing.T) {
	query(t, "DROP TABLE IF EXISTS t; CREATE TABLE t (id int)")
	for want, change := range map[string]func(*Options){
		"does not exist":         func(o *Options) { o.Table = "missing" },
		"either --table":         func(o *Options) { o.Query = "SELECT 1" },
		"two columns are named":  func(o *Options) { o.Table, o.Query = "", "SELECT 1 AS a, 2 AS a" },
		"read-only":              func(o *Options) { o.Table, o.Query = "", "DELETE FROM t RETURNING id" },
		"needs a column of type": func(o *Options) { o.Format = datafile.NumPy },
		"has a NULL":             func(o *Options) { o.Table, o.Query, o.Format = "", "SELECT NULL::vector(2) AS e", datafile.NumPy },
		"there is no column":     func(o *Options) { o.AsText = []string{"x"} },
		"permission denied":      func(o *Options) { o.Table = "pg_authid" },
	} {
		o := options(t, "t")
		change(&o)
		_, err := Run(t.Context(), o)
		wantError(t, err, want)
	}
}
