package memlimit

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/heliosdb/helios/internal/resource/admission"
)

// greedyCache is a Borrower that takes all that it may.
type greedyCache struct {
	share int64
	used  atomic.Int64
}

func (c *greedyCache) Limit() int64         { return c.share }
func (c *greedyCache) Used() int64          { return c.used.Load() }
func (c *greedyCache) Borrow(ceiling int64) { c.used.Store(max(c.share, ceiling)) }

// TestLoan follows a cache while other work comes and goes. It repays without a renewal, and before any share shrinks.
func TestLoan(t *testing.T) {
	const mb = 1 << 20
	inCgroup(t, 1000*mb)
	t.Setenv("GOMEMLIMIT", "")
	LimitHeap(100 * mb) // a limit of 800 MB, so loans end at 700 MB with a tenth for garbage
	synctest.Test(t, func(t *testing.T) {
		cache := &greedyCache{share: 250 * mb}
		loan := Lend(cache)
		defer loan.Close()
		if loan.Renew(); cache.Used() != cache.share {
			t.Errorf("before the first collection the cache has %d bytes", cache.Used())
		}
		for _, step := range []struct {
			others, cache   int64 // MB
			renew, strained bool
		}{
			{others: 50, cache: 586, renew: true},
			{others: 50, cache: 586, renew: true},
			{others: 250, cache: 386},
			{others: 500, cache: 250, strained: true},
			{others: 50, cache: 250},
			{others: 50, cache: 586, renew: true},
		} {
			if adjust(usage{live: step.others*mb + cache.Used()}, 0); step.renew {
				loan.Renew()
			}
			synctest.Wait()
			if got, strained := cache.Used()/mb, admission.UnderStrain(mb) < mb; got != step.cache || strained != step.strained {
				t.Errorf("%+v: the cache has %d MB, and strained is %t", step, got, strained)
			}
		}
	})
}
