package node

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// served is a standalone server as "helios server" starts it.
type served struct {
	t    *testing.T
	data string
	addr string
	port string
	out  string
}

// serveAlone starts a standalone server and waits until it is ready.
func serveAlone(t *testing.T, o ServerOptions) *served {
	t.Helper()
	s, err := tryAlone(t, o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func tryAlone(t *testing.T, o ServerOptions) (*served, error) {
	t.Helper()
	if o.DataDir == "" {
		o.DataDir = filepath.Join(t.TempDir(), "data")
	}
	if o.Listen == "" {
		o.Listen = "127.0.0.1:0"
	}
	o.Mode, o.NodeID, o.Cluster, o.Database, o.LogLevel = "standalone", "alone", "helios", "heliosdb", "error"
	ready := &readyWriter{lines: make(chan string, 10)}
	o.Out = ready
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- Server(ctx, o) }()
	t.Cleanup(func() {
		stop()
		<-ended
	})
	s := &served{t: t, data: o.DataDir}
	for {
		select {
		case line := <-ready.lines:
			s.out += line
			if m := regexp.MustCompile(`ready on (\S+)`).FindStringSubmatch(line); m != nil {
				s.addr = m[1]
				_, s.port, _ = net.SplitHostPort(s.addr)
			}
			if s.addr != "" && (strings.Contains(s.out, "password") || os.Getenv("HELIOS_PASSWORD") != "") {
				return s, nil
			}
		case err := <-ended:
			ended <- err
			return nil, err
		}
	}
}

type readyWriter struct{ lines chan string }

func (w *readyWriter) Write(b []byte) (int, error) {
	w.lines <- string(b)
	return len(b), nil
}

// connect logs in with further words of a connection string, and runs a query.
func (s *served) connect(words, query string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Second)
	defer cancel()
	c, err := pgconn.Connect(ctx, fmt.Sprintf("host=localhost port=%s dbname=heliosdb user=helios password=tested %s", s.port, words))
	if err != nil {
		return "", err
	}
	defer c.Close(ctx)
	results, err := c.Exec(ctx, query).ReadAll()
	if err != nil {
		return "", err
	}
	var out bytes.Buffer
	for _, r := range results {
		for _, row := range r.Rows {
			out.Write(bytes.Join(row, []byte("|")))
			out.WriteByte('\n')
		}
	}
	return out.String(), nil
}

func (s *served) expect(words, query, want string) {
	s.t.Helper()
	if got, err := s.connect(words, query); err != nil || got != want {
		s.t.Errorf("with %q %s gives %q, %v, want %q", words, query, got, err, want)
	}
}

func (s *served) refused(words, want string) {
	s.t.Helper()
	if _, err := s.connect(words, "SELECT 1"); err == nil || !strings.Contains(err.Error(), want) {
		s.t.Errorf("with %q: %v, want an error with %q", words, err, want)
	}
}

// TestSafeStart holds what a server does that is started with no options: loopback, a random
// password that is shown once, SCRAM, TLS with a certificate of its own, secrets for nobody
// else's eyes.
func TestSafeStart(t *testing.T) {
	data := filepath.Join(t.TempDir(), "data")
	used, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer used.Close()
	// A start that fails does not take the password with it.
	if _, err := tryAlone(t, ServerOptions{DataDir: data, Listen: used.Addr().String()}); err == nil {
		t.Fatal("two servers on one port")
	}
	s := serveAlone(t, ServerOptions{DataDir: data})
	m := regexp.MustCompile(`The password of user helios is (\S+): it is shown this once\.`).FindStringSubmatch(s.out)
	if m == nil || len(m[1]) < 16 {
		t.Fatalf("no random password in %q", s.out)
	}
	login := "password=" + m[1] + " sslmode=verify-full channel_binding=require sslrootcert=" + filepath.Join(s.data, "certs", ownCA)
	s.expect(login, "SELECT current_user", "helios\n")
	s.refused("password=helios", "28P01")
	s.refused("user=nobody", "28P01")
	for _, name := range []string{"certs", "certs/" + ownCAKey, "certs/" + ownCertKey, "hba.conf"} {
		info, err := os.Stat(filepath.Join(s.data, name))
		if err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s: %v, %v: others may read it", name, info.Mode(), err)
		}
	}
	for _, addr := range []string{"0.0.0.0:0", ":0", "192.0.2.1:0"} {
		if err := onLoopback("SQL", addr); err == nil {
			t.Errorf("%s counts as loopback", addr)
		}
	}
	none, err := openDoor(doorOptions{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := none.listen(World{}.withDefaults(), "0.0.0.0:0"); err == nil || !strings.Contains(err.Error(), "TLS") {
		t.Errorf("a port without TLS is opened to other machines: %v", err)
	}
}

// TestTLS holds the ways in with TLS: every sslmode, channel binding, TLS from the first byte,
// TLS 1.2 and no older.
func TestTLS(t *testing.T) {
	t.Setenv("HELIOS_PASSWORD", "tested")
	s := serveAlone(t, ServerOptions{Listen: "0.0.0.0:0"})
	root := " sslrootcert=" + filepath.Join(s.data, "certs", ownCA)
	for _, words := range []string{
		"sslmode=disable", "sslmode=prefer", "sslmode=require", "sslmode=verify-ca" + root, "sslmode=verify-full" + root,
		"sslmode=verify-full sslnegotiation=direct" + root, "sslmode=require channel_binding=require", "sslmode=require channel_binding=disable",
	} {
		s.expect(words, "SHOW ssl", "on\n")
	}
	const mine = "SELECT ssl, version, bits FROM pg_stat_ssl WHERE pid = pg_backend_pid()"
	s.expect("sslmode=require", mine, "t|TLSv1.3|128\n")
	s.expect("sslmode=disable", mine, "f||\n")
	s.refused("sslmode=disable channel_binding=require", "channel binding")
	other, err := auth.NewAuthority("other", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "other.crt")
	if err := os.WriteFile(file, other.Certificate(), 0o600); err != nil {
		t.Fatal(err)
	}
	s.refused("sslmode=verify-ca sslrootcert="+file, "certificate")
	for version, ok := range map[uint16]bool{tls.VersionTLS11: false, tls.VersionTLS12: true, tls.VersionTLS13: true} {
		c, err := tls.Dial("tcp", "127.0.0.1:"+s.port, &tls.Config{
			InsecureSkipVerify: true, NextProtos: []string{"postgresql"}, MinVersion: version, MaxVersion: version,
		})
		if (err == nil) != ok {
			t.Errorf("TLS version %x: %v", version, err)
		}
		if err == nil {
			c.Close()
		}
	}
	if c, err := tls.Dial("tcp", "127.0.0.1:"+s.port, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}); err == nil {
		t.Error("another protocol's client shakes hands")
		c.Close()
	}
}

// TestReload holds that new certificates and rules count without a restart, and that faulty
// ones leave all as it is, and do not let a server start.
func TestReload(t *testing.T) {
	t.Setenv("HELIOS_PASSWORD", "tested")
	s := serveAlone(t, ServerOptions{})
	rules := filepath.Join(s.data, "hba.conf")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(rules, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const in = "host all helios 127.0.0.1/32 scram-sha-256\nhost all helios ::1/128 scram-sha-256\n"
	s.expect("", "CREATE ROLE ann LOGIN PASSWORD 'tested'; CREATE ROLE staff; CREATE ROLE bob LOGIN PASSWORD 'tested' IN ROLE staff", "")
	s.expect("user=ann", "SELECT 1", "1\n")
	s.refusedTo("user=ann", "SELECT pg_reload_conf()", "42501")
	s.refusedTo("user=ann", "SELECT * FROM pg_hba_file_rules", "42501")

	write(in + "hostssl all ann 127.0.0.0/8,all cert\nhost nonsense\n")
	s.expect("", "SELECT pg_reload_conf()", "t\n")
	s.expect("user=ann", "SELECT 1", "1\n")
	s.expect("", "SELECT line_number, auth_method, error IS NULL FROM pg_hba_file_rules ORDER BY 1", "1|scram-sha-256|t\n2|scram-sha-256|t\n3||f\n4||f\n")
	if _, err := tryAlone(t, ServerOptions{Common: Common{RulesFile: rules}}); err == nil || !strings.Contains(err.Error(), "hba.conf:4") {
		t.Errorf("a server starts with faulty rules: %v", err)
	}

	write(in + "hostnossl all +staff all trust")
	s.expect("", "SELECT pg_reload_conf()", "t\n")
	s.expect("user=ann", "SELECT 1", "1\n")

	write(in + "hostnossl all +staff 127.0.0.1/32 trust\nhostnossl all +staff ::1/128 trust\nhost all ann all reject\n")
	s.expect("", "SELECT pg_reload_conf()", "t\n")
	s.refused("user=ann", "pg_hba.conf rejects connection for host")
	s.expect("user=bob password=wrong sslmode=disable", "SELECT current_user", "bob\n")
	s.refused("user=bob sslmode=require", "no pg_hba.conf entry for host")
	s.refused("user=ann database=other", "28000")

	before := s.shown()
	authority, err := auth.NewAuthority("new", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pair, err := authority.Issue(auth.NodeRole, "alone", []string{"localhost"}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	certs := filepath.Join(s.data, "certs")
	if err := os.WriteFile(filepath.Join(certs, ownCertKey), pair.Key, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(filepath.Join(certs, ownCertKey), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(certs, ownCert), pair.Cert, 0o600); err != nil {
		t.Fatal(err)
	}
	s.expect("", "SELECT pg_reload_conf()", "t\n")
	if s.shown() != before {
		t.Error("a key that others may read is taken")
	}
	if err := os.Chmod(filepath.Join(certs, ownCertKey), 0o600); err != nil {
		t.Fatal(err)
	}
	s.expect("", "SELECT pg_reload_conf()", "t\n")
	if s.shown() == before {
		t.Error("the new certificate is not shown")
	}
}

// shown is the fingerprint of the certificate that the server shows.
func (s *served) shown() string {
	s.t.Helper()
	c, err := tls.Dial("tcp", "127.0.0.1:"+s.port, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"postgresql"}})
	if err != nil {
		s.t.Fatal(err)
	}
	defer c.Close()
	return auth.Fingerprint(c.ConnectionState().PeerCertificates[0])
}

func (s *served) refusedTo(words, query, want string) {
	s.t.Helper()
	if _, err := s.connect(words, query); err == nil || !strings.Contains(err.Error(), want) {
		s.t.Errorf("with %q %s: %v, want an error with %q", words, query, err, want)
	}
}

// TestPasswordUntil: a password is of no use after the time that VALID UNTIL says.
func TestPasswordUntil(t *testing.T) {
	t.Setenv("HELIOS_PASSWORD", "tested")
	s := serveAlone(t, ServerOptions{})
	s.expect("", "CREATE ROLE late LOGIN PASSWORD 'known' VALID UNTIL '2020-01-01'; CREATE ROLE early LOGIN PASSWORD 'known' VALID UNTIL '2999-01-01'; CREATE ROLE always LOGIN PASSWORD 'known' VALID UNTIL 'infinity'", "")
	s.refused("user=late password=known", "28P01")
	s.expect("user=early password=known", "SELECT current_user", "early\n")
	s.expect("user=always password=known", "SELECT current_user", "always\n")
	s.expect("", "ALTER ROLE late VALID UNTIL '2999-01-01'", "")
	s.expect("user=late password=known", "SELECT current_user", "late\n")
}

// TestStoredPasswords: only what is a verifier is stored as it is given.
func TestStoredPasswords(t *testing.T) {
	t.Setenv("HELIOS_PASSWORD", "tested")
	s := serveAlone(t, ServerOptions{})
	verifier, err := newVerifier("known")
	if err != nil {
		t.Fatal(err)
	}
	s.expect("", "CREATE ROLE ready LOGIN PASSWORD '"+verifier+"'", "")
	s.expect("user=ready password=known", "SELECT current_user", "ready\n")
	for i, password := range []string{"SCRAM-SHA-256$oops", "md5" + strings.Repeat("z", 32)} {
		s.expect("", fmt.Sprintf("CREATE ROLE r%d LOGIN PASSWORD '%s'", i, password), "")
		s.expect(fmt.Sprintf("user=r%d password=%s", i, password), "SELECT current_user", fmt.Sprintf("r%d\n", i))
	}
}

// saltOf asks a server for a user's salt, as anybody may.
func saltOf(t *testing.T, addr, user string) string {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	f := pgproto3.NewFrontend(c, c)
	f.Send(&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersionNumber, Parameters: map[string]string{"user": user}})
	f.Send(&pgproto3.SASLInitialResponse{AuthMechanism: auth.ScramSHA256, Data: []byte("n,,n=,r=nonce")})
	if err := f.Flush(); err != nil {
		t.Fatal(err)
	}
	for {
		message, err := f.Receive()
		if err != nil {
			t.Fatal(err)
		}
		if m, ok := message.(*pgproto3.AuthenticationSASLContinue); ok {
			_, salt, _ := strings.Cut(string(m.Data), ",s=")
			return salt
		}
	}
}

// TestUnknownUsers: who asks for their salts cannot tell them from real ones, neither after a
// restart nor at another node.
func TestUnknownUsers(t *testing.T) {
	t.Setenv("HELIOS_PASSWORD", "tested")
	data := t.TempDir()
	var salts []string
	for range 2 {
		t.Run("start", func(t *testing.T) {
			salts = append(salts, saltOf(t, serveAlone(t, ServerOptions{DataDir: data}).addr, "nobody"))
		})
	}
	if salts[0] == "" || salts[0] != salts[1] {
		t.Errorf("a server's salts of an unknown user before and after a restart: %q", salts)
	}
	p := newPair(t)
	a := p.start("a", first)
	b := p.start("b")
	p.route()
	p.connect(b.sqlAddr) // a standby refuses all users until it has the catalog
	if of, at := saltOf(t, a.sqlAddr, "nobody"), saltOf(t, p.front.addr, "nobody"); of != at || of != saltOf(t, b.sqlAddr, "nobody") {
		t.Error("an unknown user's salt is another one at each node")
	}
}

// TestClientCertificates holds who comes in by a certificate.
func TestClientCertificates(t *testing.T) {
	t.Setenv("HELIOS_PASSWORD", "tested")
	s := serveAlone(t, ServerOptions{})
	s.expect("", "CREATE ROLE ann LOGIN; CREATE ROLE bob LOGIN PASSWORD 'tested'; CREATE ROLE alone LOGIN", "")
	const text = "hostssl all bob all scram-sha-256 clientcert=verify-ca\nhostssl all ann,alone all cert\nhost all all 127.0.0.1/32 scram-sha-256\nhost all all ::1/128 scram-sha-256\n"
	if err := os.WriteFile(filepath.Join(s.data, "hba.conf"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	s.expect("", "SELECT pg_reload_conf()", "t\n")
	dir := t.TempDir()
	if _, _, err := ClientCertificate(s.data, "ann", dir); err != nil {
		t.Fatal(err)
	}
	ann := fmt.Sprintf(" sslmode=require sslcert=%s/ann.crt sslkey=%s/ann.key", dir, dir)
	s.expect("user=ann"+ann, "SELECT current_user, client_dn FROM pg_stat_ssl WHERE pid = pg_backend_pid()", "ann|/O=Helios/OU=client/CN=ann\n")
	s.refused("user=ann sslmode=require", "connection requires a valid client certificate")
	s.refused("user=alone"+ann, "certificate authentication failed for user")
	s.expect("user=bob"+ann, "SELECT current_user", "bob\n")
	s.refused("user=bob password=wrong"+ann, "28P01")
	s.refused("user=bob sslmode=require", "connection requires a valid client certificate")
	// The server's own certificate has a name, too, and that is nobody's login.
	node := fmt.Sprintf(" sslmode=require sslcert=%s/certs/%s sslkey=%s/certs/%s", s.data, ownCert, s.data, ownCertKey)
	s.refused("user=alone"+node, "certificate authentication failed for user")

	foreign, err := auth.NewAuthority("foreign", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pair, err := foreign.Issue(auth.ClientRole, "ann", nil, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{"f.crt": pair.Cert, "f.key": pair.Key} {
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.connect(fmt.Sprintf("user=ann sslmode=require sslcert=%s/f.crt sslkey=%s/f.key", dir, dir), "SELECT 1"); err == nil {
		t.Error("a certificate of another authority is taken")
	}
}

// TestFromAfar holds what a door says to clients of other machines.
func TestFromAfar(t *testing.T) {
	d, err := openDoor(doorOptions{own: t.TempDir(), hosts: []string{"localhost"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	nobody := func(string, string) bool { return false }
	far := &net.TCPAddr{IP: net.IPv4(192, 0, 2, 7), Port: 5}
	near := &net.TCPAddr{IP: net.IPv6loopback, Port: 5}
	secure := &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{}}
	for _, c := range []struct {
		user   string
		remote net.Addr
		tls    *tls.ConnectionState
		ok     bool
	}{
		{"ann", far, nil, false},
		{"ann", far, secure, true},
		{"ann", near, nil, true},
		{shard.RouterRole, far, secure, false},
		{shard.RouterRole, near, nil, true},
	} {
		in, err := d.admits(&pgwire.ConnInfo{User: c.user, Database: "heliosdb", Remote: c.remote, TLS: c.tls}, nobody)
		if in || (err == nil) != c.ok || err != nil && types.CodeOf(err) != "28000" {
			t.Errorf("%s from %s, TLS %t: let in %t, %v", c.user, c.remote, c.tls != nil, in, err)
		}
	}
}

// TestGivenCertificate: a server that was given a certificate checks those of its clients by the
// authority in its data directory, unless it was given another one.
func TestGivenCertificate(t *testing.T) {
	t.Setenv("HELIOS_PASSWORD", "tested")
	dir := t.TempDir()
	bought, err := auth.NewAuthority("bought", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pair, err := bought.Issue(auth.NodeRole, "db1", []string{"localhost"}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	const rules = "hostssl all ann all cert\nhost all all all scram-sha-256\n"
	for name, text := range map[string][]byte{"db1.crt": pair.Cert, "db1.key": pair.Key, "ca.crt": bought.Certificate(), "hba.conf": []byte(rules)} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s := serveAlone(t, ServerOptions{Common: Common{TLSCert: dir + "/db1.crt", TLSKey: dir + "/db1.key", RulesFile: dir + "/hba.conf"}})
	s.expect("sslmode=verify-full sslrootcert="+dir+"/ca.crt", "CREATE ROLE ann LOGIN", "")
	if _, _, err := ClientCertificate(s.data, "ann", dir); err != nil {
		t.Fatal(err)
	}
	s.expect(fmt.Sprintf("user=ann sslmode=require sslcert=%s/ann.crt sslkey=%s/ann.key", dir, dir), "SELECT current_user", "ann\n")
}

// TestAdvertisedName: clients can verify a server by the name or address that it advertises.
func TestAdvertisedName(t *testing.T) {
	data := t.TempDir()
	for _, host := range []string{"", "db1.example", "192.0.2.7"} {
		options, err := ServerOptions{Listen: "127.0.0.1:0", DataDir: data, Host: host}.door()
		if err != nil {
			t.Fatal(err)
		}
		d, err := openDoor(options, nil)
		if err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(d.o.cert)
		if err != nil {
			t.Fatal(err)
		}
		cert, err := auth.ParseCertificate(text)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"localhost", cmp.Or(host, "localhost")} {
			if err := cert.VerifyHostname(name); err != nil {
				t.Errorf("with --advertise %q: %v", host, err)
			}
		}
	}
}
