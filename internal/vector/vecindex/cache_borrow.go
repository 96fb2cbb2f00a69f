package vecindex

import "sync/atomic"

// A search reads the disk for each list or chunk whose one-bit codes are not in memory. While those codes exceed the
// Room's budget, it therefore borrows memory that the rest of the process leaves unused. It borrows nothing for vectors
// or fine codes, which save fewer reads than the page cache does with the same bytes.

// loan is what a Room holds beyond its budget. Room.mu serializes the changes of bytes and forOrders.
type loan struct {
	bytes      atomic.Int64
	forOrders  atomic.Int64 // what the orders may take beyond half of the budget
	orderCodes atomic.Int64 // the bytes of all orders with their one-bit codes in memory, and no fine codes
}

// capacity returns the bytes that the Room may hold now.
func (m *Room) capacity() int64 { return m.limit + m.loan.bytes.Load() }

// orderShare returns the bytes that all orders together may hold now.
func (m *Room) orderShare() int64 { return m.limit/2 + m.loan.forOrders.Load() }

// Borrow lets the Room exceed its budget by what its one-bit codes lack, up to a ceiling for all of its bytes, and to
// twice the budget. If it holds more than that, it evicts lists at once, and its orders follow at their next Tidy.
func (m *Room) Borrow(ceiling int64) {
	defer m.evictFor(0)
	m.mu.Lock()
	defer m.mu.Unlock()
	orders := m.loan.orderCodes.Load()
	if orders > 0 { // fine codes fill the orders' half of the budget, and refill leaves a slack
		orders = max(orders+m.slack(), min(m.ordered.Load(), m.limit/2))
	}
	wanted := orders + m.centres.Load() + 2*m.slack() // warming leaves that free
	for _, x := range m.mu.indexes {
		wanted += x.published().compactBytes()
	}
	lacking, forOrders := max(0, wanted-m.limit), max(0, orders-m.limit/2)
	granted := max(0, min(lacking, ceiling-m.limit, m.limit))
	if granted < lacking {
		forOrders = int64(float64(forOrders) * float64(granted) / float64(lacking))
	}
	m.loan.bytes.Store(granted)
	m.loan.forOrders.Store(forOrders)
}

// compactBytes returns about what the lists of the index take in compact form, with their spare capacity. It is 0 for an
// index without stored lists, which has no such form.
func (v *View) compactBytes() int64 {
	if v.disk == nil {
		return 0
	}
	return int64(v.rows) * int64(v.c.size/8+v.c.packedFineBytes()+compactRowBytes) / 8 * 9
}

// reportCodes updates the Ordered's part of loan.orderCodes.
func (o *Ordered) reportCodes() {
	var bytes int64
	o.mu.RLock()
	for _, c := range o.mu.chunks {
		if bytes += c.unpackedBytes(); c.packed != nil {
			bytes += int64(c.packed.coarseBytes(o.c))
		}
	}
	o.mu.RUnlock()
	p := &o.cache
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mu.closed {
		p.budget.loan.orderCodes.Add(bytes - p.mu.wanted)
		p.mu.wanted = bytes
	}
}
