package node

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/consensus"
)

// TestClusterName: who may not found a cluster waits for it to be founded, and hears of the clusters
// that there are if nobody does.
func TestClusterName(t *testing.T) {
	b, err := startObserver(t.Context(), observerOptions{id: "o", cluster: "ours", listen: "127.0.0.1:0", data: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer b.stop()
	arrive := func(name string, patience time.Duration) error {
		s, err := arrival{World{}.withDefaults(), []string{b.addr}, name, patience, false}.store(t.Context())
		if err == nil {
			s.Close()
		}
		return err
	}
	const brief, ample = 300 * time.Millisecond, time.Minute
	if err := arrive("ours", ample); err != nil {
		t.Errorf("where no cluster is: %v", err)
	}
	found := func(name string) {
		t.Helper()
		s, err := consensus.Dial([]string{b.addr}, name, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		for _, key := range []string{"map", "nodes/x"} {
			if _, err := s.Swap(context.Background(), consensus.Put(key, []byte("{}"), 0)); err != nil {
				t.Error(err)
			}
		}
	}
	found("ours")
	found("ours0")
	if err := arrive("ours0", ample); err != nil {
		t.Errorf("the cluster's name: %v", err)
	}
	if err := arrive("new", 0); err != nil {
		t.Errorf("who may found it: %v", err)
	}
	if err := arrive("new", brief); err == nil || !strings.Contains(err.Error(), `have no cluster "new", only "ours", "ours0"`) {
		t.Errorf("another name: %v", err)
	}
	go func() {
		time.Sleep(brief)
		found("new")
	}()
	if err := arrive("new", ample); err != nil {
		t.Errorf("a cluster that is founded meanwhile: %v", err)
	}
}

// TestRouterWithoutShards: a router's file that names no shards is for a cluster that is there.
func TestRouterWithoutShards(t *testing.T) {
	b, err := startObserver(t.Context(), observerOptions{id: "o", cluster: "ours", listen: "127.0.0.1:0", data: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer b.stop()
	dir := t.TempDir()
	o := RouterOptions{Config: dir + "/cluster.yaml", Listen: "127.0.0.1:0", Common: Common{SecretFile: dir + "/secret", LogLevel: "error"}}
	for name, text := range map[string]string{o.Config: "cluster: ours\nobservers: [" + b.addr + "]\n", o.SecretFile: "a secret of the test's own\n"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := Router(t.Context(), o); err == nil || !strings.Contains(err.Error(), `have no cluster "ours" yet: list its shards`) {
		t.Errorf("without a cluster: %v", err)
	}
}
