package node

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/reshard"
)

// heldConn hands on what it has read once its gate is free.
type heldConn struct {
	net.Conn
	gate *sync.RWMutex
}

func (c heldConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.gate.RLock()
	defer c.gate.RUnlock()
	return n, err
}

// TestMoveWaitsForStandby holds that rows and sequences do not change hands before a standby of the
// target has them, though commits wait for none: were it to take over, they would be nowhere.
func TestMoveWaitsForStandby(t *testing.T) {
	p := newPair(t)
	p.options.mode = ha.Async
	a, b, v, m := p.moving("CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t SELECT generate_series(1, 1000)",
		"CREATE SEQUENCE q", "CREATE SEQUENCE r", "CREATE SEQUENCE s", "CREATE SEQUENCE u")
	var gate sync.RWMutex
	p.start("s2b", func(o *memberOptions) {
		o.shard = 2
		o.world.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
			return heldConn{c, &gate}, err
		}
	})
	p.published("s2a", "s2b")

	t.Cleanup(func() { // nodes cannot stop before
		if !gate.TryRLock() {
			gate.Unlock()
		}
	})
	waits := func(effect reshard.Kind, what string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		e := v.Do(ctx, &reshard.Job{ID: 1, Streams: 2}, m, reshard.Effect{Kind: effect})
		gate.Unlock()
		if e.Kind != reshard.Failed {
			t.Errorf("%s without the standby: %s %s", what, e.Kind, e.Text)
		}
	}
	gate.Lock()
	step(t, v, m, reshard.Copy, reshard.Copied)
	waits(reshard.Compare, "rows")
	step(t, v, m, reshard.Compare, reshard.Equal)

	mustExec(t, p.connect(p.front.addr), "SELECT nextval('q'), nextval('r'), nextval('s'), nextval('u')")
	eventually(t, "the log of the source", func() error {
		s, err := p.copyStatus(b, "1.1")
		if end := uint64(a.shard.Log().End()); err == nil && s.Reached < end {
			err = fmt.Errorf("at %d of %d", s.Reached, end)
		}
		return err
	})
	gate.Lock()
	waits(reshard.Compare, "sequences")
	step(t, v, m, reshard.Compare, reshard.Equal)
}
