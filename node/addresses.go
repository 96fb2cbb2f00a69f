package node

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/internal/net/rpc"
)

// Processes of one machine talk over loopback in clear. As soon as one of a process's own
// addresses can be reached from other machines, all that it says to others of its cluster
// is encrypted, and both sides prove that they have the cluster's secret: World.Trust. On
// loopback who calls a node or an observer shows a proof of it: secret.go.

// onLoopback refuses what goes over a network without trust.
func onLoopback(what, addr string) error {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("%s address %q: %w", what, addr, err)
	}
	if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
		return fmt.Errorf("%s address %q can be reached from other machines: use a loopback address", what, addr)
	}
	return nil
}

// networked tells whether one of the addresses is beyond this machine.
func networked(addrs ...string) bool {
	for _, addr := range addrs {
		if addr != "" && onLoopback("", addr) != nil {
			return true
		}
	}
	return false
}

// ownAddresses gives a node the addresses that it was not told. One that has others on other
// machines is reached from there, or not at all: loopback is refused then.
func (o *ServerOptions) ownAddresses() error {
	host := "127.0.0.1"
	if o.Mode == "standalone" || o.Mode == "multi-primary" {
		o.Listen = cmp.Or(o.Listen, net.JoinHostPort(host, "5432"))
		return nil
	}
	for _, addr := range append([]string{o.Native, o.Primary}, o.Observers...) {
		if _, _, err := net.SplitHostPort(addr); addr != "" && err != nil {
			return fmt.Errorf("address %q: %w", addr, err)
		}
		if networked(addr) {
			host = "0.0.0.0"
		}
	}
	far := host != "127.0.0.1"
	o.Native = cmp.Or(o.Native, net.JoinHostPort(host, "5433"))
	if far && !networked(o.Native) {
		return outOfReach("--ha-bind", o.Native)
	}
	if far {
		host, _, _ = net.SplitHostPort(o.Native)
	}
	o.Listen = cmp.Or(o.Listen, net.JoinHostPort(host, "5432"))
	if far && o.Mode != "observer" && !networked(o.Listen) {
		return outOfReach("--listen", o.Listen)
	}
	return nil
}

func outOfReach(flag, addr string) error {
	_, port, _ := net.SplitHostPort(addr)
	return fmt.Errorf("%s %s: the cluster's processes on other machines cannot reach it: use an address of this machine, or 0.0.0.0:%s for all of them", flag, addr, port)
}

// takenBy names a node to which the map gives an address that this one wants and has lost there. A
// primary wants it back from all but primaries: nobody could reach the shard.
func takenBy(m *cluster.Map, has, want cluster.Node) string {
	for _, addr := range [][2]string{{has.SQL, want.SQL}, {has.Native, want.Native}, {has.HTTP, want.HTTP}} {
		if addr[0] != "" || addr[1] == "" {
			continue
		}
		for _, s := range m.Shards {
			for _, n := range s.Nodes {
				mayKeep := has.Role != cluster.Primary || n.Role == cluster.Primary
				if mayKeep && slices.Contains([]string{n.SQL, n.Native, n.HTTP}, addr[1]) {
					return n.ID
				}
			}
		}
	}
	return ""
}

// trusting gives the world trust in the holders of the secret if one of the addresses is
// beyond this machine, and else the proof of the secret.
func (w World) trusting(secret string, role auth.Role, name string, addrs ...string) (World, error) {
	var err error
	if !networked(addrs...) {
		w.proof, err = auth.Proof(secret)
		return w, err
	}
	w.Trust, err = auth.NewTrust(secret, role, name, time.Now())
	return w, err
}

// listen opens a port for others of the cluster, and words the error for whoever starts the
// node.
func listen(w World, addr, what string) (net.Listener, error) {
	if w.Trust == nil {
		if err := onLoopback(what, addr); err != nil {
			return nil, err
		}
	}
	return listenAnywhere(w, addr, what)
}

func listenAnywhere(w World, addr, what string) (net.Listener, error) {
	l, err := w.Listen(addr)
	if err != nil {
		return nil, fmt.Errorf("%s address %s cannot be used: %w: choose another", what, addr, err)
	}
	return l, nil
}

// reachedAt is where others find a port that listens on all addresses of a machine.
func (w World) reachedAt(listening string) string {
	host, port, err := net.SplitHostPort(listening)
	if ip := net.ParseIP(host); err != nil || host != "" && (ip == nil || !ip.IsUnspecified()) {
		return listening
	}
	switch name, err := os.Hostname(); {
	case w.Trust == nil:
		host = "127.0.0.1"
	case w.Host != "":
		host = w.Host
	case err == nil:
		host = strings.ToLower(name)
	}
	return net.JoinHostPort(host, port)
}

// streamWindow is how much of a gRPC stream, and of a connection, may be under way unread. A window
// of fixed size needs no estimate of the network, for which gRPC answers small messages, as those
// of the log are, with two more packets each.
const streamWindow = 16 << 20

// socketBuffer is the most that gRPC reads or writes in one system call.
const socketBuffer = 256 << 10

// dialOptions are those of gRPC to other nodes.
func dialOptions(w World) []grpc.DialOption {
	options := []grpc.DialOption{
		grpc.WithContextDialer(w.Dial), grpc.WithStaticStreamWindowSize(streamWindow), grpc.WithStaticConnWindowSize(streamWindow),
		grpc.WithReadBufferSize(socketBuffer), grpc.WithWriteBufferSize(socketBuffer),
		grpc.WithPerRPCCredentials(w.withDefaults().versions),
	}
	if w.Trust != nil {
		return append(options, grpc.WithTransportCredentials(credentials.NewTLS(w.Trust.Client)))
	}
	return append(options, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithPerRPCCredentials(proof(w.proof)))
}

func newGRPCServer(w World, options ...grpc.ServerOption) *grpc.Server {
	options = append(options, w.withDefaults().versions.serverOptions()...)
	options = append(options, grpc.ReadBufferSize(socketBuffer), grpc.WriteBufferSize(socketBuffer))
	options = append(options, grpc.MaxRecvMsgSize(rpc.MaxMessageBytes), grpc.StaticStreamWindowSize(streamWindow), grpc.StaticConnWindowSize(streamWindow))
	if w.Trust != nil {
		options = append(options, grpc.Creds(credentials.NewTLS(w.Trust.Server)))
	}
	return grpc.NewServer(options...)
}
