package remote

import (
	"os"
	"testing"
)

// TestLibpqEnvironment: what is set for psql changes nothing of the connections between nodes.
func TestLibpqEnvironment(t *testing.T) {
	for name, value := range map[string]string{
		"PGSERVICE": "undefined", "PGMINPROTOCOLVERSION": "3.2", "PGMAXPROTOCOLVERSION": "nonsense", "PGSSLNEGOTIATION": "direct",
		"PGSSLROOTCERT": "/no/such/file", "PGCONNECT_TIMEOUT": "soon", "PGTARGETSESSIONATTRS": "none", "PGREQUIREAUTH": "gss",
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, value)
			n := newNetwork()
			n.start(t, "a:1")
			client := newTestClient(t, n, func(*Options) {})
			get(t, client.Pool("a:1", "db")).Release()
			if c := client.config; c.MinProtocolVersion != "3.0" || c.SSLNegotiation != "" {
				t.Errorf("protocol %q, negotiation %q", c.MinProtocolVersion, c.SSLNegotiation)
			}
			if got := os.Getenv(name); got != value {
				t.Errorf("the variable is %q afterwards, want %q", got, value)
			}
		})
	}
}
