//go:build !chaosbug

package simtest

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/test/sample"
)

// TestSeeds runs many seeds: nothing confirmed is lost, nothing that failed is there,
// nothing is doubled or torn, unique keys hold, no read misses what was confirmed before, the
// cluster recovers from everything and the nodes of each shard end up equal. In mode async a failover
// may lose what was confirmed, and helios.lost_writes shows all of it. Clocks jump, and what a cut
// link had swallowed arrives late. Proves F16, F20.
func TestSeeds(t *testing.T) {
	first, count := seeds(t)
	runSeeds(t, first, count)
}

// TestDisasters runs a tenth as many seeds whose faults lose acknowledged commits.
func TestDisasters(t *testing.T) {
	first, count := seeds(t)
	runSeeds(t, firstDisaster+first%firstDisaster, max(1, count/10))
}

// failureSigns matches what a reader of a long output needs first: failures, panics, and the top frames of
// goroutines that keep the bubble's clock from advancing.
var failureSigns = regexp.MustCompile(`(?m)^.*FAILURE: .*|^panic: .*|^goroutine \d+ \[(runn|sync\.(RW)?Mutex).*bubble.*(\n.+){0,20}`)

func runSeeds(t *testing.T, first, count uint64) {
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			if output, err := runSeed(t, seed); err != nil {
				t.Errorf("seed %d: %v\n%s\n%s", seed, err, strings.Join(failureSigns.FindAllString(output, 6), "\n"), output)
			} else if count == 1 {
				t.Logf("seed %d\n%s", seed, output)
			}
		})
	}
}

// seeds says which seeds to run.
func seeds(t *testing.T) (first, count uint64) {
	if first, count, ok := chosenSeeds(t); ok {
		return first, count
	}
	if testing.Short() {
		return 1, 10
	}
	if sample.Long() {
		return 1, seedCount
	}
	const parts = 10
	return 1 + sample.Number(t)%parts*(seedCount/parts), seedCount / parts
}
