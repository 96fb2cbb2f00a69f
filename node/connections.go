package node

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/heliosdb/helios/pgwire"
)

// connectionLimit is max_connections of a SQL port; 0 is the default of a node.
type connectionLimit int

const (
	defaultConnections  = 500
	maxConnections      = 1_000_000
	reservedConnections = 3 // superuser_reserved_connections
)

// parseConnectionLimit checks the value of --max-connections; 0 means that it was not given.
func parseConnectionLimit(n int) (connectionLimit, error) {
	if n < 0 || n > maxConnections {
		return 0, fmt.Errorf("--max-connections %d: must be between 1 and %d", n, maxConnections)
	}
	return connectionLimit(n), nil
}

func (l connectionLimit) clients() int { return cmp.Or(int(l), defaultConnections) }

// reserved is how many of the connections only superusers get. Others always have one at least.
func (l connectionLimit) reserved() int { return min(reservedConnections, l.clients()-1) }

// wire returns the limits of the port. A low max_connections does not lower the bound on logins under
// way, which routers and other nodes share with clients.
func (l connectionLimit) wire() pgwire.Limits {
	logins := max(l.clients(), defaultConnections)
	return pgwire.Limits{Conns: l.clients(), Reserved: cmp.Or(l.reserved(), -1), Strangers: 2 * logins, StrangersByIP: logins}
}

// settings returns what SHOW and pg_settings report of the limit.
func (l connectionLimit) settings() map[string]string {
	return map[string]string{
		"max_connections":                strconv.Itoa(l.clients()),
		"superuser_reserved_connections": strconv.Itoa(l.reserved()),
	}
}
