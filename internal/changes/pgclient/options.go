package pgclient

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// ErrURL does not quote the text, in which a password cannot be told from the rest.
var ErrURL = errors.New("invalid connection string: use postgres://USER:PASSWORD@HOST:PORT/DATABASE or key=value pairs, and readable certificate files")

var (
	// ignoredOptions of libpq tune a connection, or concern only GSSAPI.
	ignoredOptions = strings.Fields(`keepalives keepalives_idle keepalives_interval keepalives_count tcp_user_timeout fallback_application_name
		sslcompression load_balance_hosts gsslib gssdelegation`)
	// refusedOptions of libpq promise a check that pgx does not make.
	refusedOptions = strings.Fields("sslcrl sslcrldir requirepeer requiressl")

	tlsVersions = map[string]uint16{"tlsv1": tls.VersionTLS10, "tlsv1.1": tls.VersionTLS11, "tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13}
)

// ParseConfig is pgx.ParseConfig with the options of libpq that pgx would send to the server as settings.
// Its errors hold no password.
func ParseConfig(text string) (*pgx.ConnConfig, error) {
	config, err := pgx.ParseConfig(text)
	if err != nil {
		return nil, ErrURL
	}
	if address := config.RuntimeParams["hostaddr"]; address != "" && strings.HasPrefix(config.Host, "/") { // no host is named
		if config, err = pgx.ParseConfig(withHost(text, address)); err != nil {
			return nil, ErrURL
		}
	}
	for name, value := range config.RuntimeParams {
		ok := true
		switch {
		case name == "gssencmode":
			ok = value == "disable" || value == "prefer"
		case name == "hostaddr":
			ok = value == "" || setAddresses(&config.Config, strings.Split(value, ","))
		case name == "ssl_min_protocol_version", name == "ssl_max_protocol_version":
			ok = value == "" || limitTLS(&config.Config, name == "ssl_min_protocol_version", tlsVersions[strings.ToLower(value)])
		case slices.Contains(refusedOptions, name):
			ok = value == ""
		case !slices.Contains(ignoredOptions, name):
			continue
		}
		if !ok {
			return nil, fmt.Errorf("the connection option %s is not supported with this value", name)
		}
		delete(config.RuntimeParams, name)
	}
	return config, nil
}

func withHost(text, host string) string {
	switch {
	case !strings.HasPrefix(text, "postgres://") && !strings.HasPrefix(text, "postgresql://"):
		return text + " host=" + strings.Join(strings.Fields(host), "")
	case strings.Contains(text, "?"):
		return text + "&host=" + url.QueryEscape(host)
	}
	return text + "?host=" + url.QueryEscape(host)
}

func limitTLS(config *pgconn.Config, least bool, version uint16) bool {
	all := []*tls.Config{config.TLSConfig}
	for _, f := range config.Fallbacks {
		all = append(all, f.TLSConfig)
	}
	for _, c := range all {
		if c != nil && least {
			c.MinVersion = version
		} else if c != nil {
			c.MaxVersion = version
		}
	}
	return version != 0
}

// setAddresses gives each host its address. The host's name remains for certificates and the password file.
func setAddresses(config *pgconn.Config, addresses []string) bool {
	hosts := []string{config.Host}
	for _, f := range config.Fallbacks {
		hosts = append(hosts, f.Host)
	}
	hosts = slices.Compact(hosts)
	if len(hosts) != len(addresses) || slices.ContainsFunc(addresses, func(a string) bool { _, err := netip.ParseAddr(a); return err != nil }) {
		return false
	}
	config.LookupFunc = func(_ context.Context, host string) ([]string, error) {
		return []string{addresses[max(0, slices.Index(hosts, host))]}, nil
	}
	return true
}
