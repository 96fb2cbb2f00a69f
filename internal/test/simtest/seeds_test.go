//go:build !chaosbug

package simtest

import (
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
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

// TestFlippedBits runs a tenth as many seeds that damage files of primaries and standbys under load. Nothing may be
// lost, and each shard must end with good copies only.
func TestFlippedBits(t *testing.T) {
	first, count := seeds(t)
	runSeeds(t, firstFlip+first%firstFlip, max(1, count/10))
}

// TestParallelSeeds runs a tenth as many seeds as TestSeeds, whose faults meet several moves at once. They are
// even, like all seeds with several shards.
func TestParallelSeeds(t *testing.T) {
	first, count := seeds(t)
	count = max(1, count/10)
	var ran, seen atomic.Uint64
	t.Cleanup(func() {
		if t.Logf("%s in %d of %d seeds", sawParallel, seen.Load(), ran.Load()); seen.Load() < ran.Load()/8 {
			t.Error("too few seeds have reached parallel moves")
		}
	})
	for i := range count {
		seed := firstParallel + 2*(first+i)%firstParallel
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			if ran.Add(1); strings.Contains(checkSeed(t, seed, false), sawParallel) {
				t.Log(sawParallel)
				seen.Add(1)
			}
		})
	}
}

// failureSigns matches what a reader of a long output needs first: failures, panics, and the top frames of
// goroutines that keep the bubble's clock from advancing.
var failureSigns = regexp.MustCompile(`(?m)^.*FAILURE: .*|^panic: .*|^goroutine \d+ \[(runn|sync\.(RW)?Mutex).*bubble.*(\n.+){0,20}`)

func runSeeds(t *testing.T, first, count uint64) {
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			checkSeed(t, seed, count == 1)
		})
	}
}

// checkSeed plays a seed and returns its output, which it logs after a failure or if verbose is set.
func checkSeed(t *testing.T, seed uint64, verbose bool) string {
	output, err := runSeed(t, seed)
	if err != nil {
		t.Errorf("seed %d: %v\n%s\n%s", seed, err, strings.Join(failureSigns.FindAllString(output, 6), "\n"), output)
	} else if verbose {
		t.Logf("seed %d\n%s", seed, output)
	}
	return output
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
	count = max(1, seedCount/32)
	return 1 + sample.Number(t)*count%(firstFlip-count), count
}
