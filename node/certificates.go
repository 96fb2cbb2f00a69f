package node

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/heliosdb/helios/internal/net/auth"
)

// renewEvery is how often a running process looks at the certificates that it has generated.
const renewEvery = time.Minute

// renewAuthority extends the generated authority in dir if that is due, and returns the one in force.
func (d *door) renewAuthority(dir string, now time.Time) (authority *auth.Authority, renewed bool, err error) {
	old, err := ownAuthority(dir, now)
	if err != nil || old == nil {
		return nil, false, err
	}
	if authority, err = old.Renew(now); err != nil || authority == old {
		return old, false, err
	}
	path := filepath.Join(dir, ownCA)
	d.log.Warn("renewed the certificate authority: give clients the new file before their copy expires", "file", path)
	return authority, true, writeFile(path, authority.Certificate())
}

// renew replaces the generated certificates that expire soon or are not valid yet, and puts them into effect.
func (d *door) renew(now time.Time) error {
	dir := filepath.Join(d.o.own, "certs")
	if d.o.own == "" || !exists(filepath.Join(dir, ownCA)) {
		return nil
	}
	authority, renewed, err := d.renewAuthority(dir, now)
	if err != nil || authority == nil {
		return err
	}
	if d.generated && !isCurrent(d.config.Load().Certificates[0].Leaf, now) {
		renewed, err = true, d.issue(authority, now)
	}
	if err != nil || !renewed {
		return err
	}
	config, err := d.loadTLS()
	if err == nil {
		d.useTLS(config)
	}
	return err
}

func isCurrent(cert *x509.Certificate, now time.Time) bool {
	return !now.Before(cert.NotBefore) && cert.NotAfter.After(now.Add(renewBefore))
}

func (d *door) issue(authority *auth.Authority, now time.Time) error {
	pair, err := authority.Issue(auth.NodeRole, d.o.hosts[0], d.o.hosts, now)
	if err != nil {
		return err
	}
	return errors.Join(writeFile(d.o.key, pair.Key), writeFile(d.o.cert, pair.Cert))
}

// certificateExpiry holds when the certificates in effect expire, in Unix seconds.
type certificateExpiry struct{ server, authority float64 }

// useTLS puts a configuration that was just loaded into effect.
func (d *door) useTLS(config *tls.Config) {
	d.config.Store(config)
	d.expiry.Store(&certificateExpiry{firstExpiry(d.o.cert), firstExpiry(d.o.ca)})
}

func (d *door) expiries() (server, authority float64) {
	e := d.expiry.Load()
	return e.server, e.authority
}

// firstExpiry returns when the first certificate in a PEM file expires, or infinity if there is none.
func firstExpiry(path string) float64 {
	first := math.Inf(1)
	text, _ := os.ReadFile(path) // loadTLS has reported any error
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			first = min(first, float64(cert.NotAfter.Unix()))
		}
	}
	return first
}
