package txntable

import (
	"fmt"
	"testing"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/serial"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// prepareForClients applies so many clients' transactions, each with one row of a table.
func (n *node) prepareForClients(count int) {
	n.Locked(func() {
		for i := range count {
			var b storage.Batch
			b.Put(fmt.Appendf(nil, "table%05d", i), nil)
			n.ApplyPrepareLocked(fmt.Sprintf("hu:7:%d:1:5:10:x%d", i+1, i), hlc.Timestamp(i+1), &b)
		}
	})
}

// TestClientsDelayNobody counts the prepared transactions of clients that other commits look at.
func TestClientsDelayNobody(t *testing.T) {
	run(t, func(t *testing.T, n, _ *node) {
		n.prepareForClients(4000)
		for _, c := range []struct {
			read serial.Span
			want int
		}{{serial.Prefix("other"), 0}, {serial.Span{Lo: "table00017"}, 1}, {serial.Prefix("table0001"), 10}} {
			if got := len(n.MayWrite(serial.Spans{c.read})); got != c.want {
				t.Errorf("a reader of %q looks at %d transactions, want %d", c.read, got, c.want)
			}
		}
		before := n.InDoubt()
		n.prepare(ofRouter)
		n.check(n.Resolve(t.Context(), ofRouter, twophase.Outcome{State: twophase.Aborted}))
		if after := n.InDoubt(); after.Len() != 4000 || &after.clients[0] != &before.clients[0] {
			t.Error("a router's commit has the list of clients' transactions made anew")
		}
		if routers, clients := n.abandoned(); len(routers)+len(clients) > 0 {
			t.Errorf("recovery asks about %d transactions that wait for their clients", len(routers)+len(clients))
		}
	})
}

func TestNamedMax(t *testing.T) {
	run(t, func(t *testing.T, n, _ *node) {
		n.prepareForClients(NamedMax - 1)
		n.prepare(ofClient)
		_, err := n.tryPrepare("hu:0:2:1:5:10:y")
		wantCode(t, err, "53200")
		n.prepare(ofRouter)
		n.check(n.Resolve(t.Context(), ofClient, twophase.Outcome{State: twophase.Aborted}))
		n.prepare("hu:0:2:1:5:10:y")
	})
}
