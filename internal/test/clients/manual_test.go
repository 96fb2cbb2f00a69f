//go:build e2e

package clients

import (
	"fmt"
	"os"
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
	t.Setenv("NODE_PATH", nodeModules)
	for _, c := range []struct {
		language, file, needs string
		installed             bool
		run                   []string
	}{
		{"python", "nearest.py", pythonDrivers, hasDrivers("python"), []string{interpreter}},
		{"go", "nearest.go", "Go", true, []string{"go", "run"}},
		{"js", "nearest.js", nodeDriver, hasDrivers("node"), []string{"node"}},
		{"java", "Nearest.java", javaDriver, hasDrivers("java"), []string{"java", "-cp", jdbcClassPath}},
	} {
		t.Run(c.language, func(t *testing.T) {
			if !c.installed {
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
