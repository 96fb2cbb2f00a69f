package workload

import (
	"math"
	"sync"
	"time"

	"github.com/heliosdb/helios/types"
)

// changes counts, for each column, the updates that have given it another value. A statement's text cannot tell
// that: an ORM sets every column of a row, mostly to the value that it has.
type changes struct {
	mu      sync.Mutex
	columns map[Key]*Statement
	aged    time.Time
}

// changedColumnsMax bounds the columns that are counted. Further ones are counted once others have been forgotten.
const changedColumnsMax = 50_000

// CountChanges adds a batch of updates that has changed a column's value in so many rows.
func (s *Store) CountChanges(table types.OID, column int16, rows int) {
	c, key := &s.changes, Key{Table: table, Column: column}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.columns == nil {
		c.columns, c.aged = map[Key]*Statement{}, time.Now()
	}
	if c.columns[key] == nil {
		if len(c.columns) == changedColumnsMax {
			return
		}
		c.columns[key] = &Statement{Key: key}
	}
	c.columns[key].Calls++
	c.columns[key].Rows += float64(rows)
}

// list discounts the counts by their age, and returns them.
func (c *changes) list() (all []Statement) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	factor := math.Exp2(-float64(now.Sub(c.aged)) / float64(HalfLife))
	c.aged = now
	for key, s := range c.columns {
		if all = append(all, *s); s.Calls*factor < forgotten { // recent counts are returned in full
			delete(c.columns, key)
		}
		s.Calls, s.Rows = s.Calls*factor, s.Rows*factor
	}
	return all
}

func (c *changes) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.columns = nil
}
