package node

import (
	"fmt"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/feature"
)

// checkFeatures refuses a node whose role needs a disabled feature.
func (o ServerOptions) checkFeatures(enabled feature.Set) error {
	if o.Mode == "standby" {
		if err := enabled.Require(feature.Standbys, "--ha-mode standby"); err != nil {
			return err
		}
	}
	if o.Shard > 1 {
		return enabled.Require(feature.Sharding, fmt.Sprint("--shard ", o.Shard))
	}
	return nil
}

// checkMapFeatures refuses a router for a cluster whose shape needs a disabled feature. m may be nil.
func checkMapFeatures(enabled feature.Set, m *cluster.Map) error {
	if m == nil {
		return nil
	}
	for _, s := range m.Shards {
		if len(s.Nodes) > 1 && !enabled.Has(feature.Standbys) {
			return enabled.Require(feature.Standbys, fmt.Sprint("the standby of shard ", s.ID))
		}
	}
	if len(m.Shards) > 1 {
		return enabled.Require(feature.Sharding, "a second shard")
	}
	return nil
}

// enabledFeatures refuses a list without the features that the demo's shape needs.
func (o DemoOptions) enabledFeatures() (feature.Set, error) {
	enabled, err := feature.Parse(o.Features)
	if err != nil {
		return enabled, fmt.Errorf("--features: %w", err)
	}
	if err := enabled.Require(feature.Standbys, "the standby of each demo shard"); err != nil || o.Shards <= 1 {
		return enabled, err
	}
	return enabled, enabled.Require(feature.Sharding, fmt.Sprint("--shards ", o.Shards))
}
