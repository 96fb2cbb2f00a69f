package auth

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"time"
)

// ClusterName is the name that every process of a cluster has in its certificate, whatever
// machine it runs on: who calls one wants any member, not a host.
const ClusterName = "cluster.helios"

// secretMin is how long the secret must be that stands for a cluster on a network: whoever
// connects to a port gets what he needs to try secrets at home.
const secretMin = 20

// Trust is how the processes of a cluster know one another over a network: by certificates
// of an authority whose key follows from the cluster's secret. Each process that has the
// secret issues its own certificate when it starts.
type Trust struct {
	Server *tls.Config // takes certificates of the cluster's authority alone
	Client *tls.Config
	Pair   Pair   // of this process
	CA     []byte // PEM
}

// always is the validity of a cluster's certificates; its end is that of RFC 5280 for no expiry. They prove the
// secret, whose holder can issue one for any time, so a shorter period would only make them depend on clocks.
var always = validity{time.Unix(0, 0), time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)}

// NewTrust makes the certificate of a process that has the cluster's secret. It is valid at any time.
func NewTrust(secret string, role Role, name string, _ time.Time) (*Trust, error) {
	if len(secret) < secretMin {
		return nil, fmt.Errorf("auth: the cluster secret has %d characters: beyond loopback it needs at least %d random ones", len(secret), secretMin)
	}
	authority, err := authorityOf(secret)
	if err != nil {
		return nil, err
	}
	pair, err := authority.issue(role, name, []string{ClusterName}, always)
	if err != nil {
		return nil, err
	}
	cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	pool.AddCert(authority.cert)
	both := tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{cert}}
	server, client := both.Clone(), both.Clone()
	server.ClientCAs, server.ClientAuth = pool, tls.RequireAndVerifyClientCert
	// The name that is asked for tells an SQL port who comes; libraries may put a host's there.
	client.ServerName = ClusterName
	client.InsecureSkipVerify, client.VerifyConnection = true, func(c tls.ConnectionState) error {
		_, err := c.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: pool, DNSName: ClusterName})
		return err
	}
	return &Trust{Server: server, Client: client, Pair: pair, CA: authority.Certificate()}, nil
}

// Proof is what holders of the cluster's secret show one another where nobody can listen in. The
// secret does not follow from it.
func Proof(secret string) (string, error) {
	raw, err := hkdf.Key(sha256.New, []byte(secret), nil, "helios cluster member", 32)
	return hex.EncodeToString(raw), err
}

// authorityOf is the authority of a secret: the key is the same everywhere, and so
// everyone's certificate is good for everyone.
func authorityOf(secret string) (*Authority, error) {
	for i := range 100 { // hardly any number is no key
		raw, err := hkdf.Key(sha256.New, []byte(secret), nil, "helios cluster authority "+strconv.Itoa(i), 32)
		if err != nil {
			return nil, err
		}
		if key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), raw); err == nil {
			return newAuthority("cluster", key, always)
		}
	}
	return nil, errors.New("auth: no key follows from the secret")
}
