package memlimit

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/resource/admission"
)

// MinBudget is the smallest budget in which a node's fixed buffers leave room for work.
const MinBudget = 256 << 20

// assumedBudget applies on a system that does not report its memory.
const assumedBudget = 8 << 30

// fixedBytes is about what a node takes without any data.
const fixedBytes = 128 << 20

var budget atomic.Int64

// SetBudget sets the memory budget of the process; 0 restores the default. Call it before any node starts.
func SetBudget(bytes int64) { budget.Store(bytes) }

// knownBudget is Budget, or 0 if neither the user nor the system gives a size.
func knownBudget() int64 { return cmp.Or(budget.Load(), Available()/10*9) }

// Budget returns the memory that the process plans for. The default is nine tenths of Available.
func Budget() int64 { return cmp.Or(knownBudget(), assumedBudget) }

// Shares are the limits of a node's consumers of memory, in bytes.
type Shares struct {
	Blocks       int64 // the store's block cache, outside Go's heap
	Vectors      int64 // the cache of the vector indexes
	Transactions int64 // writes and locks
	Statements   int64 // sorts, groups and joins
	Plans        int64 // cached plans, with those of routines
	ReadAhead    int64 // rows that a router has received and no statement has taken yet
	Listeners    int64 // notifications that wait for their listeners

	Admission admission.Options // messages, their trees and plans, prepared statements, temporary tables and the catalog
}

// Divide returns the shares of each of the nodes in this process. The remainder of the budget is for
// memtables, log buffers, connections and garbage.
func Divide(nodes int) Shares {
	all, heap := Budget()/int64(nodes), min(Budget(), Configured())/int64(nodes)
	ceiling := max(heap/2, heap*int64(nodes)/4) // nodes that share a process seldom need theirs at once
	return Shares{
		Blocks: all / 16, Vectors: max(heap-fixedBytes, heap/4) / 3, Transactions: heap / 8, Statements: heap / 4, Plans: heap / 32,
		ReadAhead: heap / 16, Listeners: heap / 16,
		Admission: admission.Options{
			Running: heap / 6, Ceiling: ceiling, Buffers: heap / 32, Kept: heap / 16, Temporary: heap / 8, Catalog: ceiling / 4,
		},
	}
}

// sizeUnits are PostgreSQL's: powers of 1024.
var sizeUnits = []struct {
	name  string
	shift int
}{{"kB", 10}, {"MB", 20}, {"GB", 30}, {"TB", 40}, {"B", 0}, {"", 0}}

// ParseSize reads a number of bytes such as 512MB.
func ParseSize(text string) (int64, error) {
	for _, u := range sizeUnits {
		digits, ok := strings.CutSuffix(text, u.name)
		if !ok {
			continue
		}
		n, err := strconv.ParseInt(strings.TrimSpace(digits), 10, 64)
		if err != nil || n < 0 || n<<u.shift>>u.shift != n {
			break
		}
		return n << u.shift, nil
	}
	return 0, errors.New("must be a number followed by B, kB, MB, GB or TB")
}
