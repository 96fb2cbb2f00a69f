package vecindex

import (
	"errors"

	"github.com/heliosdb/helios/internal/vector/deferral"
)

// Query describes a search for the K rows nearest to a vector.
type Query struct {
	Vector []float32
	K      int
	Within float64 // excludes farther rows; 0 or infinity excludes none
	At     uint64  // the snapshot's timestamp
	// Bound, when positive, is a distance within which the caller has K rows from elsewhere. The search
	// proceeds as if it had found those itself, and returns only rows that are no farther.
	Bound float64
	// Rivals, unless nil, lets Search leave the candidates unread that they beat, where reads are dear. The hits are then
	// complete only as far as Found.Deferred does not contest them.
	Rivals deferral.Rivals
	// VoidAlways asks for the rows without a distance even if there are K others. VoidWithin includes them
	// regardless of Within.
	VoidAlways, VoidWithin bool
	// Effort determines how many lists are visited. It is a result of [View.Effort], or Exact.
	Effort float64
	// Recall is the target that Effort is for. A higher one widens the error margin of the codes.
	Recall float64
	// Slack is the share of the nearest rows that the search may miss in order to read fewer. It is a result of [View.Plan]
	// or [View.OrderedSlack], or 0.
	Slack float64
	// Presume lets SearchOrdered take a member for the version that the snapshot sees, unless it knows better. The caller must
	// verify the hits that are [Hit.Presumed], and search again without Presume if one is not visible.
	Presume bool
	// Memo, when set, caches the results of Rows.Accept.
	Memo *Memo
	// Refusals, when not 0, is the number of distances wanted in Found.Refused.
	Refusals int
	// Most and Loads, when not 0, limit the calls of Rows.Accept and Rows.Load. Beyond them the search fails with ErrMany.
	Most, Loads int
	Rows        Rows
}

// Rows is the table, as the caller of a search sees it.
type Rows interface {
	// Skip reports whether to exclude a row, as one of which the caller has another version.
	Skip(key string) bool
	// Filters reports whether the search is to call Accept.
	Filters() bool
	// Accept reports whether a row qualifies. The hit of a row without a distance has only its key.
	Accept(Hit) (bool, error)
	// Load reads the vector of a hit, which has the key and the timestamp of the version. It may reuse the result's memory
	// in its next call.
	Load(Hit) ([]float32, error)
	// Prefetches reports whether the search is to call Prefetch.
	Prefetches() bool
	// Prefetch makes a later Load of a row fast. While reads are slow, the search calls it concurrently for the rows that
	// it expects to load.
	Prefetch(Hit)
	// Check is called for each list and periodically within one. Its error ends the search.
	Check() error
}

// Hit is a row that was found.
type Hit struct {
	Key      string
	Distance float64   // monotonic in the true distance; squared for L2
	Vector   []float32 // nil unless it is cached; read only
	Created  uint64    // the timestamp of the row's version; 0 if the caller must read the row at the snapshot

	far          float64 // the listDistance of its list
	uncalibrated bool    // it was written after calibration
	row          *row
}

// Presumed reports whether the snapshot may see another version of the row, or none. See Query.Presume.
func (h Hit) Presumed() bool { return h.row != nil && h.row.presumed }

// Found is the result of a search: the K nearest rows, ordered by distance and then key, and any that tie
// with the last.
type Found struct {
	Hits []Hit
	// Void has the keys of rows without a distance, which sort after all others. It is filled if there are
	// fewer than K hits, or if the query asks for it.
	Void []string
	// Newer is the time of a change in the view, after the snapshot, that may alter the result: a row that
	// has come near enough, or a hit that has gone. It is 0 if a search of the newest rows would find the same.
	Newer uint64
	// Refused has the true distances of the Query.Refusals nearest rows that Rows.Accept has rejected, in no
	// order. It may lack those beyond the last hit.
	Refused []float64
	// Deferred has the best of the candidates that Query.Rivals have beaten.
	Deferred deferral.Report
	Stats

	hasRadius bool
	radius    float64 // no row that is farther could be a hit
}

// Excludes reports whether a row with a vector is too far from the query to change what a search of
// this view has found.
func (v *View) Excludes(f Found, query, vector []float32) bool {
	return f.hasRadius && len(vector) == v.c.Dims && v.c.measure(query, vector) > f.radius
}

// Stats counts the work of a search.
type Stats struct {
	Lists, Codes, Compared int
	Read                   int  // lists whose rows or codes were not in memory
	All                    bool // it went through all lists
	// KnownPassed and KnownRefused count the rows for which the memo had the filter's result.
	KnownPassed, KnownRefused int
}

// ErrMany reports that a search has given up, and that the caller must find the rows another way, such as a
// sequential scan. Either the search has exceeded its limit of rows, or codes that it needs are unavailable.
var ErrMany = errors.New("vecindex: too many rows have to be looked at")
