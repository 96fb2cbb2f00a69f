package node

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/net/auth"
)

// TestRoutersOnOnePortExcludeEachOther covers routers in containers, which all listen on the same
// wildcard address and differ only in their host.
func TestRoutersOnOnePortExcludeEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := consensus.NewFake()
		routerOn := func(host string) *front {
			return &front{addr: "[::]:5432", o: frontOptions{id: "router", store: store.Client(host), world: World{Host: host, Trust: &auth.Trust{}}}}
		}
		err := routerOn("a").exclusive(t.Context(), "work", func(context.Context) error {
			ctx, cancel := context.WithTimeout(t.Context(), 3*jobTTL)
			defer cancel()
			if err := routerOn("b").exclusive(ctx, "work", func(context.Context) error { return nil }); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("the second router got %v, want it to wait for the lock", err)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	})
}

// TestRouterAdvertisesWithoutRegion covers routers whose host name does not resolve elsewhere.
// TestPods in deploy/helm/test checks that they then reach one another.
func TestRouterAdvertisesWithoutRegion(t *testing.T) {
	t.Setenv("HELIOS_CLUSTER_SECRET", "")
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(file, []byte(`{cluster: c, observers: ["127.0.0.1:1"]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	check := func(advertise string) error {
		return Router(t.Context(), RouterOptions{
			Common: Common{LogLevel: "error", Out: io.Discard}, Config: file, Check: true, Region: RegionOptions{Advertise: advertise},
		})
	}
	for _, host := range []string{"router-1.example", "192.0.2.7", "2001:db8::7"} {
		if err := check(host); err != nil {
			t.Errorf("--advertise %s: %v", host, err)
		}
	}
	if err := check("router-1.example:5433"); err == nil || !strings.Contains(err.Error(), "a port needs --ha-region") {
		t.Errorf("with a port: got %v, want a refusal", err)
	}
}

// TestMountedSecretIsRead uses the owner and mode that Kubernetes gives the files of a Secret.
func TestMountedSecretIsRead(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can create a file that root owns")
	}
	file := filepath.Join(t.TempDir(), "tls.key")
	if err := errors.Join(os.WriteFile(file, []byte("key\n"), 0o600), os.Chmod(file, 0o440)); err != nil {
		t.Fatal(err)
	}
	if got, err := readSecret(file, "TLS key"); got != "key" {
		t.Errorf("got %q, %v, want the key", got, err)
	}
}
