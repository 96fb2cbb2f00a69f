package importer

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/files/datafile"
	"github.com/heliosdb/helios/internal/test/alone"
)

// server is a standalone server, as an ordinary role sees it.
var server *pgx.ConnConfig

// superuser is the same server, as its owner sees it.
var superuser *pgx.ConnConfig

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
	must(admin.Exec(ctx, `CREATE ROLE loader LOGIN PASSWORD 'x'; CREATE SCHEMA loader AUTHORIZATION loader;
		CREATE ROLE writer LOGIN PASSWORD 'x'; REVOKE CREATE ON SCHEMA public FROM PUBLIC; CREATE TABLE inbox (id int); GRANT INSERT ON inbox TO writer`))
	must(0, admin.Close(ctx))
	server = must(pgx.ParseConfig(url + "?sslmode=disable"))
	superuser = server.Copy()
	server.User, server.Password = "loader", "x"
	m.Run()
}

// query runs statements, and returns the rows of the last.
func query(t *testing.T, text string) string {
	t.Helper()
	conn := must(pgx.ConnectConfig(t.Context(), server))
	defer conn.Close(t.Context())
	results, err := conn.PgConn().Exec(t.Context(), text).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	var rows []string
	for _, row := range results[len(results)-1].Rows {
		rows = append(rows, string(bytes.Join(row, []byte("|"))))
	}
	return strings.Join(rows, " / ")
}

func write(t *testing.T, name, data string) string {
	path := filepath.Join(t.TempDir(), name)
	must(0, os.WriteFile(path, []byte(data), 0o600))
	return path
}

// run imports files, and returns the counts or the error.
func run(t *testing.T, o Options, files ...string) string {
	if o.Connect == nil {
		o.Connect = func(ctx context.Context) (*pgx.Conn, error) { return pgx.ConnectConfig(ctx, server) }
	}
	if o.Notice == nil {
		o.Notice = func(string) {}
	}
	o.Files, o.Jobs, o.Progress = files, max(1, o.Jobs), func(Progress) {}
	im, err := Prepare(t.Context(), o)
	var result Result
	if err == nil {
		result, err = im.Run(t.Context())
	}
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%+v", result)
}

func expect(t *testing.T, got, part string) {
	t.Helper()
	if !strings.Contains(got, part) {
		t.Errorf("got %s\nwant %s", got, part)
	}
}

func TestSpellings(t *testing.T) {
	query(t, "CREATE TABLE spelled (id int, price numeric, day date, v vector(2))")
	const want = "1000|1234.5|2024-02-01|[0.5,1] / 2|0.25|2024-12-25|"
	for _, c := range []struct {
		data    string
		o       Options
		refusal string
	}{
		{data: "id,price,day,v\n1000,1234.5,2024-02-01,\"[0.5,1]\"\n2,0.25,2024-12-25,\n"},
		{data: "V;Day;Price;ID\n[0,5; 1];01.02.2024;1.234,5;1.000\n", refusal: "line 2: the row has 5 fields"},
		{data: "V;Day;Price;ID\n[0.5 1.];01.02.2024;1.234,5;1.000\nNA;25.12.2024;0,25;2\n"},
		{data: "id,price,day,v\n1000.0,\"1,234.5\",02/01/2024,\"{0.5,1}\"\n 2 ,.25,12/25/2024,NULL\n"},
		{data: "id,price,day,v\n1000,1 234.5,1/2/24,\"(0.5, 1)\"\n2,0.25,25/12/24,\n", o: Options{DateOrder: "dmy"}},
		{data: `{"id":1e3,"price":"1234.5","day":"1 Feb 2024","v":[0.5,1]}` + "\n" + `{"id":2,"price":0.25,"day":"2024-12-25T00:00:00"}`},
		{data: "id,day\n1,01/02/2024\n", refusal: `line 2, column "day": "01/02/2024" could have the day or the month first: pass --date-order`},
		{data: "id;price\n1;1.234\n", refusal: "--decimal point"},
		{data: "id,price\n1,\"1,234\"\n", refusal: "--decimal point"},
		{data: "id;price\n1;1,5\n", o: Options{Decimal: "point"}, refusal: "not a number with a decimal point"},
		{data: "id,day\n1,45123\n", refusal: "not a date"},
		{data: "id,day\n1,2024-01-02 10:00\n", refusal: "time of day"},
		{data: "id,price\n1.5,1\n", refusal: `line 2, column "id": invalid input syntax`},
		{data: "id,v\n1,[1]\n", refusal: "expected 2 dimensions"},
		{data: "id,cost\n1,2\n", refusal: `no column for "cost"`},
		{data: "id,ID\n1,2\n", refusal: "would fill column id"},
	} {
		c.o.Table = "spelled"
		got := run(t, c.o, write(t, "f.txt", c.data))
		if c.refusal != "" {
			expect(t, got, c.refusal)
		} else if rows := query(t, "WITH gone AS (DELETE FROM spelled RETURNING *) SELECT * FROM gone ORDER BY id DESC"); rows != want {
			t.Errorf("%q: %s: %s", c.data, got, rows)
		}
	}
}

func TestSuggestedTypes(t *testing.T) {
	for text, want := range map[string]string{
		"(1.50)": "numeric", "1,5-": "double precision", "１２．５": "double precision", "(1)": "text", "+4930123": "text",
		"31 Jan 2024": "date", "January 31, 2024": "date", "31 Foo 2024": "text", "1.2.3": "text", "123456789012345678901": "numeric",
	} {
		var p profile
		if p.add(datafile.Value{Kind: datafile.Field, Text: text}, 1); p.types[want] != 1 {
			t.Errorf("%q suggests %v, want %s", text, p.types, want)
		}
	}
	if got, err := readNumber("(1.234,50)", ""); got != "-1234.50" {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestInference(t *testing.T) {
	file := write(t, "f.csv", "ID;Unit Price;zip;ok;day;at;v;order;\"x\"\"; --\"\n1;2;007;TRUE;25.12.2024;2024-01-02T03:04:05Z;[0.5,1];NA;a\n2;2,5;123;false;;;[1,2];1;b\n")
	var notices string
	o := Options{Files: []string{file}, Table: `S."T"`, Create: true, PrimaryKey: []string{"id"}, Index: "ip", Jobs: 1, Notice: func(text string) { notices += text }}
	im := must(Prepare(t.Context(), o))
	expect(t, notices, `line 2, column "zip": the column's type is text because of "007"`)
	expect(t, strings.Join(strings.Fields(im.CreateTable+"; "+im.CreateIndex), " "), `CREATE TABLE s."T" ( id bigint, unit_price double precision, zip text, ok boolean, `+
		`day date, at timestamptz, v vector(2), "order" bigint, x text, PRIMARY KEY (id) ); CREATE INDEX ON s."T" USING hnsw (v vector_ip_ops)`)
}

func TestTypes(t *testing.T) {
	query(t, `CREATE TYPE mood AS ENUM ('ok'); CREATE TYPE pair AS (a int, b text); CREATE DOMAIN small AS int CHECK (VALUE < 9);
		CREATE TABLE sent_binary (m mood, n small, tags text[], doc jsonb, h halfvec(1), s text, d int DEFAULT 7);
		CREATE TABLE sent_text (LIKE sent_binary INCLUDING DEFAULTS, p pair)`)
	const row = `{"m":"ok","n":1,"tags":["a\"b",null],"doc":"x","h":[0.1],"s":"a\\\tb","extra":1`
	o := Options{Ignore: []string{"extra"}}
	for table, rest := range map[string]string{"sent_binary": "}", "sent_text": `,"p":"(1,x)"}`} {
		o.Table = table
		expect(t, run(t, o, write(t, "f.jsonl", row+rest)), "Loaded:1")
		expect(t, query(t, "TABLE "+table), `ok|1|{"a\"b",NULL}|"x"|[0.099975586]|a\`+"\tb|7")
	}
}

func TestPairedVectors(t *testing.T) {
	vectors := write(t, "v.fvecs", "\x01\x00\x00\x00\x00\x00\x80\x3f\x01\x00\x00\x00\x00\x00\x00\x40")
	o := Options{Table: "paired", Create: true, RowNumber: "id", Index: "l2", Read: datafile.Options{Names: []string{"word"}, Delimiter: "none"}}
	expect(t, run(t, o, vectors, write(t, "w.txt", "a\n")), "has 1 rows, but")
	words := write(t, "w.txt", "\"\n,\n")
	expect(t, run(t, o, vectors, words), "Loaded:2")
	expect(t, run(t, o, vectors, words), "Loaded:0 Rejected:0 Skipped:2")
	expect(t, query(t, "SELECT *, (SELECT string_agg(state, '') FROM helios.vector_indexes WHERE table_name = 'paired') FROM paired ORDER BY id"), `"|[1]|0|ready / ,|[2]|1|ready`)
	withNaN := write(t, "nan.fvecs", "\x01\x00\x00\x00\x00\x00\x80\x3f\x01\x00\x00\x00\x00\x00\xc0\x7f")
	expect(t, run(t, o, withNaN, write(t, "more.txt", "a\nb\n")), "nan.fvecs, row 2 (")
}

func TestRejects(t *testing.T) {
	query(t, "CREATE TABLE strict (id int PRIMARY KEY, n int NOT NULL CHECK (n > 0), parent int REFERENCES strict DEFERRABLE INITIALLY DEFERRED)")
	file := write(t, "f.csv", "id,n,parent\n1,1,\n2,x,\n1,1,\n4,0,\n5,,\n6\n7,1,99\n8,1,1\n")
	o := Options{Table: "strict", Rejects: file}
	expect(t, run(t, o, file), "is being imported")
	o.Rejects = filepath.Join(t.TempDir(), "bad.jsonl")
	expect(t, run(t, o, file), "Loaded:2 Rejected:6")
	kept := string(must(os.ReadFile(o.Rejects)))
	for _, part := range []string{`3,"column":"n"`, `4,"column":"id"`, `5,"column":"n"`, `6,"column":"n"`, `7,"column":""`, `8,"column":"parent"`} {
		expect(t, kept, `"line":`+part)
	}
	corrected := write(t, "again.jsonl", strings.Replace(kept, `"n":"x"`, `"n":"3"`, 1))
	expect(t, run(t, o, corrected), "Loaded:1 Rejected:5")
	expect(t, query(t, "SELECT id, n FROM strict ORDER BY id"), "1|1 / 2|3 / 8|1")
}

func TestResume(t *testing.T) {
	query(t, "CREATE TABLE resumed (n int CHECK (n > 0))")
	file, o := write(t, "f.csv", "n\n1\n2\n3\n-4\n5\n"), Options{Table: "resumed", batchRows: 2}
	rewrite := func(data string) string {
		must(0, os.WriteFile(file, []byte(data), 0o600))
		return run(t, o, file)
	}
	expect(t, run(t, o, file), `f.csv, line 5, column "n": new row`)
	expect(t, rewrite("n\n9\n2\n3\n4\n5\n"), "has changed")
	expect(t, rewrite("n\n1\n"), "has changed")
	expect(t, rewrite("n\n1\n2\n3\n4\n5\n"), "Loaded:3 Rejected:0 Skipped:2")
	expect(t, rewrite("n\n1\n2\n3\n4\n5\n6\n"), "Loaded:1 Rejected:0 Skipped:5")
	expect(t, query(t, "SELECT count(*), sum(n) FROM resumed"), "6|21")
	query(t, "TRUNCATE resumed")
	expect(t, run(t, o, file), "Loaded:6")
	o.Restart = true
	expect(t, run(t, o, file), "Loaded:6")
}

// lossyConn breaks after it has sent every other COMMIT, so that the outcome is unknown.
type lossyConn struct {
	net.Conn
	commits *atomic.Int32
}

func (c lossyConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if bytes.HasSuffix(p, []byte("COMMIT\x00")) && c.commits.Add(1)%2 == 1 {
		_ = c.Close() // the client's next read reports it
	}
	return n, err
}

func TestUnknownCommit(t *testing.T) {
	query(t, "CREATE TABLE doubted (n int)")
	var commits atomic.Int32
	config := server.Copy()
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := server.DialFunc(ctx, network, address)
		return lossyConn{conn, &commits}, err
	}
	o := Options{Table: "doubted", Jobs: 3, batchRows: 1, Connect: func(ctx context.Context) (*pgx.Conn, error) { return pgx.ConnectConfig(ctx, config) }}
	file := write(t, "f.csv", "n\n1\n2\n3\n4\n5\n6\n")
	expect(t, run(t, o, file), "Loaded:6 Rejected:0 Skipped:0")
	expect(t, query(t, "SELECT count(*), sum(n) FROM doubted"), "6|21")
	o.NoResume = true
	expect(t, run(t, o, file), "it is not known whether")
}

func TestRoleThatOnlyInserts(t *testing.T) {
	config := server.Copy()
	config.User = "writer"
	o := Options{Table: "inbox", Connect: func(ctx context.Context) (*pgx.Conn, error) { return pgx.ConnectConfig(ctx, config) }}
	file := write(t, "f.csv", "id\n1\n")
	expect(t, run(t, o, file), "--no-resume")
	o.NoResume = true
	expect(t, run(t, o, file), "Loaded:1")
}
