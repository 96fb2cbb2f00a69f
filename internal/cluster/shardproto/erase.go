package shardproto

import (
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/types"
)

// Erase runs VACUUM FULL on one node. It takes an Erasure and returns an Erased, both as JSON.
const Erase = "SELECT helios.erase($1)"

// Erasure asks a node to remove the deleted rows of some tables from its files.
type Erasure struct {
	Tables []types.OID `json:"tables"`
	// Deleted asks a primary for what was deleted up to this timestamp, or up to its own present.
	Deleted hlc.Timestamp `json:"deleted,omitempty"`
	// Follows asks a standby instead for what its primary has erased, which is all below Horizon.
	Follows bool          `json:"follows,omitempty"`
	Horizon hlc.Timestamp `json:"horizon,omitempty"`
}

// Erased is a node's answer to an Erasure.
type Erased struct {
	Horizon hlc.Timestamp `json:"horizon"`           // the garbage horizon that the node has used
	Keepers []Keeper      `json:"keepers,omitempty"` // empty if no deleted row is left
}

// Keeper is something that keeps deleted rows in a node's files.
type Keeper struct {
	Name   string `json:"name"`   // such as "slot orders"
	Remedy string `json:"remedy"` // an imperative, such as "Drop the branch"
}

// Warning returns the notice for a client. place names the files.
func (k Keeper) Warning(place string) *types.Error {
	e := types.Errorf("01000", "deleted rows may remain in %s: %s keeps them", place, k.Name)
	e.Severity = "WARNING"
	return e.WithHint("%s, and run VACUUM FULL again.", k.Remedy)
}
