package node

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/monitor/recall"
	"github.com/heliosdb/helios/internal/monitor/sqlmetrics"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/session"
)

// doorOptions say where a SQL port finds its certificate and its rules; all may be empty.
type doorOptions struct {
	cert, key string // PEM files; empty with own set: DATA/certs is used, and made if it is not there
	ca        string // of client certificates
	rules     string // file of host-based rules; with own set one is made if it is not there
	own       string // data directory
	hosts     []string

	connections connectionLimit
}

// door is what a SQL port asks of those who come in. Files are read when it is opened, and
// again by reload; what is wrong with them then leaves the door as it is.
type door struct {
	o      doorOptions
	trust  *auth.Trust // for nodes and routers on other machines, who ask for it by name
	log    *slog.Logger
	config atomic.Pointer[tls.Config] // nil: no TLS
	rules  atomic.Pointer[auth.Rules] // nil: everyone by password
	expiry atomic.Pointer[certificateExpiry]

	generated bool // the server certificate is this process's own, which it renews

	metrics *sqlmetrics.Statements // of the port's clients
	recall  *recall.Monitor        // of their vector searches
}

func openDoor(o doorOptions, log *slog.Logger) (*door, error) {
	d := &door{o: o, log: log, metrics: sqlmetrics.NewStatements(), recall: recall.NewMonitor()}
	if o.own != "" {
		if err := d.makeOwn(time.Now()); err != nil {
			return nil, err
		}
	}
	return d, d.load()
}

// load reads the files; nothing changes unless all are in order.
func (d *door) load() error {
	config, err := d.loadTLS()
	if err != nil {
		return err
	}
	rules, err := d.loadRules()
	if err != nil {
		return err
	}
	for _, r := range rules {
		if (r.Method == auth.MethodCert || r.ClientCert != "") && (config == nil || config.ClientCAs == nil) {
			return fmt.Errorf("%s:%d: requires client certificates, but no certificate authority is configured", d.o.rules, r.Line)
		}
	}
	d.useTLS(config)
	if rules != nil {
		d.rules.Store(&rules)
	}
	return nil
}

// reload reads the files again, and logs what is wrong with them.
func (d *door) reload() error {
	err := d.load()
	if err != nil {
		d.log.Error("configuration was not reloaded: the previous certificates and HBA rules stay in effect", "err", err)
	} else {
		d.log.Info("reloaded certificates and HBA rules")
	}
	return err
}

// onHangup reloads on SIGHUP, and renews generated certificates, until stop is called.
func (d *door) onHangup() (stop func()) {
	hangups, ended := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		defer close(ended)
		for tick := time.Tick(renewEvery); ; {
			select {
			case _, open := <-hangups:
				if !open {
					return
				}
				_ = d.reload() // it logs what is wrong
			case now := <-tick:
				if err := d.renew(now); err != nil {
					d.log.Warn("could not renew the generated certificates", "err", err)
				}
			}
		}
	}()
	return func() {
		signal.Stop(hangups)
		close(hangups)
		<-ended
	}
}

func (d *door) loadTLS() (*tls.Config, error) {
	if d.o.cert == "" {
		return nil, nil
	}
	key, err := readSecret(d.o.key, "TLS key")
	if err != nil {
		return nil, err
	}
	cert, err := os.ReadFile(d.o.cert)
	if err != nil {
		return nil, fmt.Errorf("TLS certificate file: %w", err)
	}
	pair, err := tls.X509KeyPair(cert, []byte(key))
	if err != nil {
		return nil, fmt.Errorf("TLS certificate %s with key %s: %w", d.o.cert, d.o.key, err)
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{pair}, NextProtos: []string{"postgresql"}}
	if d.o.ca != "" {
		text, err := os.ReadFile(d.o.ca)
		if err != nil {
			return nil, fmt.Errorf("TLS authority file: %w", err)
		}
		if config.ClientCAs, err = auth.Pool(text); err != nil {
			return nil, fmt.Errorf("TLS authority file %s: %w", d.o.ca, err)
		}
		config.ClientAuth = tls.VerifyClientCertIfGiven
	}
	return config, nil
}

func (d *door) loadRules() (auth.Rules, error) {
	if d.o.rules == "" {
		return nil, nil
	}
	text, err := os.ReadFile(d.o.rules)
	if err != nil {
		return nil, fmt.Errorf("HBA file: %w", err)
	}
	return auth.ParseRules(d.o.rules, text)
}

// tls is the configuration for a server: each handshake takes the newest certificate. nil
// without TLS.
func (d *door) tls() *tls.Config {
	if d.config.Load() == nil && d.trust == nil {
		return nil
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			if d.trust != nil && hello.ServerName == auth.ClusterName {
				return d.trust.Server, nil
			}
			if config := d.config.Load(); config != nil {
				return config, nil
			}
			return nil, errors.New("no TLS certificate is configured for client connections")
		},
	}
}

// listen opens the SQL port: on an address that other machines can reach only with TLS.
func (d *door) listen(w World, addr string) (net.Listener, error) {
	if err := mayListen(addr, d.config.Load() != nil); err != nil {
		return nil, err
	}
	l, err := w.Listen(addr)
	if err != nil {
		return nil, fmt.Errorf("SQL address %s cannot be used: %w: choose another", addr, err)
	}
	return l, nil
}

// mayOpen is mayListen for a process that makes a certificate of its own if it has a directory,
// which is made here.
func mayOpen(addr string, encrypted bool, data string) error {
	if data != "" {
		return os.MkdirAll(data, 0o700)
	}
	if err := mayListen(addr, encrypted); err != nil {
		return fmt.Errorf("%w, or a directory (--data) in which to generate one", err)
	}
	return nil
}

// mayListen refuses to serve other machines without TLS.
func mayListen(addr string, encrypted bool) error {
	if _, _, err := net.SplitHostPort(addr); err != nil {
		return fmt.Errorf("SQL address %q: %w", addr, err)
	}
	if onLoopback("SQL", addr) != nil && !encrypted {
		return fmt.Errorf("SQL address %q can be reached from other machines, which needs TLS: use a loopback address, or give a TLS certificate", addr)
	}
	return nil
}

// sessions adds to the options of sessions what they show of the door.
func (d *door) sessions(o session.Options) session.Options {
	o.Rules, o.Reload = d.ruleRows, d.reload
	o.Defaults = d.o.connections.settings()
	o.Defaults["hba_file"] = d.o.rules
	if d.config.Load() != nil {
		o.Defaults["ssl"] = "on"
	}
	return o
}

// Files in DATA/certs.
const (
	ownCA, ownCAKey     = "ca.crt", "ca.key"
	ownCert, ownCertKey = "server.crt", "server.key"
)

// makeOwn makes what is not given and not there: an authority, the server's certificate, rules.
func (d *door) makeOwn(now time.Time) error {
	if d.o.rules == "" {
		d.o.rules = filepath.Join(d.o.own, "hba.conf")
		if !exists(d.o.rules) {
			if err := writeFile(d.o.rules, []byte(auth.DefaultRules)); err != nil {
				return err
			}
		}
	}
	given := d.o.cert != ""
	if given && d.o.ca != "" {
		return nil
	}
	dir := filepath.Join(d.o.own, "certs")
	if err := makeDir(vfs.Default, dir); err != nil {
		return err
	}
	authority, _, err := d.renewAuthority(dir, now)
	if err != nil {
		return err
	}
	if d.o.ca == "" {
		d.o.ca = filepath.Join(dir, ownCA)
	}
	if given {
		return nil
	}
	d.o.cert, d.o.key = filepath.Join(dir, ownCert), filepath.Join(dir, ownCertKey)
	if d.generated = true; authority == nil || d.serves(now) {
		return nil
	}
	return d.issue(authority, now)
}

// ownAuthority reads the authority in a directory, or makes it; nil when its key was taken
// away, and so the certificate is the operator's matter.
func ownAuthority(dir string, now time.Time) (*auth.Authority, error) {
	cert, key := filepath.Join(dir, ownCA), filepath.Join(dir, ownCAKey)
	if !exists(cert) {
		authority, err := auth.NewAuthority("helios", now)
		if err != nil {
			return nil, err
		}
		pair, err := authority.Pair()
		if err != nil {
			return nil, err
		}
		return authority, errors.Join(writeFile(key, pair.Key), writeFile(cert, pair.Cert))
	}
	secret, err := readSecret(key, "authority's key")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	text, err := os.ReadFile(cert)
	if err != nil {
		return nil, err
	}
	return auth.ParseAuthority(auth.Pair{Cert: text, Key: []byte(secret)})
}

// renewBefore is how long before its end an own certificate is replaced.
const renewBefore = 60 * 24 * time.Hour

// serves tells whether the certificate that is there is good for this server's names.
func (d *door) serves(now time.Time) bool {
	text, err := os.ReadFile(d.o.cert)
	if err != nil || !exists(d.o.key) {
		return false
	}
	cert, err := auth.ParseCertificate(text)
	return err == nil && isCurrent(cert, now) &&
		!slices.ContainsFunc(d.o.hosts, func(host string) bool { return cert.VerifyHostname(host) != nil })
}

// serverHosts are the names and addresses that clients of a listening address may use, the
// advertised one among them if there is one.
func serverHosts(listen, advertised string) []string {
	hosts := []string{"localhost", "127.0.0.1", "::1"}
	if net.ParseIP(advertised) != nil || x509Name(advertised) {
		hosts = append(hosts, advertised)
	}
	if name, err := os.Hostname(); err == nil && x509Name(name) {
		hosts = append([]string{name}, hosts...)
	}
	host, _, _ := net.SplitHostPort(listen)
	switch ip := net.ParseIP(host); {
	case host == "" || ip != nil && ip.IsUnspecified():
		addrs, _ := net.InterfaceAddrs() // without them the certificate has the names alone
		for _, a := range addrs {
			if n, ok := a.(*net.IPNet); ok && !n.IP.IsLinkLocalUnicast() {
				hosts = append(hosts, n.IP.String())
			}
		}
	default:
		hosts = append(hosts, host)
	}
	slices.Sort(hosts[1:])
	return slices.Compact(hosts)
}

// x509Name tells whether a host's name may stand in a certificate.
func x509Name(name string) bool {
	return (&x509.Certificate{DNSNames: []string{name}}).VerifyHostname(name) == nil
}

// ClientCertificate makes a client certificate for a user, signed by the authority of a data
// directory, as USER.crt and USER.key in a directory, and names them.
func ClientCertificate(data, user, dir string) (cert, key string, err error) {
	certs := filepath.Join(data, "certs")
	if !exists(filepath.Join(certs, ownCAKey)) {
		return "", "", fmt.Errorf("%s has no certificate authority key: start the server once, or use your own authority (--tls-ca)", certs)
	}
	if user != filepath.Base(user) || user == "." || user == ".." {
		return "", "", fmt.Errorf("user name %q is not a valid file name", user)
	}
	now := time.Now()
	authority, err := ownAuthority(certs, now)
	if err != nil {
		return "", "", err
	}
	pair, err := authority.Issue(auth.ClientRole, user, nil, now)
	if err != nil {
		return "", "", err
	}
	cert, key = filepath.Join(dir, user+".crt"), filepath.Join(dir, user+".key")
	return cert, key, errors.Join(writeFile(key, pair.Key), writeFile(cert, pair.Cert))
}
