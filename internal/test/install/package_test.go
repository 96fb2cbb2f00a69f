//go:build e2e

package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestPackage installs the Debian package into a temporary root directory, uses it, and purges it.
func TestPackage(t *testing.T) {
	t.Parallel()
	deb := artifact(t, "helios_*.deb")
	sh := newShell(t)
	root := sh.dir
	for _, file := range []string{"etc/passwd", "etc/group", "var/lib/dpkg/status", "var/lib/dpkg/info/.keep"} {
		write(t, filepath.Join(root, file), "")
	}
	// The root has no shell and no other packages, so the maintainer scripts run outside it.
	dpkg := func(args ...string) {
		t.Helper()
		sh.run("dpkg", append([]string{"--root", root, "--log", root + "/dpkg.log", "--force-script-chrootless", "--force-depends", "--force-not-root"}, args...)...)
	}
	dpkg("--install", deb)
	dpkg("--install", deb) // an upgrade finds the user already there
	helios := filepath.Join(root, "usr/bin/helios")

	version := os.Getenv("HELIOS_VERSION")
	checkVersion(sh, helios, version)
	if got, want := sh.run("dpkg-deb", "--field", deb, "Version"), strings.ReplaceAll(version, "-", "~"); got != want {
		t.Errorf("package version: got %q, want %q", got, want)
	}
	if users := read(t, root+"/etc/passwd"); !strings.HasPrefix(users, "helios:") || strings.Count(users, "\n") != 1 {
		t.Errorf("/etc/passwd: got %q, want the user helios", users)
	}
	if got, want := read(t, root+"/usr/share/doc/helios/docs/install.md"), read(t, checkout+"/docs/install.md"); got != want {
		t.Error("the package's docs/install.md differs from the checkout's")
	}
	t.Run("completions", func(t *testing.T) { checkCompletions(t, root) })
	t.Run("demo", func(t *testing.T) { checkDemo(t, helios) })
	t.Run("unit files", func(t *testing.T) { verifyUnits(t, root) })
	t.Run("example cluster", func(t *testing.T) { checkExampleCluster(t, root) })

	data := root + "/var/lib/helios/kept/NODE"
	write(t, data, "data")
	enabled := root + "/etc/systemd/system/multi-user.target.wants/helios-node@s1a.service"
	write(t, enabled, "")
	dpkg("--purge", "helios")
	for _, path := range []string{helios, root + "/usr/lib/helios", root + "/lib/systemd/system/helios.target", enabled} {
		if _, err := os.Lstat(path); err == nil {
			t.Errorf("%s remains after the purge", path)
		}
	}
	if read(t, data) != "data" {
		t.Error("the purge changed a data directory")
	}
}

// checkCompletions requires that each shell has the installed binary's script, and that the binary
// answers the queries that those scripts send.
func checkCompletions(t *testing.T, root string) {
	sh, helios := newShell(t), root+"/usr/bin/helios"
	for name, path := range map[string]string{
		"bash": "/usr/share/bash-completion/completions/helios",
		"zsh":  "/usr/share/zsh/vendor-completions/_helios",
		"fish": "/usr/share/fish/vendor_completions.d/helios.fish",
	} {
		if strings.TrimSpace(read(t, root+path)) != sh.run(helios, "completion", name) {
			t.Errorf("%s differs from the output of helios completion %s", path, name)
		}
	}
	for typed, want := range map[string]string{"resh": "reshard", "reshard start --par": "--parallel-streams", "server --ha-mode ob": "observer"} {
		if got := sh.run(helios, append([]string{"__completeNoDesc"}, strings.Fields(typed)...)...); !strings.Contains(got, want+"\n") {
			t.Errorf("completing %q: got %q, want %s", typed, got, want)
		}
	}
}
