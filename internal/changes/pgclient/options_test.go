package pgclient

import (
	"crypto/tls"
	"strings"
	"testing"
)

func TestOptionsOfLibpq(t *testing.T) {
	config, err := ParseConfig("postgres://u@db.invalid/d?sslmode=require&gssencmode=disable&hostaddr=127.0.0.1&ssl_min_protocol_version=TLSv1.3&keepalives=1&work_mem=1MB")
	if err != nil {
		t.Fatal(err)
	}
	addresses, _ := config.LookupFunc(t.Context(), config.Host)
	if len(config.RuntimeParams) != 1 || config.TLSConfig.MinVersion != tls.VersionTLS13 || config.Host != "db.invalid" || addresses[0] != "127.0.0.1" {
		t.Errorf("got settings %v, TLS from %x, host %s at %v", config.RuntimeParams, config.TLSConfig.MinVersion, config.Host, addresses)
	}
	if config, err = ParseConfig("hostaddr=127.0.0.1"); err != nil || strings.HasPrefix(config.Host, "/") {
		t.Errorf("hostaddr alone must connect by TCP: %v", err)
	}
	for _, option := range []string{"gssencmode=require", "hostaddr=name", "ssl_max_protocol_version=SSLv3", "sslcrl=file"} {
		name, _, _ := strings.Cut(option, "=")
		if _, err := ParseConfig("host=db.invalid " + option); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: got %v, want an error that names it", option, err)
		}
	}
}
