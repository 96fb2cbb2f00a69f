package node

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/net/auth"
)

func TestProofKeeper(t *testing.T) {
	type call struct {
		proof         string
		own, admitted bool
	}
	for given, calls := range map[string][]call{
		"ours": {{"theirs", false, false}, {"theirs", true, false}, {"ours", false, true}},
		"":     {{"first", false, true}, {"theirs", false, false}, {"second", true, true}, {"second", false, true}, {"first", false, true}},
	} {
		k := newProofKeeper(given)
		for i, c := range calls {
			k.ownAccount = func(_, _ net.Addr) bool { return c.own }
			if got := k.admit(c.proof, nil, nil); got != c.admitted {
				t.Errorf("secret %q, call %d, %+v: got %v", given, i, c, got)
			}
		}
	}
}

// guardedObserver starts an observer on loopback that has a secret, or none if that is empty.
func guardedObserver(t *testing.T, secret string) *observer {
	t.Helper()
	var w World
	if secret != "" {
		w = holding(t, secret)
	}
	b, err := startObserver(t.Context(), observerOptions{world: w, id: "o", cluster: "c", listen: "127.0.0.1:0", data: t.TempDir(), guarded: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.stop)
	return b
}

func holding(t *testing.T, secret string) World {
	t.Helper()
	w, err := World{}.withDefaults().trusting(secret, auth.RouterRole, "r")
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// TestObserverOnLoopback: with or without a secret of its own, an observer refuses callers that show
// none. A process with the wrong one is told so.
func TestObserverOnLoopback(t *testing.T) {
	t.Parallel()
	for _, given := range []string{"ours", ""} {
		b := guardedObserver(t, given)
		if err := consensus.Alive(t.Context(), b.addr, nil); !errors.Is(err, consensus.ErrRefused) {
			t.Errorf("secret %q, a caller without one: %v", given, err)
		}
		arrive := func(secret string) error {
			store, err := arrival{holding(t, secret), []string{b.addr}, "c", patience, false}.store(t.Context())
			if err != nil {
				return err
			}
			defer store.Close()
			_, err = store.Get(t.Context(), "map")
			return err
		}
		if err := arrive("ours"); err != nil {
			t.Errorf("secret %q: %v", given, err)
		}
		switch err := arrive("theirs"); {
		case given == "" && runtime.GOOS == "linux":
			if err != nil {
				t.Errorf("another secret from the observer's own account: %v", err)
			}
		case err == nil || !strings.Contains(err.Error(), "not the cluster secret of the observer at "+b.addr):
			t.Errorf("secret %q, a caller with another: %v", given, err)
		}
	}
}

// TestRouterCheck: --check compares the file with the cluster when it can, and founds none.
func TestRouterCheck(t *testing.T) {
	t.Setenv("HELIOS_CLUSTER_SECRET", "")
	b, dir := guardedObserver(t, "ours"), t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	options := func(weight int, more string) RouterOptions {
		text := fmt.Sprintf("cluster: c\nobservers: [%q]\nshards:\n- {id: 1, weight: %d, nodes: [{id: a, sql: '127.0.0.1:1', native: '127.0.0.1:2'}]}\n", b.addr, weight)
		return RouterOptions{Common: Common{LogLevel: "error", SecretFile: write("secret", "ours")}, Config: write("cluster.yaml", text+more), Check: true}
	}
	expect := func(o RouterOptions, wantErr error, want string) {
		t.Helper()
		var out bytes.Buffer
		o.Out = &out
		if err := Router(t.Context(), o); !errors.Is(err, wantErr) || !strings.Contains(out.String(), want) {
			t.Errorf("got %q, %v; want %q, %v", &out, err, want, wantErr)
		}
	}
	o := options(100, "")
	expect(o, nil, "not initialized yet")
	expect(o, nil, "not initialized yet")
	file, err := o.readFile()
	if err != nil {
		t.Fatal(err)
	}
	first, err := o.foundingMap(file)
	if err == nil {
		_, err = consensus.ClusterMap(b.store).Found(t.Context(), first)
	}
	if err != nil {
		t.Fatal(err)
	}
	expect(o, nil, "agrees with the running cluster")
	o = options(300, "")
	expect(o, ErrFileDiffers, "cluster.yaml:4: shards[0].weight: the file says 300, shard 1 has 100")
	o.SecretFile = ""
	expect(o, nil, "needs --cluster-secret-file")
	expect(options(100, "tls: {cert: /no/such.crt, key: /no/such.key}"), os.ErrNotExist, "")
}
