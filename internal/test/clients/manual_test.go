//go:build e2e

package clients

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

// manualExamples runs the programs of the manual's page on connecting, as they are printed there.
func manualExamples(t *testing.T, router *server) {
	page, err := os.ReadFile("../../../docs/connecting.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := map[string]string{}
	for _, block := range regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$").FindAllStringSubmatch(string(page), -1) {
		if blocks[block[1]] == "" {
			blocks[block[1]] = block[2]
		}
	}
	exec1(t, router.connect(t), blocks["sql"])
	t.Setenv("DATABASE_URL", router.url.String())
	t.Setenv("JDBC_URL", fmt.Sprintf("jdbc:postgresql://%s%s?user=helios&password=%s", router.url.Host, router.url.Path, password))
	t.Setenv("NODE_PATH", cmp.Or(os.Getenv("NODE_PATH"), "/usr/share/nodejs"))
	for _, c := range []struct {
		language, file, needs string
		installed, run        []string
	}{
		{"python", "nearest.py", "python3-psycopg", []string{interpreter, "-c", "import psycopg"}, []string{interpreter}},
		{"go", "nearest.go", "Go", []string{"go", "version"}, []string{"go", "run"}},
		{"js", "nearest.js", "node-pg", []string{"node", "-e", "require('pg')"}, []string{"node"}},
		{"java", "Nearest.java", "default-jdk-headless and libpostgresql-jdbc-java", []string{"javap", "-cp", jdbcDriver, "org.postgresql.Driver"}, []string{"java", "-cp", jdbcDriver}},
	} {
		t.Run(c.language, func(t *testing.T) {
			if exec.Command(c.installed[0], c.installed[1:]...).Run() != nil {
				missing(t, c.needs)
			}
			path := filepath.Join(t.TempDir(), c.file)
			if err := os.WriteFile(path, []byte(blocks[c.language]), 0o600); err != nil {
				t.Fatal(err)
			}
			if got := command(t, ".", append(c.run, path)...); got != "banana\n" {
				t.Errorf("the program prints %q, want banana", got)
			}
		})
	}
}
