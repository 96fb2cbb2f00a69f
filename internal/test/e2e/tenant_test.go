//go:build e2e

package e2e

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// tenantPage returns the SQL that precedes the manual's jobs on one tenant, and the jobs' blocks of commands and of SQL.
func tenantPage(t *testing.T) (setUp string, commands []string, erase string) {
	text, err := os.ReadFile("../../../docs/multi-tenant.md")
	if err != nil {
		t.Fatal(err)
	}
	before, jobs, _ := strings.Cut(string(text), "## Export, restore and erase one tenant")
	for _, e := range parseSQLExamples(t, "multi-tenant.md", before) {
		if strings.Contains(e.sql, "CREATE TABLE") {
			setUp += e.sql
		}
	}
	for _, block := range fencedBlock.FindAllStringSubmatch(jobs, -1) {
		switch block[2] {
		case "sh":
			commands = append(commands, strings.Split(strings.TrimSpace(block[3]), "\n")...)
		case "sql":
			erase = block[3]
		}
	}
	return setUp, commands, erase
}

// storeFilesWith returns the files of the nodes' stores below a folder that contain a text.
func storeFilesWith(t *testing.T, dir, text string) (paths []string) {
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		if ext := filepath.Ext(path); ext == ".sst" || ext == ".blob" {
			if data, _ := os.ReadFile(path); bytes.Contains(data, []byte(text)) { // a compaction may have deleted it
				paths = append(paths, path)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// TestTenantJobs runs the manual's commands for one tenant on a cluster with standbys.
func TestTenantJobs(t *testing.T) {
	t.Parallel()
	const leaver = "Zq9Kx7Wv3Jy5Qz1"
	c, work := start(t), t.TempDir()
	conn := connect(t, c.url)
	runs := func(line string) string {
		t.Helper()
		args := strings.Fields(strings.NewReplacer("backups", work+"/backups", "out/", work+"/out/").Replace(line))[1:]
		out, errs, code := command(t, append(args, "--url", c.url)...)
		if code != 0 {
			t.Fatalf("%s: code %d\n%s%s", line, code, out, errs)
		}
		return strings.Join(strings.Fields(out), " ")
	}
	setUp, commands, erase := tenantPage(t)
	psql(t, c.url, setUp+`UPDATE chunk SET body = '`+leaver+`' WHERE tenant = 2; ALTER TABLE chunk ADD UNIQUE (id);
		CREATE TABLE mark (id int PRIMARY KEY, chunk int REFERENCES chunk (id) ON DELETE CASCADE) WITH (helios.strategy = 'single');
		INSERT INTO mark VALUES (1, 1)`, "-v", "ON_ERROR_STOP=1")
	const rows = "SELECT string_agg(c::text, ' ' ORDER BY id) FROM chunk c WHERE tenant = "
	saved := value[string](t, conn, rows+"1")
	runs("helios backup --to backups")
	if out := runs(commands[0]); !strings.Contains(out, "exported 11 rows") {
		t.Errorf("%s: %s", commands[0], out)
	}

	mustExec(t, conn, "UPDATE chunk SET body = 'lost' WHERE tenant < 2; DELETE FROM chunk WHERE id = 4")
	mustExec(t, conn, "INSERT INTO chunk VALUES (1, 98), (1, 99)")
	other := value[string](t, conn, rows+"0")
	for i, line := range commands[1:] {
		out := runs(line)
		if !strings.Contains(out, "public.chunk 11 10 public.snippet 1 1") || (value[string](t, conn, rows+"1") == saved) != (i == 1) {
			t.Errorf("%s: %s", line, out)
		}
	}
	if value[string](t, conn, rows+"0") != other || value[int](t, conn, "SELECT count(*) FROM mark JOIN chunk c ON c.id = mark.chunk") != 1 {
		t.Error("the restore has changed other rows")
	}

	mustExec(t, conn, "CHECKPOINT")
	if storeFilesWith(t, c.dir, leaver) == nil {
		t.Fatal("no file has the rows")
	}
	if out := psql(t, c.url, erase, "-v", "ON_ERROR_STOP=1"); strings.Contains(out, "WARNING") {
		t.Error(out)
	}
	if paths := storeFilesWith(t, c.dir, leaver); paths != nil {
		t.Errorf("%v have deleted rows", paths)
	}
}
