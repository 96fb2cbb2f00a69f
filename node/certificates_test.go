package node

import (
	"crypto/x509"
	"log/slog"
	"testing"
	"time"
)

// TestCertificatesAreRenewed runs a process for thirty years, and then sets its clock back. Its certificate must
// always be valid, also for a client whose copy of the authority is up to four years old.
func TestCertificatesAreRenewed(t *testing.T) {
	t.Parallel()
	d, err := openDoor(doorOptions{own: t.TempDir(), hosts: []string{"localhost"}}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	const month, months = 30 * 24 * time.Hour, 360
	var copies []*x509.CertPool
	for i := range months + 1 {
		now := time.Now().Add(time.Duration(i%months) * month)
		if err := d.renew(now); err != nil {
			t.Fatal(err)
		}
		config := d.config.Load()
		copies = append(copies, config.ClientCAs)
		if _, err := config.Certificates[0].Leaf.Verify(x509.VerifyOptions{Roots: copies[max(0, i-48)], CurrentTime: now}); err != nil {
			t.Fatalf("month %d: %v", i, err)
		}
		if server, authority := d.expiries(); server != float64(config.Certificates[0].Leaf.NotAfter.Unix()) || authority < server {
			t.Fatalf("month %d: the metrics are %v and %v", i, server, authority)
		}
	}
}
