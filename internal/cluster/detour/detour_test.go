package detour

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/internal/test/simworld"
)

// process is a member whose SQL port echoes.
type process struct {
	Member
	*Dialer
	host    *simworld.Host
	carrier *carrier
	dials   atomic.Int64
	frozen  atomic.Bool // its SQL port accepts connections, and answers nothing
	rejects sync.Map    // the addresses that a firewall refuses it

	mu        sync.Mutex
	sources   []string // of the connections to its SQL port
	abandoned []string
}

type mesh struct {
	t   *testing.T
	net *simworld.Network
	all map[string]*process
}

// inMesh runs a test in fake time, with a process for each letter. r is a router, and x, y and z are nodes of a shard.
func inMesh(t *testing.T, names string, test func(m *mesh)) {
	synctest.Test(t, func(t *testing.T) {
		m := &mesh{t, simworld.NewNetwork(simworld.Steady), map[string]*process{}}
		var members []Member
		for i, name := range strings.Split(names, "") {
			member := Member{Name: name, SQL: fmt.Sprint("127.0.0.1:", 100+i), GRPC: fmt.Sprint("127.0.0.1:", 200+i)}
			if name == "r" {
				member.GRPC = ""
			} else if name >= "x" {
				member.Shard = 1
			}
			members = append(members, member)
		}
		for _, member := range members {
			m.start(member).SetMembers(member, members)
		}
		test(m)
		for _, p := range m.all {
			p.Close()
			p.host.Off(0)
			for other := range m.all {
				m.cut(false, p.Name+other)
			}
		}
		time.Sleep(time.Minute)
	})
}

func (m *mesh) start(member Member) *process {
	p := &process{Member: member, host: m.net.Host(member.Name)}
	m.all[p.Name] = p
	p.Dialer = NewDialer(Options{
		Direct: func(ctx context.Context, addr string) (net.Conn, error) {
			p.dials.Add(1)
			if _, rejected := p.rejects.Load(addr); rejected {
				return nil, syscall.ECONNREFUSED
			}
			return p.host.Dial(ctx, addr)
		},
		Credentials: []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())},
		Log:         slog.New(slog.DiscardHandler),
	})
	p.carrier = &carrier{dialer: p.Dialer, limit: streamsMax, abandoned: func(sources []string) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.abandoned = append(p.abandoned, sources...)
	}}
	server, port := grpc.NewServer(), NewPort()
	p.carrier.register(server)
	context.AfterFunc(p.ctx, server.Stop)
	if p.GRPC == "" {
		go server.Serve(port)
	} else {
		go server.Serve(m.listen(p, p.GRPC))
	}
	go p.serveSQL(m.listen(p, p.SQL), port)
	return p
}

func (m *mesh) listen(p *process, addr string) net.Listener {
	l, err := p.host.Listen(addr)
	if err != nil {
		m.t.Fatal(err)
	}
	return l
}

func (p *process) serveSQL(l net.Listener, port *Port) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		p.mu.Lock()
		p.sources = append(p.sources, c.RemoteAddr().String())
		p.mu.Unlock()
		go func() {
			defer c.Close()
			switch {
			case p.frozen.Load():
				io.Copy(io.Discard, c)
			case p.GRPC != "":
				io.Copy(c, c)
			default:
				io.ReadFull(c, make([]byte, 8))
				port.Serve(p.ctx, c, func() {})
			}
		}()
	}
}

// cut cuts or heals links, such as "ab".
func (m *mesh) cut(cut bool, links ...string) {
	for _, l := range links {
		m.net.Partition(l[:1], l[1:], cut)
	}
}

func (m *mesh) dial(from, to string) net.Conn {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
	defer cancel()
	c, err := m.all[from].Dial(ctx, m.all[to].SQL)
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { c.Close() })
	return c
}

// echo sends data, and waits for a minute at most until it has come back.
func echo(c net.Conn, data []byte) error {
	c.SetDeadline(time.Now().Add(time.Minute))
	go c.Write(data)
	got := make([]byte, len(data))
	if _, err := io.ReadFull(c, got); err != nil {
		return err
	}
	if !bytes.Equal(got, data) {
		return errors.New("other bytes came back")
	}
	return nil
}

var ping = []byte("ping")

func (m *mesh) mustEcho(c net.Conn) {
	m.t.Helper()
	if err := echo(c, ping); err != nil {
		m.t.Fatal(err)
	}
}

func (m *mesh) expectOutages(from, want string) {
	m.t.Helper()
	var got []string
	for _, o := range m.all[from].Outages() {
		got = append(got, o.Peer+" via "+o.Via)
	}
	if strings.Join(got, "; ") != want {
		m.t.Errorf("outages of %s: %q, want %q", from, got, want)
	}
}

func (m *mesh) within(limit time.Duration, what string, f func()) {
	m.t.Helper()
	began := time.Now()
	if f(); time.Since(began) > limit {
		m.t.Errorf("%s took %v, want %v at most", what, time.Since(began), limit)
	}
}

// TestDetour cuts a link under a connection. That is given up and reported to the peer, and the next one is carried
// until the link is back.
func TestDetour(t *testing.T) {
	for name, c := range map[string]struct {
		members, via string
		cut          []string
	}{
		"by a node":   {"abc", "c", []string{"ab"}},
		"by a router": {"abr", "r", []string{"ab"}},
		"by two":      {"abcr", "c, r", []string{"ab", "ar", "cb"}},
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, c.members, func(m *mesh) {
				direct := m.dial("a", "b")
				m.mustEcho(direct)
				m.cut(true, c.cut...)
				var carried net.Conn
				m.within(4*time.Second, "the detour", func() {
					if err := echo(direct, ping); !errors.Is(err, net.ErrClosed) {
						m.t.Fatalf("the direct connection: %v", err)
					}
					carried = m.dial("a", "b")
					m.mustEcho(carried)
				})
				if err := echo(carried, bytes.Repeat([]byte("0123456"), 1<<19)); err != nil {
					m.t.Error(err)
				}
				time.Sleep(time.Minute)
				m.expectOutages("a", "b via "+c.via)
				metrics := make(chan prometheus.Metric, 2)
				if m.all["a"].Collect(metrics); len(metrics) != 1 || !strings.Contains((<-metrics).Desc().String(), `"helios_link_down"`) {
					m.t.Error("want one sample of helios_link_down")
				}
				if b := m.all["b"]; !slices.Contains(b.abandoned, b.sources[0]) {
					m.t.Errorf("b was told of %v, want %s", b.abandoned, b.sources[0])
				}

				m.cut(false, c.cut...)
				time.Sleep(3 * time.Second)
				m.expectOutages("a", "")
				m.mustEcho(carried) // it may finish its transaction
				if fresh := m.dial("a", "b").(*conn); !carried.(*conn).Outdated() || fresh.Outdated() || fresh.Detoured() {
					m.t.Error("new connections have not returned to the direct link")
				}
			})
		})
	}
}

// TestHealthyLinkIsNotProbed counts the dials of a link that is busy, and then idle.
func TestHealthyLinkIsNotProbed(t *testing.T) {
	inMesh(t, "abc", func(m *mesh) {
		c := m.dial("a", "b")
		for range 500 {
			m.mustEcho(c)
			time.Sleep(70 * time.Millisecond)
		}
		time.Sleep(time.Hour)
		if n := m.all["a"].dials.Load(); n != 1 {
			m.t.Errorf("%d dials, want 1", n)
		}
	})
}

// TestSilenceAloneGivesNothingUp has a peer that is frozen, one that no route reaches, and one that only a process of
// an earlier release reaches or asks for.
func TestSilenceAloneGivesNothingUp(t *testing.T) {
	for name, c := range map[string]struct {
		fault   func(m *mesh)
		outages string
	}{
		"frozen":  {func(*mesh) {}, ""},
		"cut off": {func(m *mesh) { m.cut(true, "ab", "cb") }, "b via "},
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, "abc", func(m *mesh) {
				m.all["b"].frozen.Store(true)
				conn := m.dial("a", "b")
				c.fault(m)
				if err, ok := errors.AsType[net.Error](echo(conn, ping)); !ok || !err.Timeout() {
					m.t.Errorf("got %v, want the caller's own timeout", err)
				}
				m.expectOutages("a", c.outages)
			})
		})
	}
}

// TestOtherCarrier loses the carrier in use: while the direct link is cut, and after it is back.
func TestOtherCarrier(t *testing.T) {
	inMesh(t, "abcd", func(m *mesh) {
		m.cut(true, "ab", "ad")
		first := m.dial("a", "b")
		m.cut(false, "ad")
		m.cut(true, "cb")
		var second net.Conn
		m.within(5*time.Second, "the second detour", func() {
			if echo(first, ping) == nil {
				m.t.Fatal("an echo over a cut link")
			}
			second = m.dial("a", "b")
			m.mustEcho(second)
		})
		m.expectOutages("a", "b via d")

		m.cut(false, "ab")
		time.Sleep(3 * time.Second)
		m.cut(true, "ad")
		m.within(5*time.Second, "giving up the old connection", func() {
			if echo(second, ping) == nil {
				m.t.Fatal("an echo over a cut link")
			}
		})
	})
}

// TestSurvey has one search lead a carrier to the detours of its own idle links. A lost machine that nobody wants is
// not searched for again.
func TestSurvey(t *testing.T) {
	inMesh(t, "abxyz", func(m *mesh) {
		m.cut(true, "ax", "yx", "za", "zb", "zx", "zy")
		m.mustEcho(m.dial("a", "x"))
		time.Sleep(2 * time.Second)
		m.expectOutages("y", "x via b")
		m.cut(false, "ax", "yx")
		time.Sleep(10 * time.Second)
		dials := func() (n int64) {
			for _, p := range m.all {
				n += p.dials.Load()
			}
			return n
		}
		before := dials()
		if time.Sleep(time.Hour); dials() != before {
			m.t.Errorf("%d dials in an idle cluster", dials()-before)
		}
	})
}

// TestRefusal tells a firewall that rejects connections from a process that has stopped.
func TestRefusal(t *testing.T) {
	inMesh(t, "abc", func(m *mesh) {
		a, b := m.all["a"], m.all["b"]
		retry := func(limit time.Duration) (err error) {
			for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
				var c net.Conn
				if c, err = a.Dial(m.t.Context(), b.SQL); err == nil {
					return c.Close()
				}
			}
			return err
		}
		a.rejects.Store(b.SQL, true)
		if err := retry(4 * time.Second); err != nil {
			m.t.Fatal(err)
		}
		m.expectOutages("a", "b via c")

		b.host.Off(0)
		if err := retry(10 * time.Second); !refused(err) {
			m.t.Errorf("got %v, want a refusal", err)
		}
		m.expectOutages("a", "")
		before := m.all["c"].dials.Load()
		retry(10 * time.Minute)
		if n := m.all["c"].dials.Load() - before; n > 20 {
			m.t.Errorf("%d searches for a stopped process in ten minutes", n)
		}
	})
}

// TestHealing ends a total partition. A connection that then hears nothing is given up, because TCP may be backing
// off; one that is answered, or idle, stays.
func TestHealing(t *testing.T) {
	inMesh(t, "ab", func(m *mesh) {
		idle, answered := m.dial("a", "b"), m.dial("a", "b")
		synctest.Wait()
		m.all["b"].frozen.Store(true)
		stuck := m.dial("a", "b")
		m.cut(true, "ab")
		results := make(chan error, 1)
		go func() { results <- echo(answered, ping) }()
		time.AfterFunc(20*time.Second, func() { m.cut(false, "ab") })
		m.within(23*time.Second, "giving up", func() {
			if err := echo(stuck, ping); !errors.Is(err, net.ErrClosed) {
				m.t.Errorf("got %v, want a closed connection", err)
			}
		})
		if err := <-results; err != nil {
			m.t.Error(err)
		}
		m.mustEcho(answered)
		m.mustEcho(idle)
		select {
		case <-m.all["a"].Rerouted():
		default:
			m.t.Error("no signal to end backoffs")
		}
	})
}

// TestCarrierRefuses asks for addresses of no member, for a path that is too long, and for too many connections.
func TestCarrierRefuses(t *testing.T) {
	inMesh(t, "abc", func(m *mesh) {
		a, b, c := m.all["a"], m.all["b"], m.all["c"]
		const outsider = "127.0.0.1:999"
		m.listen(b, outsider)
		expect := func(want codes.Code, r request) {
			m.t.Helper()
			s, err := a.call(m.t.Context(), c.GRPC, r, nil)
			if status.Code(err) != want {
				m.t.Errorf("%+v: got %v, want %v", r, err, want)
			}
			if err == nil {
				m.t.Cleanup(s.close)
			}
		}
		expect(codes.PermissionDenied, request{Path: []string{outsider}})
		expect(codes.PermissionDenied, request{Path: []string{b.GRPC, outsider}})
		expect(codes.PermissionDenied, request{Path: []string{outsider, b.SQL}, Probe: true})
		expect(codes.InvalidArgument, request{Path: []string{b.GRPC, a.GRPC, b.SQL}})
		expect(codes.InvalidArgument, request{})
		if n := c.dials.Load(); n != 0 {
			m.t.Errorf("the carrier has dialled %d times", n)
		}
		synctest.Wait()
		c.carrier.limit = 1
		expect(codes.OK, request{Path: []string{b.SQL}})
		expect(codes.ResourceExhausted, request{Path: []string{b.SQL}})
	})
}

// TestCarriersOfLargeCluster asks few members at a time: always the likely ones, and in the end all.
func TestCarriersOfLargeCluster(t *testing.T) {
	members := []Member{{Name: "observer", GRPC: "observer"}}
	for i := range 100 {
		members = append(members, Member{Name: fmt.Sprint(i), Shard: uint16(1 + i/2), SQL: fmt.Sprint("sql", i), GRPC: fmt.Sprint(i)})
	}
	d, asked := newDirectory(members[1], members), map[string]int{}
	const searches = 1000
	for range searches {
		doors := d.carriers("sql50", []string{"77"})
		if len(doors) != carriersMax {
			t.Fatalf("%d carriers", len(doors))
		}
		for _, door := range doors {
			asked[door]++
		}
	}
	for _, door := range []string{"77", "1", "51", "observer"} {
		if asked[door] != searches {
			t.Errorf("%s was asked %d times", door, asked[door])
		}
	}
	if len(asked) != len(members)-2 || asked["0"]+asked["50"] > 0 {
		t.Errorf("%d members were asked, the two ends %d times", len(asked), asked["0"]+asked["50"])
	}
}
