package node

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/heliosdb/helios/internal/admin"
)

// web is the HTTP port of a process: who is healthy, and for trusted callers more. It speaks TLS
// to those who begin with it, once it is given a certificate. The zero web has none.
type web struct {
	listener net.Listener
	server   *http.Server
	addr     string // where others find it
}

// openWeb takes the HTTP port; "" is none. Health carries no secrets, so any address will do.
func openWeb(w World, addr string) (web, error) {
	if addr == "" {
		return web{}, nil
	}
	l, err := listenAnywhere(w, addr, "HTTP")
	if err != nil {
		return web{}, err
	}
	return web{listener: l, addr: w.reachedAt(l.Addr().String())}, nil
}

// serve answers until close. secure is for callers with TLS, nil for none.
func (w *web) serve(handler http.Handler, secure *tls.Config, threads *sync.WaitGroup, fail func(error)) {
	if w.listener == nil {
		return
	}
	if secure != nil {
		sorted := &sortedListener{Listener: w.listener, secure: secure, sorted: make(chan net.Conn), failed: make(chan error), closed: make(chan struct{})}
		sorted.mu.silent = map[net.Conn]struct{}{}
		w.listener = sorted
		threads.Go(func() { sorted.sort(threads) })
	}
	w.server = admin.NewServer(handler)
	threads.Go(func() {
		if err := w.server.Serve(w.listener); !errors.Is(err, http.ErrServerClosed) {
			fail(fmt.Errorf("HTTP port: %w", err))
		}
	})
}

func (w *web) close() {
	switch {
	case w.server != nil:
		w.server.Close() //nolint:errcheck // its connections are cut: nobody is left to tell
	case w.listener != nil:
		w.listener.Close() //nolint:errcheck // nobody came in
	}
}

// sortedListener gives connections in clear and with TLS from one port: the first byte of a
// client tells which it is.
type sortedListener struct {
	net.Listener
	secure *tls.Config
	sorted chan net.Conn
	failed chan error
	closed chan struct{}

	mu struct {
		sync.Mutex
		silent map[net.Conn]struct{} // have not begun; nil once the port is closed
	}
}

// firstByteLimit is how long a client may take to begin.
const firstByteLimit = 5 * time.Second

// sort accepts connections until the listener is closed, and waits for the first byte of each
// in a thread of its own.
func (l *sortedListener) sort(threads *sync.WaitGroup) {
	for {
		conn, err := l.Listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // the server tries again after a while
			select {
			case l.failed <- err:
			case <-l.closed:
			}
		default:
			threads.Go(func() { l.sortOne(conn) })
		}
	}
}

func (l *sortedListener) sortOne(conn net.Conn) {
	first, err := l.firstByte(conn)
	if err != nil {
		conn.Close() //nolint:errcheck // the client went away, or says nothing
		return
	}
	conn = &begunConn{Conn: conn, first: first}
	if first[0] == tlsHandshake {
		conn = tls.Server(conn, l.secure)
	}
	select {
	case l.sorted <- conn:
	case <-l.closed:
		conn.Close() //nolint:errcheck // nobody serves it any more
	}
}

// firstByte waits for a client to begin, at most until the port is closed.
func (l *sortedListener) firstByte(conn net.Conn) ([]byte, error) {
	l.mu.Lock()
	if l.mu.silent == nil {
		l.mu.Unlock()
		return nil, net.ErrClosed
	}
	l.mu.silent[conn] = struct{}{}
	l.mu.Unlock()
	first := make([]byte, 1)
	err := conn.SetReadDeadline(time.Now().Add(firstByteLimit))
	if err == nil {
		_, err = conn.Read(first)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.mu.silent, conn)
	return first, err
}

// tlsHandshake is the first byte of a client that speaks TLS; no method of HTTP begins so.
const tlsHandshake = 0x16

// Accept gives the next connection that has begun.
func (l *sortedListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.sorted:
		return conn, nil
	case err := <-l.failed:
		return nil, err
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close ends the port, and the connections that have not begun.
func (l *sortedListener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.silent == nil {
		return nil
	}
	close(l.closed)
	for conn := range l.mu.silent {
		conn.Close() //nolint:errcheck // it has said nothing
	}
	l.mu.silent = nil
	return l.Listener.Close()
}

// begunConn is a connection of which the first byte has been read.
type begunConn struct {
	net.Conn
	first []byte
}

func (c *begunConn) Read(b []byte) (int, error) {
	if len(c.first) > 0 && len(b) > 0 {
		n := copy(b, c.first)
		c.first = c.first[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}

// httpTLS is tls for the HTTP port, where the cluster's own processes do not come in; nil
// without a certificate.
func (d *door) httpTLS() *tls.Config {
	if d.config.Load() == nil {
		return nil
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			config := d.config.Load().Clone()
			config.NextProtos = []string{"http/1.1"}
			return config, nil
		},
	}
}

// parseNetworks reads the value of --http-allow: addresses, or networks such as 10.0.0.0/8.
func parseNetworks(list []string) ([]netip.Prefix, error) {
	var out []netip.Prefix
	for _, text := range list {
		network, err := netip.ParsePrefix(text)
		if addr, aerr := netip.ParseAddr(text); aerr == nil {
			network, err = addr.Prefix(addr.BitLen())
		}
		if err != nil {
			return nil, fmt.Errorf("--http-allow: %q is neither an address nor a network such as 10.0.0.0/8", text)
		}
		out = append(out, network.Masked())
	}
	return out, nil
}
