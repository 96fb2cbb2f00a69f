package admin

import (
	"context"
	"errors"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/consensus"
)

func TestDispensable(t *testing.T) {
	p, s := newPair()
	lone, outside := newPair()
	lone.HA.(*madeUp).lease.Members, outside.HA.(*madeUp).lease.Members = nil, nil
	outside.HA.(*madeUp).primary.State = "disconnected"
	_, heir := newPair()
	heir.HA.(*madeUp).primary.State = "disconnected"
	early, _ := newPair()
	early.HA.(*madeUp).standbys[1].ConnectedAt = time.Now()
	for i, c := range []struct {
		source Source
		code   int
		says   string
	}{
		{p, 200, "dispensable"},
		{s, 200, "dispensable"},
		{outside, 200, "dispensable"},
		{newCluster(), 200, "dispensable"},
		{lone, 503, "no standby can take over"},
		{early, 503, "DNS caches"},
		{heir, 503, "may have to take over"},
	} {
		if w := get(t, c.source, "/dispensable", far, nil); w.Code != c.code || !strings.Contains(w.Body.String(), c.says) {
			t.Errorf("case %d: got %d %s, want %d with %q", i, w.Code, w.Body, c.code, c.says)
		}
	}
}

func TestDispensableWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		until, w := time.Now().Add(time.Hour), httptest.NewRecorder()
		dispensableHandler(func(context.Context) error {
			if time.Now().Before(until) {
				return errors.New("needed")
			}
			return nil
		})(w, httptest.NewRequest("GET", "/dispensable?wait", nil))
		if w.Code != 200 || time.Now().Before(until) {
			t.Errorf("got %d, %v early", w.Code, time.Until(until))
		}
	})
}

// seats is a control store of which only the members matter.
type seats struct {
	consensus.Store
	members []consensus.Member
}

func (s seats) Members(context.Context) ([]consensus.Member, error) { return s.members, nil }

func TestObserverDispensable(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, c := range []struct {
		up, all int
		needed  bool
	}{{1, 1, false}, {3, 3, false}, {2, 3, true}, {1, 3, false}, {4, 5, false}, {3, 5, true}} {
		store := seats{members: make([]consensus.Member, c.all)}
		for i := range c.up {
			store.members[i].Clients = []string{l.Addr().String()}
		}
		if err := observerDispensable(t.Context(), store); (err != nil) != c.needed {
			t.Errorf("%d of %d are up: %v", c.up, c.all, err)
		}
	}
}
