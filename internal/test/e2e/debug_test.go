//go:build e2e

package e2e

import (
	"archive/zip"
	"compress/gzip"
	"io"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
)

// TestDebugArchive writes marked values wherever a process may remember them, and takes the archive
// while a shard is down.
func TestDebugArchive(t *testing.T) {
	t.Parallel()
	const mark = "Zq7marked"
	c := start(t)
	psql(t, c.url, strings.ReplaceAll(`SET log_min_duration_statement = 0;
		CREATE TABLE person (name text PRIMARY KEY DEFAULT 'MARK', age int);
		INSERT INTO person VALUES ('MARK', 1), ('MARK 2', 2);
		INSERT INTO person VALUES ('MARK', 3); SELECT 'MARK'::int; -- MARK
		CREATE ROLE clerk LOGIN PASSWORD 'MARK'; ALTER ROLE clerk SET app.tenant = 'MARK';
		DO $$ BEGIN RAISE 'MARK'; END $$; ANALYZE person;`, "MARK", mark))
	mustExec(t, connect(t, c.url), "BEGIN; SET app.tenant = '"+mark+"'; UPDATE person SET age = 9 WHERE name = '"+mark+"'")
	c.do("kill", "s2b")
	c.do("kill", "s2a")

	path := filepath.Join(t.TempDir(), "debug.zip")
	out, errs, code := command(t, "debug", "--url", c.url, "--output", path, "--seconds", "1")
	if code != 0 || !strings.Contains(errs, "warning: s2a: the process does not answer") {
		t.Fatalf("exit code %d:\n%s%s", code, out, errs)
	}
	files := unzip(t, path)
	address, _ := url.Parse(c.url) // the cluster has answered at it
	password, _ := address.User.Password()
	secret := strings.TrimSpace(string(readFile(t, filepath.Join(c.dir, "secret"))))
	processes := 0
	for name, content := range files {
		for _, hidden := range []string{mark, password, secret} {
			if strings.Contains(content, hidden) {
				t.Errorf("%s contains %s", name, hidden)
			}
		}
		if strings.HasSuffix(name, "/cpu.pprof") {
			processes++
		}
	}
	if processes != 6 {
		t.Errorf("%d CPU profiles, want those of a router, an observer and four nodes\n%s", processes, errs)
	}
	router := "processes/router-" + strings.ReplaceAll(address.Host, ":", "_")
	for name, want := range map[string]string{
		router + "/log.txt": "INSERT INTO person VALUES (?, ?)", router + "/metrics.txt": "helios_", "processes/s1b/settings.txt": "--shard 1",
		"processes/s3a/version.txt": "helios ", "processes/s2a/errors.txt": "does not answer", "cluster/status.json": `"s3b"`, "cluster/map.json": `"slots"`,
		"cluster/slots.json": `"slots"`, "cluster/settings.json": "work_mem", "cluster/sessions.json": "UPDATE person SET age = ?",
		"cluster/statements.json": "CREATE TABLE person", "cluster/locks.json": "RowExclusiveLock", "cluster/observers.json": "voter",
		"cluster/reshards.json": "[]", "cluster/repairs.json": "[]",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s lacks %s:\n%.500s\n%s", name, want, files[name], errs)
		}
	}
}

// unzip returns the files of an archive, with profiles decompressed.
func unzip(t *testing.T, path string) map[string]string {
	t.Helper()
	archive, err := zip.OpenReader(path)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	files := map[string]string{}
	for _, f := range archive.File {
		var r io.Reader
		var content []byte
		if r, err = f.Open(); err == nil && strings.HasSuffix(f.Name, ".pprof") {
			r, err = gzip.NewReader(r)
		}
		if err == nil {
			content, err = io.ReadAll(r)
		}
		if err != nil {
			t.Fatalf("%s: %v", f.Name, err)
		}
		files[f.Name] = string(content)
	}
	return files
}
