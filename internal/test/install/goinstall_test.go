//go:build e2e

package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const module = "github.com/heliosdb/helios"

// TestGoInstall tags a copy of the checkout in a local git repository and installs that version.
// The go command then applies its rules for published modules: no replace directives, and limits on
// file names and sizes. Nothing is fetched from the network.
func TestGoInstall(t *testing.T) {
	t.Parallel()
	artifact(t, "SHA256SUMS") // skips the test outside its make target
	// The build cache is keyed by module version, so a constant tag lets it serve unchanged packages.
	const version = "0.99.0"
	repo := taggedCopy(t, "v"+version)

	sh := newShell(t)
	source := sh
	source.dir = checkout
	source.run("go", "mod", "download")
	bin := t.TempDir()
	sh.with(
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://"+repo+".insteadOf", "GIT_CONFIG_VALUE_0=https://"+module,
		"GIT_ALLOW_PROTOCOL=file", "GOPRIVATE="+module, "GOSUMDB=off",
		// A module cache of its own keeps the invented version out of the real one, which serves as
		// the proxy for dependencies.
		"GOMODCACHE="+t.TempDir(), "GOPROXY=file://"+sh.run("go", "env", "GOMODCACHE")+"/cache/download",
		"GOBIN="+bin,
	).run("go", "install", "-trimpath", "-modcacherw", "-ldflags=-s -w", module+"/cmd/helios@v"+version)

	helios := filepath.Join(bin, "helios")
	checkVersion(sh, helios, version)
	checkDemo(t, helios)
}

// taggedCopy commits the checkout's tracked files, with uncommitted changes, to a new repository and
// returns its path.
func taggedCopy(t *testing.T, tag string) string {
	t.Helper()
	sh := newShell(t).with("GIT_CONFIG_GLOBAL=" + os.DevNull)
	source := newShell(t)
	source.dir = checkout
	for name := range strings.SplitSeq(strings.TrimSuffix(source.run("git", "ls-files", "-z"), "\x00"), "\x00") {
		write(t, filepath.Join(sh.dir, name), read(t, filepath.Join(checkout, name)))
	}
	sh.run("git", "init", "-q", "-b", "main")
	sh.run("git", "add", "--all", "--force")
	sh.run("git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-qm", "release")
	sh.run("git", "tag", tag)
	return sh.dir
}
