package node

import (
	"crypto/x509"
	"net"
	"net/netip"
	"os"

	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// admits applies the rules to a client: in tells that it need not prove more, an error that
// it may not come in at all. Whoever comes from another machine must use TLS, and a router or
// node from there must show a certificate of the cluster, too.
func (d *door) admits(info *pgwire.ConnInfo, member func(user, role string) bool) (in bool, err error) {
	address, known := remoteAddr(info.Remote)
	near := !known || address.IsLoopback()
	encryption := "no encryption"
	if info.TLS != nil {
		encryption = "SSL encryption"
	}
	who := func(format string) error {
		return types.Errorf("28000", format+" for host \"%s\", user \"%s\", database \"%s\", %s", address, info.User, info.Database, encryption)
	}
	switch {
	case info.User == shard.RouterRole:
		if !near && !ofCluster(info) {
			return false, who("no pg_hba.conf entry")
		}
		return false, nil
	case !near && info.TLS == nil:
		return false, types.Errorf("28000", "connections from other machines must use TLS").WithHint("Use sslmode=require or stronger.")
	}
	rules := d.rules.Load()
	if rules == nil || !known {
		return false, nil
	}
	rule, ok := rules.Match(auth.Client{
		Database: info.Database, User: info.User, Address: address, Encrypted: info.TLS != nil,
		Member: func(role string) bool { return member(info.User, role) },
	})
	if !ok {
		return false, who("no pg_hba.conf entry")
	}
	switch rule.Method {
	case auth.MethodReject:
		return false, who("pg_hba.conf rejects connection")
	case auth.MethodTrust:
		return true, nil
	case auth.MethodCert:
		return true, certified(info, true)
	}
	if rule.ClientCert != "" {
		return false, certified(info, rule.ClientCert == "verify-full")
	}
	return false, nil
}

// ofCluster tells whether a client has shown a certificate of the cluster's own authority:
// the handshake has checked it because the client asked for the cluster by name.
func ofCluster(info *pgwire.ConnInfo) bool {
	return info.TLS != nil && info.TLS.ServerName == auth.ClusterName && len(info.TLS.VerifiedChains) > 0
}

// certified holds that a client has shown a certificate of the authority, and with named one
// with the user's name. Certificates of nodes and routers are not users'.
func certified(info *pgwire.ConnInfo, named bool) error {
	var leaf *x509.Certificate
	if info.TLS != nil && len(info.TLS.VerifiedChains) > 0 {
		leaf = info.TLS.VerifiedChains[0][0]
	}
	if leaf == nil {
		return types.Errorf("28000", "connection requires a valid client certificate")
	}
	role, name, ok := auth.HolderOf(leaf)
	if !ok {
		role, name = auth.ClientRole, leaf.Subject.CommonName
	}
	system := role == auth.NodeRole || role == auth.RouterRole || role == auth.ObserverRole
	if named && (system || name != info.User) {
		return types.Errorf("28000", "certificate authentication failed for user \"%s\"", info.User)
	}
	return nil
}

// remoteAddr is a client's address; false where it is not one of a network.
func remoteAddr(a net.Addr) (netip.Addr, bool) {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.Addr{}, false
	}
	return tcp.AddrPort().Addr().Unmap(), true
}

// ruleRows are the rows of pg_hba_file_rules: the file as it is now, faults included.
func (d *door) ruleRows() []types.Row {
	if d.o.rules == "" {
		return nil
	}
	text, err := os.ReadFile(d.o.rules)
	if err != nil {
		return []types.Row{{types.Null, types.Null, types.Null, types.Null, types.Null, types.Null, types.Null, types.Null, types.Text(err.Error())}}
	}
	var out []types.Row
	for _, l := range auth.ReadRules(text) {
		row := types.Row{types.Int(int64(l.Line)), types.Null, types.Null, types.Null, types.Null, types.Null, types.Null, types.Null, types.Null}
		if l.Fault != nil {
			row[8] = types.Text(l.Fault.Error())
			out = append(out, row)
			continue
		}
		row[1], row[2], row[3] = types.Text(l.Type), textArray(l.Databases), textArray(l.Users)
		row[4], row[6] = types.Text(l.Address), types.Text(string(l.Method))
		if l.Range.IsValid() {
			mask := net.CIDRMask(l.Range.Bits(), l.Range.Addr().BitLen())
			row[4], row[5] = types.Text(l.Range.Addr().String()), types.Text(net.IP(mask).String())
		}
		if l.ClientCert != "" {
			row[7] = textArray([]string{"clientcert=" + l.ClientCert})
		}
		out = append(out, row)
	}
	return out
}

func textArray(texts []string) types.Value {
	elems := make([]types.Value, len(texts))
	for i, text := range texts {
		elems[i] = types.Text(text)
	}
	return types.NewArray(types.TextOID, elems)
}
