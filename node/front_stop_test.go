package node

import (
	"bytes"
	"context"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"
)

// outcomeLoser is a connection that breaks when it should tell a participant of a commit.
type outcomeLoser struct {
	net.Conn
	lost func()
}

func (c outcomeLoser) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte("COMMIT PREPARED")) {
		c.lost()
		c.Close()
		return 0, syscall.ECONNRESET
	}
	return c.Conn.Write(b)
}

// A router that is stopped does not wait out its attempts to finish a commit. The shards finish it.
func TestRouterStopsDuringCommit(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.startShard(1)
		p.startShard(2)
		retrying := make(chan struct{})
		lost := sync.OnceFunc(func() { close(retrying) })
		p.dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := dial(ctx, addr)
			if err != nil {
				return nil, err
			}
			return outcomeLoser{conn, lost}, nil
		}
		conn := p.route()
		var client sync.WaitGroup
		client.Go(func() {
			_, _ = conn.Exec(t.Context(), "CREATE TABLE t (id int PRIMARY KEY) WITH (strategy = 'hash')") // the stop may cut off the answer
		})
		<-retrying
		began := time.Now()
		p.front.stop()
		if took := time.Since(began); took > 2*stopCommits {
			t.Errorf("the router took %v to stop", took)
		}
		client.Wait()

		p.dial = nil
		conn = p.route()
		mustExec(t, conn, "INSERT INTO t SELECT generate_series(1, 100)")
		wantText(t, conn, "SELECT count(*) FROM t", "100")
	})
}
