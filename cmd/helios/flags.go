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
	f.StringVar(&o.SecretFile, "cluster-secret-file", "", "file with the secret that routers and nodes share")
	f.StringVar(&o.RulesFile, "hba-file", "", "file with the rules of who may connect (default: hba.conf in the data directory; without one, everyone by password)")
	f.StringSliceVar(&o.HTTPAllow, "http-allow", nil, "networks such as 10.0.0.0/8 whose machines may read /metrics and /nodes; others need a client certificate")
	f.IntVar(&o.MaxProtocol, "max-protocol", 0, "highest protocol version to announce: it keeps the cluster at that version, so that an upgrade can be taken back (default: the newest)")
	f.StringVar(&o.LogLevel, "log-level", "info", "debug, info, warn or error")
}

// memberFlags are those of a process that has no cluster file.
func memberFlags(f *pflag.FlagSet, o *node.Common) {
	commonFlags(f, o)
	f.StringSliceVar(&o.Observers, "observers", nil, "addresses of all observers, the same everywhere")
	f.StringVar(&o.Cluster, "cluster", "helios", "name of the cluster")
	f.StringVar(&o.TLSCert, "tls-cert", "", "file with the certificate for SQL clients (default: one of its own authority in the data directory)")
	f.StringVar(&o.TLSKey, "tls-key", "", "file with the key of --tls-cert, which only its owner may read")
	f.StringVar(&o.TLSCA, "tls-ca", "", "file with the authority that signs clients' certificates (default: the own one)")
}

// connectionsFlag adds --max-connections. Its value stays 0 unless it is given.
func connectionsFlag(f *pflag.FlagSet, into *int, usual string) {
	f.Var((*positive)(into), "max-connections", "clients at a time; more are refused with 53300 (default "+usual+")")
}

// positive is the value of a flag that takes a whole number above zero.
type positive int

func (p *positive) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		return errors.New("want a whole number above zero")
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
	*t = toggle(on)
	return err
}

func (t *toggle) String() string {
	if *t {
		return "true"
	}
	return ""
}

func (*toggle) Type() string     { return "bool" }
func (*toggle) IsBoolFlag() bool { return true }
