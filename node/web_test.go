package node

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/internal/test/ports"
)

// TestMetricsOverTLS reads a node's metrics from elsewhere: the HTTP port takes both plain HTTP
// and TLS, and who shows a certificate of the node's authority needs no allowed network.
func TestMetricsOverTLS(t *testing.T) {
	p := newPair(t)
	p.options.world.Listen = func(addr string) (net.Listener, error) {
		l, err := net.Listen("tcp", addr)
		return elsewhere{l}, err
	}
	m := p.start("s1a", first, alone, func(o *memberOptions) {
		o.http = "127.0.0.1:0"
		o.door = doorOptions{own: o.data, hosts: serverHosts("127.0.0.1:0", "")}
	})
	certs := filepath.Join(m.o.data, "certs")
	cert, key, err := ClientCertificate(m.o.data, "prometheus", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(certs, ownCA))
	if err != nil {
		t.Fatal(err)
	}
	pool, err := auth.Pool(text)
	if err != nil {
		t.Fatal(err)
	}
	silent, err := net.Dial("tcp", m.web.addr) // keeps nobody from being served, nor the node from stopping
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	for _, c := range []struct {
		url  string
		with []tls.Certificate
		want int
	}{
		{"http://" + m.web.addr + "/health", nil, 200},
		{"http://" + m.web.addr + "/metrics", nil, 403},
		{"https://" + m.web.addr + "/health", nil, 200},
		{"https://" + m.web.addr + "/metrics", nil, 403},
		{"https://" + m.web.addr + "/metrics", []tls.Certificate{pair}, 200},
	} {
		if got := answerOf(t, c.url, pool, c.with); got != c.want {
			t.Errorf("%s with %d certificates: %d, want %d", c.url, len(c.with), got, c.want)
		}
	}
}

// TestAloneOverHTTP asks a standalone server how it is.
func TestAloneOverHTTP(t *testing.T) {
	addr := ports.Free(t).String()
	serveAlone(t, ServerOptions{HTTP: addr})
	for _, path := range []string{"/health", "/ready", "/ready?role=primary", "/metrics", "/nodes"} {
		if got := answerOf(t, "http://"+addr+path, nil, nil); got != http.StatusOK {
			t.Errorf("%s: %d, want 200", path, got)
		}
	}
}

func answerOf(t *testing.T, url string, roots *x509.CertPool, with []tls.Certificate) int {
	t.Helper()
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, Certificates: with}, ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := (&http.Client{Transport: transport}).Do(request)
	if err != nil {
		t.Fatalf("%s: %v", url, err)
	}
	defer answer.Body.Close()
	return answer.StatusCode
}

// elsewhere has all connections come from another machine.
type elsewhere struct{ net.Listener }

func (l elsewhere) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return farConn{conn}, nil
}

type farConn struct{ net.Conn }

func (farConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 7), Port: 4000} }
