package admission

import "sync/atomic"

// The shares add up to more than the budget, and charges are estimates. While the live heap is near what the budget allows,
// the process is strained: the shares that can give way shrink to a part of their size. What fits alone still runs.
var strained atomic.Bool

// strainedPart is the divisor of those shares, and the factor by which a queue stands longer before a waiter overdraws.
const strainedPart = 4

// SetStrained reports after a garbage collection whether the live heap is near what the budget allows.
func SetStrained(is bool) { strained.Store(is) }

// UnderStrain returns how much of a share to use now.
func UnderStrain(share int64) int64 {
	if strained.Load() {
		return share / strainedPart
	}
	return share
}
