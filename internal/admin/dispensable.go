package admin

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/types"
)

// Dispensable tells why stopping the node now would leave its shard without a node that serves or can take over.
// A node that can do neither is dispensable.
func (v *NodeViews) Dispensable() error {
	r := v.read()
	if r.role == "standalone" || r.ready() != nil {
		return nil
	}
	if r.primary != nil {
		if *r.published(r.id) && r.primary.State != "streaming" {
			return types.Errorf("55000", "this standby has lost its primary, and may have to take over")
		}
		return nil
	}
	reason := "no standby can take over from this primary"
	for _, s := range r.standbys {
		if s.State != "streaming" || !*r.published(s.NodeID) {
			continue
		}
		if time.Since(s.ConnectedAt) >= dnsCacheWait {
			return nil
		}
		reason = "the standby has just connected, and DNS caches may still have its old address"
	}
	return types.Errorf("55000", "%s", reason)
}

// dnsCacheWait is how long a standby must be connected before its primary is dispensable. A replaced pod has a new
// address, and cluster DNS commonly caches the old one for 30 seconds. A lookup by the primary would prove nothing,
// because routers may ask another cache.
const dnsCacheWait = 35 * time.Second

// observerDispensable tells why stopping an observer now would cost the control store its majority. A store that
// has none, or that needs every member for it, gains nothing by a wait. A member opens its port for clients only
// once it has joined a majority.
func observerDispensable(ctx context.Context, store consensus.Store) error {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	members, err := store.Members(ctx)
	majority := len(members)/2 + 1
	if err != nil || majority == len(members) {
		return nil //nolint:nilerr // it has no majority to lose
	}
	var up atomic.Int32
	var dials sync.WaitGroup
	for _, m := range members {
		dials.Go(func() {
			for _, addr := range m.Clients {
				if conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr); err == nil {
					conn.Close()
					up.Add(1)
					return
				}
			}
		})
	}
	if dials.Wait(); int(up.Load()) == majority {
		return types.Errorf("55000", "only %d of %d observers are up", majority, len(members))
	}
	return nil
}

const (
	dispensablePoll = 500 * time.Millisecond
	// waitersMax bounds the requests that wait, since anybody may send one.
	waitersMax = 8
)

// dispensableHandler answers /dispensable by what check says. With ?wait it answers only when the process is
// dispensable, as a preStop hook of Kubernetes needs.
func dispensableHandler(check func(context.Context) error) http.HandlerFunc {
	var waiters atomic.Int32
	return func(w http.ResponseWriter, r *http.Request) {
		err := check(r.Context())
		if waiting := waiters.Add(1); r.URL.Query().Has("wait") && waiting <= waitersMax {
			c := http.NewResponseController(w)
			_, _ = c.SetReadDeadline(time.Time{}), c.SetWriteDeadline(time.Time{}) // a test's recorder has none
			for err != nil && r.Context().Err() == nil {
				time.Sleep(dispensablePoll)
				err = check(r.Context())
			}
		}
		waiters.Add(-1)
		if err != nil {
			writeJSON(w, http.StatusServiceUnavailable, map[string]string{"status": "needed", "reason": types.AsError(err).Message})
			return
		}
		writeJSON(w, http.StatusOK, map[string]string{"status": "dispensable"})
	}
}
