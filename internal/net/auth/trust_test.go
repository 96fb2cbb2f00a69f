package auth

import (
	"crypto/tls"
	"net"
	"strings"
	"testing"
	"time"
)

// TestTrust lets two processes meet: those with one secret know one another, nobody else is
// let in, nor believed.
func TestTrust(t *testing.T) {
	now := time.Now()
	member := func(secret string) *Trust {
		x, err := NewTrust(secret, NodeRole, "n", now)
		if err != nil {
			t.Fatal(err)
		}
		return x
	}
	const secret = "a secret that the cluster shares"
	server := member(secret)
	meet := func(client *tls.Config) error {
		a, b := net.Pipe()
		defer a.Close()
		defer b.Close()
		served := make(chan error, 1)
		go func() {
			err := tls.Server(b, server.Server).Handshake()
			b.Close()
			served <- err
		}()
		err := tls.Client(a, client).Handshake()
		a.Close()
		if serr := <-served; err == nil {
			err = serr
		}
		return err
	}
	if err := meet(member(secret).Client); err != nil {
		t.Errorf("with the secret: %v", err)
	}
	for _, years := range []int{1, -20} {
		now = time.Now().AddDate(years, 0, 0)
		if err := meet(member(secret).Client); err != nil {
			t.Errorf("a process that started at %v by its clock: %v", now, err)
		}
	}
	if err := meet(member("another secret of the same length").Client); err == nil {
		t.Error("one with another secret was let in")
	}
	believing := member(secret).Client.Clone()
	believing.Certificates = nil
	if err := meet(believing); err == nil {
		t.Error("one without a certificate was let in")
	}
	if _, err := NewTrust("short", NodeRole, "n", now); err == nil || !strings.Contains(err.Error(), "characters") {
		t.Errorf("a short secret: %v", err)
	}
}
