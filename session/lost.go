package session

import (
	"fmt"
	"strings"

	"github.com/heliosdb/helios/types"
)

// Lost is what lossy promotions have taken from a shard's history, oldest first.
type Lost []LostSpan

// LostSpan is a stretch of timestamps of which nothing is left: commits above After and below
// Floor, where the clock of the next term began, may have been answered.
type LostSpan struct{ After, Floor uint64 }

// lostTold is how many spans a shard tells its routers.
const lostTold = 64

// String writes the newest spans for ParseLost.
func (l Lost) String() string {
	var b strings.Builder
	for _, s := range l[max(len(l)-lostTold, 0):] {
		fmt.Fprintf(&b, "%d-%d ", s.After, s.Floor)
	}
	return strings.TrimSuffix(b.String(), " ")
}

// ParseLost reads what String has written.
func ParseLost(text string) (Lost, error) {
	var l Lost
	for field := range strings.FieldsSeq(text) {
		var s LostSpan
		if _, err := fmt.Sscanf(field, "%d-%d", &s.After, &s.Floor); err != nil {
			return nil, fmt.Errorf("lost timestamps %q: %w", field, err)
		}
		l = append(l, s)
	}
	return l, nil
}

// Check refuses a token that names a commit which was lost.
func (l Lost) Check(token uint64) error {
	if floor := l.floor(token); floor == 0 {
		return nil
	}
	return types.Errorf("40001", "the commit at %d was lost in a failover", token).
		WithDetail("What the session has seen or written since may be gone, too.").
		WithHint("helios.lost_writes lists the lost writes. Run the transaction again to see the current data.")
}

// floor is where history goes on after the commit that a token names, 0 if that was not lost.
func (l Lost) floor(token uint64) uint64 {
	for _, s := range l {
		if s.After < token && token < s.Floor {
			return s.Floor
		}
	}
	return 0
}

// Survived fails once when the commit that the session's token names was lost, be it its own
// or that of the token it was given. From then on the session goes by what is there.
func (i *Info) Survived(l Lost) error {
	for _, token := range []uint64{i.token.Load(), i.given.Load()} {
		if err := l.Check(token); err != nil {
			i.SetToken(l.floor(token))
			i.given.Store(0)
			return err
		}
	}
	return nil
}
