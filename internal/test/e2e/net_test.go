//go:build e2e

package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
)

// segment is a network of machines in this machine: a namespace with an address for each,
// joined by a bridge in a namespace of its own, where no firewall looks at it. Where it cannot be
// made (it takes root), all have addresses of the loopback device, and nothing can be cut: a
// failure where HELIOS_FAULTS=all says that every fault has to strike.
type segment struct {
	t      testing.TB
	prefix string // of its interfaces and namespaces
	subnet string // its first three numbers
	hosts  map[string]string
	real   bool
}

// subnets holds the numbers of the segments that running tests use.
var subnets sync.Map

func newSegment(t testing.TB) *segment {
	t.Helper()
	n := rand.IntN(250) + 1
	for _, taken := subnets.LoadOrStore(n, true); taken; _, taken = subnets.LoadOrStore(n, true) {
		n = rand.IntN(250) + 1
	}
	t.Cleanup(func() { subnets.Delete(n) })
	s := &segment{t: t, prefix: fmt.Sprintf("hx%d", n), subnet: fmt.Sprintf("10.213.%d", n), hosts: map[string]string{}}
	t.Cleanup(func() {
		for host := range s.hosts {
			if s.real {
				s.ip("netns", "del", s.prefix+host)
			}
		}
		_ = s.ip("netns", "del", s.prefix) // it may never have been there
	})
	s.real = s.ip("netns", "add", s.prefix) == nil && s.ip("-n", s.prefix, "link", "add", "bridge", "type", "bridge") == nil
	if s.real {
		s.must("-n", s.prefix, "link", "set", "bridge", "up")
		s.must("link", "add", s.prefix, "type", "veth", "peer", "name", "test", "netns", s.prefix)
		s.must("-n", s.prefix, "link", "set", "test", "master", "bridge", "up")
		s.must("addr", "add", s.subnet+".254/24", "dev", s.prefix)
		s.must("link", "set", s.prefix, "up")
	} else {
		if os.Getenv("HELIOS_FAULTS") == "all" {
			t.Fatal("no network namespaces here, so links cannot be cut, and HELIOS_FAULTS=all wants all faults: run as root, with CAP_NET_ADMIN and iproute2")
		}
		t.Log("no network namespaces here: links are not cut")
		s.subnet = fmt.Sprintf("127.213.%d", n)
	}
	return s
}

func (s *segment) ip(args ...string) error {
	out, err := exec.Command("ip", args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("ip %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

func (s *segment) must(args ...string) {
	s.t.Helper()
	if err := s.ip(args...); err != nil {
		s.t.Fatal(err)
	}
}

// host adds a machine and gives its address.
func (s *segment) host(name string) string {
	s.t.Helper()
	addr := fmt.Sprintf("%s.%d", s.subnet, len(s.hosts)+1)
	s.hosts[name] = addr
	if !s.real {
		return addr
	}
	ns := s.prefix + name
	s.must("netns", "add", ns)
	s.must("-n", ns, "link", "add", "eth0", "type", "veth", "peer", "name", "to-"+name, "netns", s.prefix)
	s.must("-n", s.prefix, "link", "set", "to-"+name, "master", "bridge", "up")
	s.must("-n", ns, "addr", "add", addr+"/24", "dev", "eth0")
	s.must("-n", ns, "link", "set", "lo", "up")
	s.must("-n", ns, "link", "set", "eth0", "up")
	return addr
}

// command is a program on a machine.
func (s *segment) command(host, name string, args ...string) *exec.Cmd {
	if _, inside := s.hosts[host]; !inside || !s.real {
		return exec.Command(name, args...)
	}
	return exec.Command("ip", append([]string{"netns", "exec", s.prefix + host, name}, args...)...)
}

// nobody is an address of the link that no machine has.
const nobody = "02:00:00:00:de:ad"

// silence has nothing that one machine sends reach others: it goes to an address of the
// link that nobody has, so the sender sees no error. hear undoes it.
func (s *segment) silence(from string, to ...string) {
	for _, host := range to {
		if host != from {
			s.neighbour(from, "replace", s.hosts[host], "lladdr", nobody, "nud", "permanent")
		}
	}
}

func (s *segment) hear(from string, to ...string) {
	for _, host := range to {
		if host != from {
			s.neighbour(from, "del", s.hosts[host])
		}
	}
}

func (s *segment) neighbour(host, verb string, args ...string) {
	args = append([]string{"-n", s.prefix + host, "neigh", verb}, append(args, "dev", "eth0")...)
	if err := s.ip(args...); err != nil {
		s.t.Error(err)
	}
}

// cut separates machines from others in both directions.
func (s *segment) cut(a []string, b []string) (heal func()) {
	both := func(f func(string, ...string)) {
		for _, host := range a {
			f(host, b...)
		}
		for _, host := range b {
			f(host, a...)
		}
	}
	both(s.silence)
	return func() { both(s.hear) }
}

// cutFromTest has nothing that machines send reach the test's own, where router and proxy run.
func (s *segment) cutFromTest(hosts []string) (heal func()) {
	test := s.subnet + ".254"
	for _, host := range hosts {
		s.neighbour(host, "replace", test, "lladdr", nobody, "nud", "permanent")
	}
	return func() {
		for _, host := range hosts {
			s.neighbour(host, "del", test)
		}
	}
}
