package admission

import "github.com/heliosdb/helios/types"

// Temporary is the memory of one session's temporary tables. It is for one goroutine.
type Temporary struct {
	Gate    *Gate
	charged int64
}

// temporaryStep is the unit in which temporary tables are charged.
const temporaryStep = 64 << 10

// Resize charges a new total. It cannot wait, because idle sessions may never return theirs, and so returns 53200 when
// the share is full. t may be nil.
func (t *Temporary) Resize(bytes int64) error {
	if t == nil {
		return nil
	}
	g := t.Gate
	switch more := (bytes+temporaryStep-1)/temporaryStep*temporaryStep - t.charged; {
	case more == 0 || g.o.Temporary == 0:
	case more < 0:
		g.temporary.Add(more)
		t.charged += more
	case take(&g.temporary, more, g.o.Temporary):
		t.charged += more
	default:
		return types.Errorf("53200", "out of memory").
			WithDetail("The temporary tables of this process have reached their shared limit of %d MB.", g.o.Temporary>>20).
			WithHint("Use an ordinary table and drop it when done, or raise --memory.")
	}
	return nil
}
