package cgroup

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestNodesJoinTheirGroups(t *testing.T) {
	var dirs []string
	t.Cleanup(func() { // after the groups' own
		for _, dir := range dirs {
			if _, err := os.Stat(dir); err == nil {
				t.Errorf("%s is left", dir)
			}
		}
	})
	groups := map[string]*Group{"s1a": New(t, Limits{MemoryBytes: 64 << 20}), "router": New(t, Limits{})}
	groups["s1a"].SetCores(t, 0.5)
	launcher := WrapNodes(t, writeScript(t, "cat /proc/self/cgroup\n", "true"), groups)
	for process, args := range map[string]string{
		"s1a": "server --node-id s1a", "s1b": "server --node-id s1b", "router": "router --config cluster.yaml",
	} {
		memberships, err := exec.Command(launcher, strings.Fields(args)...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", process, err, memberships)
		}
		for name, g := range groups {
			for _, dir := range g.manager.GetPaths() {
				dirs = append(dirs, dir)
				if got, want := strings.Contains(string(memberships), filepath.Base(dir)), name == process; got != want {
					t.Errorf("%s is in the group of %s: %v, want %v", process, name, got, want)
				}
			}
		}
	}
}
