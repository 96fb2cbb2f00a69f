package consensus

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// relay passes connections on to an address. While frozen it takes bytes and passes none on, as a
// stopped process does.
type relay struct {
	addr   string
	frozen atomic.Bool
}

func newRelay(t *testing.T, to string) *relay {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{addr: l.Addr().String()}
	var threads sync.WaitGroup
	t.Cleanup(func() { l.Close(); threads.Wait() })
	pass := func(dst, src net.Conn) {
		_, _ = io.Copy(unlessFrozen{dst, r}, src)
		dst.Close()
	}
	threads.Go(func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", to)
			if err != nil {
				in.Close()
				continue
			}
			threads.Go(func() { pass(in, out) })
			threads.Go(func() { pass(out, in) })
		}
	})
	return r
}

type unlessFrozen struct {
	to io.Writer
	r  *relay
}

func (w unlessFrozen) Write(b []byte) (int, error) {
	if w.r.frozen.Load() {
		return len(b), nil
	}
	return w.to.Write(b)
}

func openLone(t *testing.T, o Options) *Embedded {
	t.Helper()
	member, err := OpenEmbedded(t.Context(), loneOptions(t, o))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { member.Close() })
	return member
}

func loneOptions(t *testing.T, o Options) Options {
	o.Name, o.Cluster = "o", "test"
	if o.Dir == "" {
		o.Dir = t.TempDir()
	}
	if o.Listen == "" {
		o.Listen, o.ListenPeers = "127.0.0.1:0", "127.0.0.1:0"
	}
	return o
}

// TestFrozenMember: no read, write or watch is lost to an endpoint that has gone silent. A call that
// was sent there alone would never be answered.
func TestFrozenMember(t *testing.T) {
	member := openLone(t, Options{})
	relays := []*relay{newRelay(t, member.Address()), newRelay(t, member.Address()), newRelay(t, member.Address())}
	store, err := Dial([]string{relays[0].addr, relays[1].addr, relays[2].addr}, "test", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	for _, promise := range []func(*testing.T, Store){testGet, testSwap, testList, testWatch, testMembers} {
		promise(t, store)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	seen := make(chan []Item, 100)
	watching.Go(func() { _ = store.Watch(ctx, "k", func(items []Item) { seen <- items }) })
	<-seen

	var rev int64
	for range 2 {
		current, _ := store.(*members).current()
		relays[current].frozen.Store(true)
		for range 3 {
			if rev, err = store.Swap(ctx, Put("k", []byte("v"), rev)); err != nil {
				t.Fatal(err)
			}
			if item, err := store.Get(ctx, "k"); err != nil || item.Rev != rev {
				t.Fatalf("read %+v, %v, want revision %d", item, err, rev)
			}
		}
		for last := int64(0); last != rev; {
			select {
			case items := <-seen:
				last = items[len(items)-1].Rev
			case <-ctx.Done():
				t.Fatalf("the watch has not seen revision %d", rev)
			}
		}
	}
}

// TestReadBesideRemovedMember: the client of a removed member waits for it forever, so a read must
// return to the remaining member after an error, such as a broken connection.
func TestReadBesideRemovedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		live, removed := new(etcdStore), new(etcdStore)
		var m members
		m.alone, m.joined = context.WithCancel(t.Context())
		m.add(live)
		m.add(removed)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		calls := 0
		_, err := hedged(ctx, &m, func(s *etcdStore, ctx context.Context) (Item, error) {
			if s == removed {
				<-ctx.Done()
				return Item{}, ctx.Err()
			}
			if calls++; calls <= 3 {
				return Item{}, io.ErrUnexpectedEOF
			}
			return Item{}, nil
		})
		if err != nil {
			t.Errorf("after %d calls of the live member: %v", calls, err)
		}
		_, err = hedged(t.Context(), &m, func(*etcdStore, context.Context) (Item, error) { return Item{}, ErrStale })
		if !errors.Is(err, ErrStale) {
			t.Errorf("when all members fail: %v, want ErrStale", err)
		}
	})
}
