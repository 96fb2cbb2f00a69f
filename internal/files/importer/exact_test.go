package importer

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/files/datafile"
	"github.com/heliosdb/helios/types"
)

func TestValueIsExactOrRefused(t *testing.T) {
	for _, c := range []struct{ sqlType, text, want string }{
		{"float8", "1234567890123456789", "would round"},
		{"real", "16777217", "would round"},
		{"real", "0.123456789", "0.12345679"},
		{"timestamp", "2024-01-02 03:04 EST", "has a time zone"},
		{"timestamp", "2024-01-02 03:04 PM", "2024-01-02 15:04:00"},
		{"bigint", "02134", "pass --type"},
		{"vector", "[123456789,1]", "would round 123456789"},
		{"bit(16)", "[129,1]", "1000000100000001"},
		{"bit(3)", "[true,false,true]", "101"},
		{"bit(8)", "[-1]", "uint8"},
		{"bit(4)", "[129]", "neither the bits nor"},
		{"sparsevec(5)", `{"indices":[4,0],"values":[0.5,2]}`, "{1:2,5:0.5}/5"},
		{"sparsevec", `{"size":3,"indices":[1],"values":[2]}`, "{2:2}/3"},
		{"sparsevec(5)", `{"0":1.5}`, "{1:1.5}/5"},
		{"sparsevec(5)", `{"indices":[5],"values":[1]}`, "count from 0"},
		{"sparsevec", "[0,2]", "{2:2}/2"},
		{"sparsevec", "{1:2}/3", "{1:2}/3"},
		{"vector[]", "[[1,2],[3,4]]", `{"[1,2]","[3,4]"}`},
	} {
		f := field{column: &column{typ: must(types.ParseTypeName(c.sqlType))}, inferred: true}
		if v, err := f.value(datafile.Value{Kind: datafile.Field, Text: c.text}); err != nil {
			expect(t, err.Error(), c.want)
		} else if got := string(types.AppendText(nil, f.typ, v, nil)); got != c.want {
			t.Errorf("%s as %s: got %s, want %s", c.text, c.sqlType, got, c.want)
		}
	}
}

func writeIn(dir, name, data string) {
	must(0, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
	must(0, os.WriteFile(filepath.Join(dir, name), []byte(data), 0o600))
}

func TestPartitionsAndSpareColumns(t *testing.T) {
	query(t, "CREATE TABLE tenants (title text, tenant text DEFAULT 'none'); CREATE TABLE misspelled (title text, tenant_id int DEFAULT 0)")
	dir := filepath.Join(t.TempDir(), "run=1")
	writeIn(dir, "tenant=a%2Fb/p.json", `{"title":"x","spare":1}`)
	writeIn(dir, "tenant=a%2Fb/empty.json", "")
	writeIn(dir, "tenant=__HIVE_DEFAULT_PARTITION__/p.json", `{"title":"y"}`)
	var notices string
	expect(t, run(t, Options{Table: "tenants", Notice: func(text string) { notices += text }}, dir), "Loaded:2")
	expect(t, notices, `skipping column "spare"`)
	expect(t, query(t, "SELECT title, coalesce(tenant, 'null') FROM tenants ORDER BY 1"), "x|a/b / y|null")
	expect(t, run(t, Options{Table: "misspelled"}, dir), `no column for "tenant", and the file has none for tenant_id`)
}

func TestRowNumbersNeverRepeat(t *testing.T) {
	dir, o := t.TempDir(), Options{Table: "numbered", Create: true, RowNumber: "id"}
	writeIn(dir, "p_2.csv", "w\na\n\"\"\nb\n")
	expect(t, run(t, o, dir), "Loaded:3")
	writeIn(dir, "p_10.csv", "w\nc\n")
	expect(t, run(t, o, dir), "Loaded:1")
	expect(t, query(t, "SELECT w, id FROM numbered ORDER BY id"), "a|0 / |1 / b|2 / c|3")
	writeIn(dir, "p_3.csv", "w\nd\n")
	expect(t, run(t, o, dir), "p_10.csv were numbered when other rows came before them")
	expect(t, run(t, o, dir+"/p_2.csv", dir+"/p_10.csv", dir+"/p_3.csv"), "Loaded:1")
}

func TestRejectsKeepTheirMeaning(t *testing.T) {
	query(t, "CREATE TABLE priced (price numeric, day date, doc jsonb, stock int)")
	o := Options{Table: "priced", Rejects: filepath.Join(t.TempDir(), "bad.jsonl")}
	expect(t, run(t, o, write(t, "f.csv", "price;day;doc;stock\n12,50;12/25/2024;1;1\n1.234;01/02/2024;7;many\n1.234 EUR;;;3\n")), "Loaded:1 Rejected:2")
	first, second, _ := strings.Cut(string(must(os.ReadFile(o.Rejects))), "\n")
	expect(t, run(t, o, write(t, "a.jsonl", strings.ReplaceAll(first, `"stock":"many"`, `"stock":2`))), "Loaded:1")
	expect(t, query(t, "SELECT * FROM priced WHERE stock = 2"), "1234|2024-01-02|7|2")
	expect(t, run(t, o, write(t, "b.jsonl", strings.ReplaceAll(second, " EUR", ""))), "pass --decimal")
}

func TestLateDecimalComma(t *testing.T) {
	query(t, "CREATE TABLE amounts (id int, x numeric)")
	file := write(t, "f.csv", "id\tx\n"+strings.Repeat("1\t1.234\n", sampleRows)+"2\t1,5\n")
	expect(t, run(t, Options{Table: "amounts"}, file), `line 10002, column "x": "1,5" has a decimal comma`)
}

func TestRejectedFileIsLoadedIntoEmptyTable(t *testing.T) {
	query(t, "CREATE TABLE narrow (v vector(1))")
	file, o := write(t, "f.jsonl", `{"v":[1,2]}`), Options{Table: "narrow", Rejects: filepath.Join(t.TempDir(), "bad.jsonl")}
	expect(t, run(t, o, file), "Rejected:1")
	query(t, "ALTER TABLE narrow ALTER v TYPE vector(2)")
	expect(t, run(t, o, file), "Loaded:1")
}

func TestBranchBuildsItsOwnIndex(t *testing.T) {
	config := superuser.Copy()
	o := Options{Table: "forked", Create: true, Index: "l2", Connect: func(ctx context.Context) (*pgx.Conn, error) { return pgx.ConnectConfig(ctx, config) }}
	conn := must(pgx.ConnectConfig(t.Context(), superuser))
	defer conn.Close(t.Context())
	expect(t, run(t, o, write(t, "f.jsonl", `{"v":[1,2]}`)), "Loaded:1")
	must(conn.Exec(t.Context(), "CALL helios.create_branch('fork')"))
	config.Database = "fork"
	expect(t, run(t, o, write(t, "f.jsonl", `{"v":[3,4]}`)), "Loaded:1")
	var ready int
	must(0, conn.QueryRow(t.Context(), "SELECT count(*) FROM helios.vector_indexes WHERE table_name = 'forked' AND state = 'ready'").Scan(&ready))
	if ready != 2 {
		t.Errorf("%d indexes are ready, want the parent's and the branch's", ready)
	}
}
