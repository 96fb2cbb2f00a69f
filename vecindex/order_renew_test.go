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
