//go:build e2e

package browser

import (
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/heliosdb/helios/node"
)

func freeAddress(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// startRegion returns the address of a multi-primary server's console, once it answers.
func startRegion(t *testing.T, name, bind, peers string) (console string) {
	var o node.ServerOptions
	o.Mode, o.NodeID, o.Cluster, o.Database, o.LogLevel = "multi-primary", name, "helios", "heliosdb", "error"
	o.DataDir, o.Listen, o.HTTP, o.Native, o.Out = t.TempDir(), "127.0.0.1:0", freeAddress(t), bind, io.Discard
	o.Region = node.RegionOptions{Name: name, Peers: peers}
	ended := make(chan error, 1)
	go func() { ended <- node.Server(t.Context(), o) }()
	for console = "http://" + o.HTTP; ; {
		if page, err := http.Get(console); err == nil {
			page.Body.Close()
			t.Cleanup(func() { <-ended })
			return console
		}
		select {
		case err := <-ended:
			t.Fatal(err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func TestRegionsPanel(t *testing.T) {
	const password = "the password of this test"
	t.Setenv("HELIOS_PASSWORD", password)
	t.Setenv("HELIOS_CLUSTER_SECRET", "the secret of the regions in tests")
	trunk := freeAddress(t)
	console := startRegion(t, "us-east", trunk, "")
	startRegion(t, "eu-west", freeAddress(t), trunk)
	b := openTab(t)
	b.resize(1280, 900, "dark")
	b.call("Page.navigate", `{"url": %q}`, console)
	b.logIn("helios", password)
	b.await(`!$('#regions-card').hidden && /us-east \(this one\).*trunk\s+active.*eu-west.*branch\s+active/s.test($('#regions').innerText)`)
	b.await("$('#problems').hidden && all('.sharded').every(card => !card.offsetParent)")
	b.screenshot("regions")
	for _, problem := range b.problems {
		t.Error(problem)
	}
}
