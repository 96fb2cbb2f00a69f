package admission

import (
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/types"
)

// Temporary is the memory of one session's temporary tables. It is for one goroutine.
type Temporary struct {
	Gate    *Gate
	charged int64
}

// temporaryStep is the unit in which temporary tables are charged. A session gets its first step although the share is
// full, so that it does not write a file for each row.
var temporaryStep = threshold.Of[int64]("admission.temporaryStep", 128<<10, 1<<10, 16<<10)

// Resize charges a new total, or returns 53200 if the caller must first move rows to files. It cannot wait, because idle
// sessions may never return theirs. Where there are files, a session leaves as much of the share free as it takes. t may
// be nil.
func (t *Temporary) Resize(bytes int64) error {
	if t == nil || t.Gate.o.Temporary == 0 {
		return nil
	}
	g, total := t.Gate, (bytes+temporaryStep-1)/temporaryStep*temporaryStep
	limit := g.o.Temporary
	if g.HasFiles() {
		limit = UnderStrain(limit) - total
	}
	switch more := total - t.charged; {
	case more == 0:
	case more < 0 || total == temporaryStep:
		g.temporary.Add(more)
	case !take(&g.temporary, more, limit):
		return types.Errorf("53200", "out of memory").
			WithDetail("The temporary tables of this process have reached their shared limit of %d MB.", g.o.Temporary>>20).
			WithHint("Use an ordinary table and drop it when done, or raise --memory.")
	}
	t.charged = total
	return nil
}
