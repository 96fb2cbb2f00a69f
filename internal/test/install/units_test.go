//go:build e2e

package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// verifyUnits has systemd check the installed unit files. Any warning is a failure, because systemd
// only warns about a misspelled key.
func verifyUnits(t *testing.T, root string) {
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		t.Skip("systemd-analyze is not installed")
	}
	sh := newShell(t)
	for _, unit := range []string{"helios-node@.service", "helios-observer@.service", "helios-router.service", "helios-proxy.service", "helios.target"} {
		text := read(t, filepath.Join(root, "lib/systemd/system", unit))
		write(t, filepath.Join(sh.dir, unit), strings.ReplaceAll(text, "=/usr/bin/", "="+root+"/usr/bin/"))
	}
	units := []string{"./helios-node@s1a.service", "./helios-observer@o1.service", "./helios-router.service", "./helios-proxy.service", "./helios.target"}
	if out := sh.run("systemd-analyze", append([]string{"verify"}, units...)...); strings.Contains(out, "helios") {
		t.Errorf("systemd-analyze verify:\n%s", out)
	}
}

// checkExampleCluster starts the units with the example configuration, as docs/install.md does, and
// then adds the fourth pair.
func checkExampleCluster(t *testing.T, root string) {
	sh, ports := newShell(t), freeBlock(t)
	examples, err := os.ReadDir(root + "/usr/lib/helios/deploy/example")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range examples {
		text := read(t, root+"/usr/lib/helios/deploy/example/"+file.Name())
		write(t, root+"/etc/helios/"+file.Name(), ports.apply(text))
	}
	write(t, root+"/etc/helios/secret", "5d1c0b7e9a3f48c2b6e07d94a1f3c85e")
	write(t, root+"/etc/helios/password", "example")

	startUnit(sh, root, "helios-observer@", "observer")
	for _, node := range []string{"s1a", "s1b", "s2a", "s2b", "s3a", "s3b"} {
		startUnit(sh, root, "helios-node@", node)
	}
	startUnit(sh, root, "helios-router", "")
	helios, url := root+"/usr/bin/helios", ports.apply("postgres://helios:example@127.0.0.1:7409/heliosdb")
	sh.awaitPairs(url, 3)
	sh.run(helios, "health", ports.apply("http://127.0.0.1:7408/ready"))
	sh.run(helios, "router", "--check", "--config", root+"/etc/helios/cluster.yaml", "--cluster-secret-file", root+"/etc/helios/secret")

	startUnit(sh, root, "helios-node@", "s4a")
	startUnit(sh, root, "helios-node@", "s4b")
	sh.awaitSQL(url, "SELECT count(*) FROM helios.cluster_nodes WHERE shard = 4", "2")
}

// startUnit runs a unit's ExecStart with the environment and state directory that systemd would
// give it, with all paths moved below root. It does not apply the unit's user or sandbox.
func startUnit(sh shell, root, unit, instance string) {
	t := sh.t
	t.Helper()
	text := read(t, root+"/lib/systemd/system/"+unit+".service")
	text = strings.NewReplacer("%i", instance, "=/", "="+root+"/", "=-/", "=-"+root+"/").Replace(text)
	var command []string
	for line := range strings.Lines(text) {
		switch key, value, _ := strings.Cut(strings.TrimSpace(line), "="); key {
		case "StateDirectory":
			if err := os.MkdirAll(filepath.Join(root, "var/lib", value), 0o700); err != nil {
				t.Fatal(err)
			}
		case "Environment":
			sh = sh.with(value)
		case "EnvironmentFile":
			sh = sh.with(readEnvironmentFile(t, value)...)
		case "ExecStart":
			command = strings.Fields(value)
		}
	}
	sh.start(command[0], command[1:]...)
}

// readEnvironmentFile returns the assignments of a file. A path that starts with "-" may be missing.
func readEnvironmentFile(t *testing.T, path string) (assignments []string) {
	t.Helper()
	path, optional := strings.CutPrefix(path, "-")
	if _, err := os.Stat(path); err != nil && optional {
		return nil
	}
	for line := range strings.Lines(read(t, path)) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			assignments = append(assignments, line)
		}
	}
	return assignments
}
