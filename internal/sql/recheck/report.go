package recheck

import (
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/heliosdb/helios/hlc"
)

// Report describes the rows that a holding run has met.
type Report struct {
	Newest   hlc.Timestamp // of the changed ones that it holds, or 0; the next run must read at or above it
	Departed bool          // one of those may be at another key now
	Passed   hlc.Timestamp // the newest change of a row that it has passed over, or 0

	Unchanged int64 // rows that it has locked
	Changed   int64 // the same, without those that are gone
	Kept      int64 // those of Unchanged that existed in the run before; counted only under PassNew

	Keys Digests
}

// Digests tell sets of rows apart, which counts do not. Each is the sum of the Digest of some rows.
type Digests struct {
	Unchanged, Changed uint64 // of the rows that Report counts under these names
	Stable, Revised    uint64 // of its kept rows without, and with, a change since the snapshot of the run before
}

// Digest returns the contribution of the row at a key to Digests.
func Digest(key []byte) uint64 { return xxhash.Sum64(key) }

// Add widens r to cover the rows of another shard.
func (r *Report) Add(more Report) {
	r.Newest, r.Departed, r.Passed = max(r.Newest, more.Newest), r.Departed || more.Departed, max(r.Passed, more.Passed)
	r.Unchanged, r.Changed, r.Kept = r.Unchanged+more.Unchanged, r.Changed+more.Changed, r.Kept+more.Kept
	a, b := r.Keys, more.Keys
	r.Keys = Digests{a.Unchanged + b.Unchanged, a.Changed + b.Changed, a.Stable + b.Stable, a.Revised + b.Revised}
}

// Parameter is where a shard sends its Report to a router.
const Parameter = "helios.stale"

// Text returns the value of Parameter for the run at a snapshot.
func (r *Report) Text(snapshot hlc.Timestamp) string {
	return fmt.Sprintf("%d %d %t %d %d %d %d %d %d %d %d", uint64(snapshot), uint64(r.Newest), r.Departed, uint64(r.Passed),
		r.Unchanged, r.Changed, r.Kept, r.Keys.Unchanged, r.Keys.Changed, r.Keys.Stable, r.Keys.Revised)
}

// ParseReport reads a value of Parameter. A connection keeps that, so one of another snapshot stands for no rows.
func ParseReport(text string, snapshot hlc.Timestamp) (r Report) {
	var at hlc.Timestamp
	_, err := fmt.Sscan(text, &at, &r.Newest, &r.Departed, &r.Passed, &r.Unchanged, &r.Changed, &r.Kept,
		&r.Keys.Unchanged, &r.Keys.Changed, &r.Keys.Stable, &r.Keys.Revised)
	if err != nil || at != snapshot {
		return Report{}
	}
	return r
}
