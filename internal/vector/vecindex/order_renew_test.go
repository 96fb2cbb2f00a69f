package vecindex

import (
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// A journal may repeat what a checkpoint has, and a unit that returns brings its versions again. The next renewal must
// reach each member of the version all the same: one that it missed would never end.
func TestRenewalAfterRepetition(t *testing.T) {
	set := vectordata.Images(1500, 1)
	v, key := built(t, distance.L2, set.Rows).View(), tenantMember(0, 0, 0, nil).Key
	add := func(o *Ordered, created uint64) { o.Add(tenantMember(0, 0, created, set.Rows[0])) }
	pack := func(o *Ordered) {
		if err := o.pack(o.mu.chunks[0], 0); err != nil {
			t.Fatal(err)
		}
	}
	for name, repeat := range map[string]func(*Ordered){
		"nothing":                   func(*Ordered) {},
		"the renewal":               func(o *Ordered) { o.Renew(key, 1, 2) },
		"the renewal after packing": func(o *Ordered) { pack(o); o.Renew(key, 1, 2) },
		"the second version":        func(o *Ordered) { add(o, 2) },
		"both versions":             func(o *Ordered) { pack(o); add(o, 1); o.Renew(key, 1, 2) },
	} {
		o := v.NewOrdered(new(memorySpill))
		add(o, 1)
		o.Renew(key, 1, 2)
		repeat(o)
		for at := uint64(2); at < 100; at++ {
			o.Renew(key, at, at+1)
		}
		renewals := len(o.mu.chunks[0].renewals[string(key)])
		pack(o)
		if members, _ := o.Size(); members != 1 || renewals > 3 || !o.Has(key, 100) {
			t.Errorf("repeating %s leaves %d renewals and %d members; the newest version is one: %v", name, renewals, members, o.Has(key, 100))
		}
		o.Close()
	}
}

// watchedSpill is a memorySpill that calls onRead before each read.
type watchedSpill struct {
	memorySpill
	onRead func()
}

func (s *watchedSpill) Read(id uint64, offset int, dst []byte) (bool, error) {
	s.onRead()
	return s.memorySpill.Read(id, offset, dst)
}

// spilledOrder returns an Ordered with a member of time 1 for each row, in a Room of a size, with all its codes in the spill.
func spilledOrder(t *testing.T, spill Spill, limit int64, rows int, keyOf func(row int) []byte) *Ordered {
	t.Helper()
	set := vectordata.Images(1500, 1)
	o := built(t, distance.L2, set.Rows).View().NewOrdered(spill)
	o.cache.budget = NewRoom(limit)
	t.Cleanup(o.Close)
	for row := range rows {
		o.Add(Member{Key: keyOf(row), RowKey: len(rowKey(row)), Created: 1, Vector: set.Rows[row%len(set.Rows)]})
	}
	if err := o.Tidy(0); err != nil {
		t.Fatal(err)
	}
	for _, p := range o.packedRuns() {
		for _, b := range []*blob{&p.coarse, &p.fine} {
			if err := o.cache.store(b); err != nil {
				t.Fatal(err)
			}
			o.cache.drop(b, false)
		}
	}
	return o
}

// A bulk update visits rows in the order of their keys, so it alternates between the chunks of the tenants. It must read
// each chunk about once, also if the cache is too small for the digests of all.
func TestBulkRenewalReadsChunksOnce(t *testing.T) {
	const rows, tenants = 6000, 3
	keyOf := func(row int) []byte { return tenantMember(row%tenants, row, 0, nil).Key }
	for limit, readsPerChunk := range map[int64]int{1 << 20: 1, 256 << 10: 2} {
		reads := 0
		o := spilledOrder(t, &watchedSpill{onRead: func() { reads++ }}, limit, rows, keyOf)
		for at := uint64(1); at < 4; at++ {
			reads = 0
			for row := range rows {
				key := keyOf(row)
				if !o.Has(key, at) || o.Has(key, at-1) || o.Has(key, at+1) || o.Has(append(key, 0), at) {
					t.Fatalf("row %d lacks the version of time %d, or has another", row, at)
				}
				o.Renew(key, at, at+1)
			}
			if chunks := len(o.mu.chunks); reads > readsPerChunk*chunks {
				t.Errorf("in %d bytes, update %d of %d rows in %d chunks takes %d reads", limit, at, rows, chunks, reads)
			}
		}
		if bytes := o.digests.mu.bytes; bytes == 0 || bytes > o.cache.budget.orderShare()/digestsPerShare {
			t.Errorf("in %d bytes, the digests take %d", limit, bytes)
		}
		for range digestsIdleMax + 1 {
			if err := o.Tidy(0); err != nil {
				t.Fatal(err)
			}
		}
		if bytes := o.digests.mu.bytes; bytes != 0 {
			t.Errorf("idle digests keep %d bytes", bytes)
		}
	}
}

// A restored chunk lacks the greatest time of its members. Renew must read that without blocking the other writers.
func TestRenewReadsWithoutLock(t *testing.T) {
	keyOf := func(row int) []byte { return tenantMember(0, row, 0, nil).Key }
	spill, reads := &watchedSpill{onRead: func() {}}, 0
	o := spilledOrder(t, spill, 1<<20, chunkRows, keyOf)
	o.mu.chunks[0].packed.newest.Store(0)
	spill.onRead = func() {
		if reads++; !o.write.TryLock() {
			t.Fatal("Renew reads the spill under Ordered.write")
		}
		o.write.Unlock()
	}
	for at := uint64(1); at < 10; at++ {
		o.Renew(keyOf(0), at, at+1)
	}
	if renewals := len(o.mu.chunks[0].renewals[string(keyOf(0))]); reads != 1 || renewals != 1 {
		t.Errorf("got %d reads and %d renewals, want 1 of each", reads, renewals)
	}
}
