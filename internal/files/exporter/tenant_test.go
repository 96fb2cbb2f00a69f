package exporter

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/files/datafile"
	"github.com/heliosdb/helios/internal/files/tenancy"
)

// TestTenantIsOneSnapshot changes the tenant's last table while its first is exported.
func TestTenantIsOneSnapshot(t *testing.T) {
	query(t, `CREATE TABLE firm (name text PRIMARY KEY) WITH (helios.strategy = 'hash');
		CREATE TABLE word (w text PRIMARY KEY) WITH (helios.strategy = 'hash');
		CREATE TABLE "sale/s" (firm text REFERENCES firm, n int) PARTITION BY LIST (n) WITH (helios.shard_key = 'firm');
		CREATE TABLE sale_1 PARTITION OF "sale/s" FOR VALUES IN (1); CREATE TABLE sale_n PARTITION OF "sale/s" DEFAULT;
		CREATE TABLE visit (firm text, n int) WITH (helios.strategy = 'single');
		INSERT INTO firm VALUES ('o''neil'), ('other'); INSERT INTO word SELECT name FROM firm;
		INSERT INTO "sale/s" SELECT name, i FROM firm, generate_series(1, 2) i`)
	defer query(t, `DROP TABLE firm, word, "sale/s", visit`)
	var notices string
	o := Options{
		Connect: connect, Destination: t.TempDir(), Format: datafile.JSON, Jobs: 1, PartBytes: 1 << 20,
		Tenant: &tenancy.Choice{Value: "o'neil", ColocatedWith: []string{"firm"}}, Notice: func(text string) { notices += text },
		Progress: func(int64, int64) { query(t, `DELETE FROM "sale/s"`) },
	}
	r, err := Run(t.Context(), o)
	if err != nil || !slices.Equal(r.Tables, []string{"owner.firm", `owner."sale/s"`}) || r.Rows != 3 {
		t.Fatalf("got %+v, %v", r, err)
	}
	if !strings.Contains(notices, "owner.word") || !strings.Contains(notices, "owner.visit") {
		t.Errorf("the notices do not name the tables that are left out: %s", notices)
	}
	rows := strings.Fields(string(must(os.ReadFile(filepath.Join(o.Destination, "owner.sale~2Fs", "part-000-000000.jsonl")))))
	if slices.Sort(rows); !slices.Equal(rows, []string{`{"firm":"o'neil","n":1}`, `{"firm":"o'neil","n":2}`}) {
		t.Errorf("got the rows %q", rows)
	}
	if entries := must(os.ReadDir(o.Destination)); len(entries) != 2 {
		t.Errorf("the folder has %v", entries)
	}
	if _, err := Run(t.Context(), o); err == nil || !strings.Contains(err.Error(), "is not empty") {
		t.Errorf("a second export: %v", err)
	}
}
