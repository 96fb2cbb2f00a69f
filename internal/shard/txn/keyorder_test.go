package txn

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestKeyOrderCost looks for each key after adding it, as a load does for a unique index. The keys that
// are moved for one grow with the logarithm of their number.
func TestKeyOrderCost(t *testing.T) {
	const keys, movesMax = 50_000, 40
	var o keyOrder
	for _, n := range rand.New(rand.NewPCG(1, 2)).Perm(keys) {
		key := fmt.Sprintf("%06d", n)
		o.add(orderedKey{key: key})
		if found := slices.Collect(o.between([]byte(key), []byte(key+"x"))); len(found) != 1 || found[0].key != key {
			t.Fatalf("found %v for %q", found, key)
		}
	}
	if o.moved > movesMax*keys {
		t.Errorf("%d moves for each key", o.moved/keys)
	}
	o.remove(func(k orderedKey) bool { return k.key[5] != '0' })
	var all []string
	for k := range o.between(nil, nil) {
		all = append(all, k.key)
	}
	if len(all) != keys/10 || !slices.IsSorted(all) {
		t.Errorf("%d keys are left, sorted: %t", len(all), slices.IsSorted(all))
	}
}
