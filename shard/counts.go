package shard

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/heliosdb/helios/placement"
)

// unitRows is how many rows a unit has, and the bytes of their keys and values.
type unitRows struct{ rows, bytes int64 }

// unitCounter counts the rows of units that tables have for themselves. The keeper meets every key
// when it looks for garbage, so that nobody else has to.
type unitCounter struct {
	units  map[placement.Unit]*unitRows // nil in place of a unit of others
	prefix [unitPrefixBytes]byte        // of the key before, and where it was counted
	at     *unitRows
}

// newUnitCounter knows the units that this shard owns now.
func (s *Shard) newUnitCounter() *unitCounter {
	c := &unitCounter{units: map[placement.Unit]*unitRows{}}
	s.mu.Lock()
	defer s.mu.Unlock()
	for u, x := range s.mu.units.state {
		if u.Space != 0 && x.State != unitGone {
			c.units[u] = &unitRows{}
		}
	}
	return c
}

// add takes the keys of a store in order.
func (c *unitCounter) add(key []byte, bytes int) {
	if len(key) < unitPrefixBytes || key[0] != rowPrefix {
		return
	}
	if prefix := [unitPrefixBytes]byte(key); prefix != c.prefix {
		c.prefix = prefix
		c.at = c.units[placement.Unit{Space: binary.BigEndian.Uint32(prefix[1:]), N: binary.BigEndian.Uint32(prefix[5:])}]
	}
	if c.at != nil {
		c.at.rows++
		c.at.bytes += int64(bytes)
	}
}

// covers tells whether a count has all units of another one.
func (c *unitCounter) covers(other *unitCounter) bool {
	for u := range other.units {
		if c == nil || c.units[u] == nil {
			return false
		}
	}
	return true
}

// countPatience is how long somebody who asks for units that have not been counted waits for that.
const countPatience = 500 * time.Millisecond

// UnitRows gives the last count, which is half a minute old at most but for the time it took: a
// line for each unit with its space, number, rows and bytes. Units that came later are counted at
// once; where that takes long, for the next who asks.
func (s *Shard) UnitRows(ctx context.Context) string {
	owned := s.newUnitCounter()
	if !s.counted.Load().covers(owned) {
		select {
		case s.wake <- struct{}{}:
		default:
		}
		ctx, cancel := context.WithTimeout(ctx, countPatience)
		defer cancel()
		s.waitFor(ctx, func() (bool, error) { return s.counted.Load().covers(owned), nil }) //nolint:errcheck // the last count serves
	}
	c := s.counted.Load()
	if c == nil {
		return ""
	}
	var b strings.Builder
	for u, n := range c.units {
		fmt.Fprintln(&b, u.Space, u.N, n.rows, n.bytes)
	}
	return b.String()
}
