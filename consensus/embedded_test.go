package consensus

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// TestAdmit: a member that asks for a token answers no call without it, and none over HTTP.
func TestAdmit(t *testing.T) {
	member := openLone(t, Options{Admit: func(token string, _, _ net.Addr) bool { return token == "right" }})
	for token, admitted := range map[string]bool{"right": true, "wrong": false, "": false} {
		c := Credentials{Token: token}
		store, err := c.Dial([]string{member.Address()}, "test")
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		_, read := store.Get(t.Context(), "k")
		_, written := store.Swap(t.Context(), Put("k"+token, nil, 0))
		alive := c.Alive(t.Context(), member.Address())
		created := <-store.(*etcdStore).client.Watch(t.Context(), roots, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		watched := created.Err()
		if (read == nil) != admitted || (written == nil) != admitted || (watched == nil) != admitted || errors.Is(alive, ErrRefused) == admitted {
			t.Errorf("token %q: read %v, write %v, watch %v, status %v", token, read, written, watched, alive)
		}
	}
	answer, err := http.Post("http://"+member.Address()+"/v3/kv/range", "application/json", strings.NewReader(`{"key":"Lw=="}`))
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusNotFound {
		t.Errorf("the JSON gateway answers %s", answer.Status)
	}
	if n := len(member.server.Peers); n != 0 {
		t.Errorf("a lone member has %d ports for peers", n)
	}
}

// TestListenByName: etcd itself takes no host name but "localhost", spelled so.
func TestListenByName(t *testing.T) {
	member := openLone(t, Options{Listen: "LocalHost:0", ListenPeers: "LocalHost:0"})
	if err := Alive(t.Context(), member.Address(), nil); err != nil {
		t.Error(err)
	}
}

// TestProxyIsIgnored runs a client in a process of its own, since the environment's proxy is read once.
// 0.0.0.0 leads to this machine, and is not exempt from the proxy as 127.0.0.1 is.
func TestProxyIsIgnored(t *testing.T) {
	const child = "HELIOS_TEST_MEMBER"
	if addr := os.Getenv(child); addr != "" {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		if err := Alive(ctx, addr, nil); err != nil {
			t.Error(err)
		}
		return
	}
	_, port, _ := net.SplitHostPort(openLone(t, Options{}).Address())
	proxy := httptest.NewServer(http.NotFoundHandler())
	defer proxy.Close()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestProxyIsIgnored$")
	cmd.Env = append(os.Environ(), child+"=0.0.0.0:"+port, "HTTPS_PROXY="+proxy.URL, "NO_PROXY=", "no_proxy=")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestDamagedMember: a member with damaged files does not start, and says where they are.
func TestDamagedMember(t *testing.T) {
	const page = 4096
	whole := t.TempDir()
	member, err := OpenEmbedded(t.Context(), loneOptions(t, Options{Dir: whole}))
	if err != nil {
		t.Fatal(err)
	}
	mustSwap(t, member, Put("k", bytes.Repeat([]byte("v"), 3*page), 0))
	if err := member.Close(); err != nil {
		t.Fatal(err)
	}
	garbage := func(b []byte) { copy(b, bytes.Repeat([]byte{0xab}, len(b))) }
	for name, test := range map[string]struct {
		files  string
		damage func([]byte) []byte
	}{
		"whole database": {"snap/db", func(b []byte) []byte { garbage(b); return b }},
		"data pages":     {"snap/db", func(b []byte) []byte { garbage(b[2*page:]); return b }},
		"cut short":      {"snap/db", func(b []byte) []byte { return b[:2*page] }},
		"log":            {"wal/*.wal", func(b []byte) []byte { garbage(b[:page]); return b }},
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(whole)); err != nil {
			t.Fatal(err)
		}
		paths, _ := filepath.Glob(filepath.Join(dir, "member", test.files))
		b, err := os.ReadFile(paths[0])
		if err == nil {
			b = test.damage(b)
			err = os.WriteFile(paths[0], b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		_, err = OpenEmbedded(t.Context(), loneOptions(t, Options{Dir: dir, Log: slog.New(slog.DiscardHandler)}))
		if err == nil || !strings.Contains(err.Error(), paths[0]) {
			t.Errorf("%s: %v, want an error that names %s", name, err, paths[0])
		}
		if after, err := os.ReadFile(paths[0]); err != nil || !bytes.Equal(after, b) {
			t.Errorf("%s: the failed start changed the damaged file: %v", name, err)
		}
		t.Log(name, err)
	}
}
