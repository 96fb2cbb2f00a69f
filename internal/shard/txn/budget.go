package txn

import (
	"math"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/types"
)

// Budget bounds what the open transactions of a node hold in memory together: what they have
// changed, and their locks. As it fills, they spill earlier. It is safe for concurrent use; a nil Budget bounds nothing.
type Budget struct {
	limit int64
	held  atomic.Int64
}

// NewBudget gives transactions so many bytes.
func NewBudget(bytes int64) *Budget { return &Budget{limit: bytes} }

// Limit is what transactions may have together.
func (b *Budget) Limit() int64 {
	if b == nil {
		return math.MaxInt64
	}
	return b.limit
}

// Held is how many bytes are taken now, as they were counted.
func (b *Budget) Held() int64 {
	if b == nil {
		return 0
	}
	return b.held.Load()
}

// full reports that a transaction that holds much, and cannot spill, may take no more.
func (b *Budget) full() bool { return b != nil && b.held.Load() > b.limit }

// Crowded reports that little of the budget is left, so that transactions should spill early.
func (b *Budget) Crowded() bool { return b != nil && b.held.Load() > b.limit/4*3 }

// spillLeast is what a transaction may keep in memory however much the others hold.
var spillLeast = threshold.Of[int64]("txn.spillLeast", 128<<10, 1<<10, 8<<10)

// allowance returns how much a transaction may keep in memory before it spills because of the others. In a crowded
// budget each takes only a part of what is free, so idle ones leave room for any number of later ones.
func (b *Budget) allowance() int64 {
	if !b.Crowded() {
		return math.MaxInt64
	}
	return max(spillLeast, (b.limit-b.held.Load())/4)
}

// affordsStore reports whether a transaction may have a store of its own for its spills.
func (b *Budget) affordsStore() bool { return b.allowance() >= storage.SmallScratchBytes }

func errFull(b *Budget) *types.Error {
	return types.Errorf("53200", "out of memory").
		WithDetail("The transaction cannot spill to disk, and those of this node have reached their shared limit of %d MB.", b.limit>>20).
		WithHint("Free disk space, commit more often, or raise the server's --transaction-memory.")
}

// budgetStep is how much is counted at once: nobody asks for less, so that small transactions
// neither pay for counting nor suffer from large ones.
var budgetStep = threshold.Of[int64]("txn.budgetStep", 64<<10, 256, 4<<10)

// share is what one holder has taken of a budget. Its owner guards it.
type share struct {
	budget *Budget
	taken  int64
}

// set says how many bytes the holder has now.
func (s *share) set(bytes int64) {
	if now := bytes - bytes%budgetStep; now != s.taken && s.budget != nil {
		s.budget.held.Add(now - s.taken)
		s.taken = now
	}
}

// Charge is memory of a Budget whose holder is no transaction, but can spill as one does. Its owner guards it.
type Charge struct{ share share }

// NewCharge returns an empty charge.
func (b *Budget) NewCharge() Charge { return Charge{share{budget: b}} }

// Set says how many bytes the holder has now, and returns how many it may keep unspilled. 0 releases the charge.
func (c *Charge) Set(bytes int64) (allowance int64) {
	c.share.set(bytes)
	return c.share.budget.allowance()
}
