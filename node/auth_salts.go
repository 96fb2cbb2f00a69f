package node

import (
	"sync/atomic"

	"github.com/heliosdb/helios/internal/net/auth"
)

// saltSecrets derives the secret for mock salts once for all nodes of a process, such as the demo's.
var saltSecrets saltCache

// saltCache keeps the last result of auth.SaltSecret, which is slow by design.
type saltCache struct{ last atomic.Pointer[derivedSalts] }

type derivedSalts struct{ clusterSecret, saltSecret string }

// derive returns auth.SaltSecret(clusterSecret).
func (c *saltCache) derive(clusterSecret string) ([]byte, error) {
	if last := c.last.Load(); last != nil && last.clusterSecret == clusterSecret {
		return []byte(last.saltSecret), nil
	}
	secret, err := auth.SaltSecret(clusterSecret)
	if err == nil {
		c.last.Store(&derivedSalts{clusterSecret, string(secret)})
	}
	return secret, err
}
