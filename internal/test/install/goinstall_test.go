//go:build e2e

package install

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

const (
	module = "github.com/heliosdb/helios"
	// testVersion is constant because the build cache is keyed by module version: packages that have
	// not changed since the last run are not compiled again.
	testVersion = "0.99.0"
)

// TestGoInstall tags a copy of the checkout in a local git repository and installs that version.
// The go command then applies its rules for published modules: no replace directives, and limits on
// file names and sizes. Nothing is fetched from the network.
func TestGoInstall(t *testing.T) {
	t.Parallel()
	artifact(t, "SHA256SUMS") // skips the test outside its make target
	repo := taggedCopy(t, "v"+testVersion)

	sh := newShell(t)
	source := sh
	source.dir = checkout
	source.run("go", "mod", "download")
	borrowModuleCache(t, sh.run("go", "env", "GOMODCACHE"))
	bin := t.TempDir()
	compiled := sh.with(
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://"+repo+".insteadOf", "GIT_CONFIG_VALUE_0=https://"+module,
		"GIT_ALLOW_PROTOCOL=file", "GOPRIVATE="+module, "GONOPROXY="+module, "GOPROXY=off", "GOSUMDB=off", "GOBIN="+bin,
		"GODEBUG=goindex=0", // the go command caches a version's list of files, and this version's files change
	).run("go", "install", "-v", "-trimpath", "-modcacherw", "-ldflags=-s -w", module+"/cmd/helios@v"+testVersion)
	t.Logf("go install -v printed %d lines, one for each package that was not in the build cache", strings.Count(compiled, "\n")+1)

	helios := filepath.Join(bin, "helios")
	checkVersion(sh, helios, testVersion)
	checkDemo(t, helios)
}

// borrowModuleCache removes the test's version from the module cache, now and when the test ends, and
// excludes other runs of this test in between. A temporary module cache would be simpler, but the
// parser's C flags contain its directory, so every run would compile the parser again.
func borrowModuleCache(t *testing.T, cache string) {
	t.Helper()
	lock, err := os.Open(cache)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { lock.Close() })
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	forget := func() {
		paths, _ := filepath.Glob(cache + "/cache/download/" + module + "/@v/v" + testVersion + ".*") // the patterns are valid
		paths = append(paths, cache+"/cache/download/"+module+"/@v/list", cache+"/"+module+"@v"+testVersion)
		clones, _ := filepath.Glob(cache + "/cache/vcs/*.info")
		for _, info := range clones {
			if strings.HasSuffix(strings.TrimSpace(read(t, info)), "https://"+module) {
				paths = append(paths, strings.TrimSuffix(info, ".info"), info)
			}
		}
		for _, path := range paths {
			if err := os.RemoveAll(path); err != nil {
				t.Error(err)
			}
		}
	}
	forget()
	t.Cleanup(forget)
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
