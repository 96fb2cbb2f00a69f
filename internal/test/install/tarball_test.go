//go:build e2e

package install

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// unpack extracts the tarball and returns a shell in its directory, with its binary first in PATH.
func unpack(t *testing.T) shell {
	t.Helper()
	sh := newShell(t)
	sh.run("tar", "-xzf", artifact(t, "helios-*.tar.gz"), "--strip-components", "1")
	return sh.with("PATH=" + sh.dir + "/bin:" + os.Getenv("PATH"))
}

// TestTarball runs the manual's commands for a cluster without systemd, as the tarball ships them,
// and then stops the cluster as the manual says.
func TestTarball(t *testing.T) {
	t.Parallel()
	sh := unpack(t)
	checkVersion(sh, sh.dir+"/bin/helios", os.Getenv("HELIOS_VERSION"))

	section := regexp.MustCompile("(?s)## A sharded cluster without systemd\n.*?```bash\n(.*?)```")
	commands := section.FindStringSubmatch(read(t, sh.dir+"/docs/install.md"))
	if commands == nil {
		t.Fatalf("docs/install.md has no match for %s", section)
	}
	sh.dir = t.TempDir()
	out := sh.script(freeBlock(t).apply(commands[1]) + `
		psql -XAtq "$HELIOS_URL" -c 'CREATE TABLE t (id int PRIMARY KEY)' -c 'INSERT INTO t SELECT generate_series(1, 100)'
		psql -XAtq "$HELIOS_URL" -c "SELECT count(*) || ' rows' FROM t" -c "SELECT count(*) || ' shards' FROM helios.shards"
		kill $(cat *.pid); wait
		if grep -sA 1000 'shutdown did not finish' *.log; then exit 1; fi`)
	if !strings.HasSuffix(out, "100 rows\n3 shards\n") {
		t.Errorf("got\n%s\nwant 100 rows and 3 shards", out)
	}
}
