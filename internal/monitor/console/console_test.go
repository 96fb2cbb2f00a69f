package console

import (
	"crypto/tls"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestTransportPolicy(t *testing.T) {
	c := New(Options{})
	for _, x := range []struct {
		from, host string
		encrypted  bool
		want       int
	}{
		{"127.0.0.1:1", "127.0.0.1:8080", false, http.StatusOK},
		{"[::1]:1", "localhost", false, http.StatusOK},
		{"127.0.0.1:1", "rebound.example:8080", false, http.StatusForbidden},
		{"192.0.2.1:1", "localhost:8080", false, http.StatusForbidden},
		{"192.0.2.1:1", "db.example:8080", true, http.StatusOK},
	} {
		r, w := httptest.NewRequest(http.MethodGet, Path, nil), httptest.NewRecorder()
		r.RemoteAddr, r.Host = x.from, x.host
		if x.encrypted {
			r.TLS = &tls.ConnectionState{}
		}
		c.ServeHTTP(w, r)
		if w.Code != x.want || !strings.HasPrefix(w.Header().Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("%+v: status %d, headers %v", x, w.Code, w.Header())
		}
	}
}

func TestLoginsExpire(t *testing.T) {
	var ls logins
	start := time.Unix(0, 0)
	idle, busy := ls.add(login{}, start), ls.add(login{}, start)
	for age := loginIdle; age <= loginLifetime+loginIdle; age += loginIdle {
		if _, ok := ls.find(busy, start.Add(age)); ok != (age <= loginLifetime) {
			t.Fatalf("after %s the login is valid: %t", age, ok)
		}
	}
	if _, ok := ls.find(idle, start.Add(loginIdle+time.Second)); ok {
		t.Error("an idle login is valid")
	}
	for range maxLogins + 5 {
		ls.add(login{}, start)
	}
	if got := len(ls.mu.byToken); got != maxLogins {
		t.Errorf("%d logins", got)
	}
}

func TestProjectKeepsDistancesInAPlane(t *testing.T) {
	got := project([][]float32{{7, 0, 0}, {7, 30, 0}, {7, 0, 4}, {7, 30, 4}})
	for i, want := range []float64{0, 30, 4, math.Hypot(30, 4)} {
		if d := math.Hypot(got[i][0]-got[0][0], got[i][1]-got[0][1]); math.Abs(d-want) > 1e-6 {
			t.Errorf("point %d is at distance %v, want %v", i, d, want)
		}
	}
	if got := project([][]float32{{1, 2}}); got[0] != [2]float64{} {
		t.Errorf("a single vector is at %v", got)
	}
}
