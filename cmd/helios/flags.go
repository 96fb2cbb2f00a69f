package main

import (
	"errors"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/heliosdb/helios/node"
)

// commonFlags are those of every process but the demo.
func commonFlags(f *pflag.FlagSet, o *node.Common) {
	o.Version = version
	memoryFlag(f, minimumMemory(1))
	f.StringVar(&o.SecretFile, "cluster-secret-file", "", "file with the secret that all processes of the cluster share; only its owner may read it")
	f.StringVar(&o.RulesFile, "hba-file", "", "client authentication rules in pg_hba.conf format (default hba.conf in the data directory, else password authentication for all)")
	f.StringSliceVar(&o.HTTPAllow, "http-allow", nil, "networks, such as 10.0.0.0/8, that may read /metrics and /nodes without a client certificate")
	f.IntVar(&o.MaxProtocol, "max-protocol", 0, "highest cluster protocol version to announce; holds the cluster at that version so that an upgrade can be rolled back (default the newest)")
	featuresFlag(f, &o.Features)
	f.StringVar(&o.LogStatement, "log-statement", "", "statements to log: none, ddl, mod or all (default none)")
	f.StringVar(&o.LogMinDuration, "log-min-duration-statement", "", "log statements that take at least this long, such as 250ms")
	switchFlag(f, &o.LogLockWaits, "log-lock-waits", "log statements that wait for a lock for more than a second")
	f.StringVar(&o.LogLevel, "log-level", "info", "minimum log level: debug, info, warn or error")
}

// memberFlags are those of a process that has no cluster file.
func memberFlags(f *pflag.FlagSet, o *node.Common) {
	commonFlags(f, o)
	f.StringSliceVar(&o.Observers, "observers", nil, "comma-separated addresses of all observers; use the same list for every process")
	f.StringVar(&o.Cluster, "cluster", "helios", "cluster name")
	f.StringVar(&o.TLSCert, "tls-cert", "", "server certificate file for SQL connections (default a certificate generated in the data directory)")
	f.StringVar(&o.TLSKey, "tls-key", "", "private key file for --tls-cert; only its owner may read it")
	f.StringVar(&o.TLSCA, "tls-ca", "", "CA certificate file for verifying client certificates (default the CA generated in the data directory)")
}

// connectionsFlag adds --max-connections. Its value stays 0 unless it is given.
func connectionsFlag(f *pflag.FlagSet, into *int, usual string) {
	f.Var((*positive)(into), "max-connections", "maximum number of client connections; further clients get SQLSTATE 53300 (default "+usual+")")
}

// positive is the value of a flag that takes a whole number above zero.
type positive int

func (p *positive) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		return errors.New("must be a positive integer")
	}
	*p = positive(n)
	return nil
}

func (p *positive) String() string { return strconv.Itoa(int(*p)) }
func (*positive) Type() string     { return "int" }

// switchFlag adds a flag that takes no value.
func switchFlag(f *pflag.FlagSet, into *bool, name, usage string) {
	f.VarPF((*toggle)(into), name, "", usage).NoOptDefVal = "true"
}

// toggle is a boolean flag that reads as empty while it is off, as its unset variable does.
type toggle bool

func (t *toggle) Set(text string) error {
	on, err := strconv.ParseBool(text)
	if err != nil {
		return errors.New("must be true or false")
	}
	*t = toggle(on)
	return nil
}

func (t *toggle) String() string {
	if *t {
		return "true"
	}
	return ""
}

func (*toggle) Type() string     { return "bool" }
func (*toggle) IsBoolFlag() bool { return true }

func featuresFlag(f *pflag.FlagSet, list *string) {
	f.StringVar(list, "features", "", "comma-separated feature flags to enable, or none; \"helios version --features\" lists them (default all)")
}
