package vecindex

import (
	"math"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// TestBorrow gives an index and an order two thirds of what their one-bit codes need. With a loan, searches read no
// codes. The cache takes no more than those need, and repays it.
func TestBorrow(t *testing.T) {
	const tenantRows = 2000
	set := embeddingSet(768, 12_000, 20)
	n := storedIndex(t, distance.Cosine, set.Rows, 1<<30)
	d := restartBehind(n, set.Rows, 240)
	m, o := n.x.cache.budget, n.x.View().NewOrdered(new(memorySpill))
	for i, vector := range set.Rows {
		o.Add(tenantMember(i/tenantRows, i, 1, vector))
	}
	n.check(o.Tidy(0))
	// codeReads lets the cache adapt to a ceiling, and returns the reads of codes by searches of both kinds.
	codeReads := func(ceiling int64) (reads int) {
		for range 3 {
			m.Borrow(ceiling)
			n.check(o.Tidy(0))
			for w, more := new(Warming), true; more; {
				var err error
				more, err = w.Step(n.x, nil)
				n.check(err)
			}
		}
		if m.Used() > max(ceiling, m.Limit()) {
			t.Errorf("under a ceiling of %d, the cache holds %d bytes", ceiling, m.Used())
		}
		for _, l := range n.x.View().lists.from(int(FirstList)) {
			if l.isMissing() {
				reads++
			}
		}
		d.measure(t, set.Queries, func(i int, q Query) (Found, []int, error) {
			q.Slack = n.x.View().OrderedSlack(q.Recall)
			f, _, err := n.x.View().SearchOrdered(q, o.Select([]KeyRange{tenantRange(i % (len(set.Rows) / tenantRows))}))
			reads += f.Read
			return f, nil, err
		})
		return reads
	}
	without, partly, fully := codeReads(0), codeReads(m.Limit()/4*5), codeReads(math.MaxInt64)
	if fully != 0 || partly == 0 || partly >= without {
		t.Errorf("%d reads of codes without a loan, %d with a small one, and %d with any", without, partly, fully)
	}
	if each := m.capacity() / int64(len(set.Rows)); each > 380 {
		t.Errorf("the cache may take %d bytes for each row", each)
	}
	if codeReads(0) == 0 {
		t.Error("the loan is not repaid")
	}
	o.Close()
	if m.Borrow(math.MaxInt64); m.capacity() != m.Limit() {
		t.Errorf("without the order the codes fit, but the cache borrows %d bytes", m.capacity()-m.Limit())
	}
}
