package consensus

import (
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

func followLone(t *testing.T, addr string) Store {
	t.Helper()
	store, err := Credentials{Token: "t"}.Follow([]string{addr}, "test", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	return store
}

// A sole member gets one call for a write, and little more than one a second from an idle client.
func TestSoleMemberGetsFewCalls(t *testing.T) {
	var calls atomic.Int64
	member := openLone(t, Options{Admit: func(string, net.Addr, net.Addr) bool { calls.Add(1); return true }})
	store := followLone(t, member.Address())
	rev := mustSwap(t, store, Put("k", nil, 0))
	time.Sleep(2 * touchEvery) // the first probes, and the watch

	const writes = 20
	began, before := time.Now(), calls.Load()
	for range writes {
		rev = mustSwap(t, store, Put("k", nil, rev))
	}
	time.Sleep(2 * MemberRefresh)
	took := time.Since(began)
	allowed := writes + (took/MemberRefresh + 1) + 2*(took/soleEvery+1)
	if got := calls.Load() - before; got > int64(allowed) {
		t.Errorf("%d calls in %v, want at most %d", got, took, int64(allowed))
	}
}

// The probes of a sole member resume as soon as its connection breaks, so that watches begin anew on its successor.
func TestRestEndsWithTheConnection(t *testing.T) {
	member, err := OpenEmbedded(t.Context(), loneOptions(t, Options{}))
	if err != nil {
		t.Fatal(err)
	}
	m := followLone(t, member.Address()).(*members)
	mustSwap(t, m, Put("k", nil, 0))
	if m.sole() == nil {
		t.Fatal("a connected member is not the sole one")
	}
	_, tenure := m.current()
	if err := member.Close(); err != nil {
		t.Fatal(err)
	}
	select {
	case <-tenure.Done():
	case <-time.After(time.Minute):
		t.Fatal("the watches were not restarted")
	}
	if m.sole() != nil {
		t.Error("probes would rest without a connection")
	}
}
