package search

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// counter counts the rows that access paths find. It reads only as many as a question needs, and resumes for the next.
type counter struct {
	s          *search
	paths      []*ir.Access
	remembered bool // the index's memo of the filter counts the same rows
	cursor     Matches
	count      int
	ended      bool

	collects bool
	keys     []vecindex.KeyRange // one for each row, if it collects
	buf      []byte
	listed   []string // the same keys, ascending; nil until list has succeeded
}

// reaches reports whether the paths find at least n rows.
func (c *counter) reaches(ctx context.Context, n int) (bool, error) {
	if c.count >= n || c.ended {
		return c.count >= n, nil
	}
	if c.remembered && c.s.name != "" && c.s.index.HasMatches(c.s.name, n) {
		return true, nil
	}
	if c.cursor == nil {
		c.cursor = c.s.Source.Matches(c.s.Env, c.paths)
	}
	var visit func(key []byte)
	if c.collects {
		visit = c.add
	}
	found, err := c.cursor.Advance(ctx, n-c.count, visit)
	c.count += found
	c.ended = c.count < n
	return !c.ended, err
}

func (c *counter) add(key []byte) {
	c.buf = append(append(c.buf, key...), 0) // earlier ranges keep the memory that they have
	hi := c.buf[len(c.buf)-len(key)-1:]
	c.keys = append(c.keys, vecindex.KeyRange{Lo: hi[:len(key)], Hi: hi})
}

// collect fills c.keys, and reports whether the rows are fewer than a limit.
func (c *counter) collect(ctx context.Context, limit int) (complete bool, err error) {
	if !c.collects && c.count < limit {
		c.close()
		c.collects, c.count, c.ended = true, 0, false
	}
	many, err := c.reaches(ctx, limit)
	return !many && err == nil, err
}

// listedKeyBytes approximates the memory of a key in a list or a sieve, without its bytes.
const listedKeyBytes = 32

// list sets c.listed, unless the rows reach a limit or do not fit the statement's memory.
func (c *counter) list(ctx context.Context, limit int) error {
	if c.listed != nil || len(c.paths) == 0 {
		return nil
	}
	complete, err := c.collect(ctx, min(limit, MatchesMax))
	if !complete || !c.s.memory.reserve(int64(len(c.buf)+len(c.keys)*listedKeyBytes)) {
		return err
	}
	c.listed = make([]string, len(c.keys))
	for i, key := range c.keys {
		c.listed[i] = string(key.Lo)
	}
	slices.Sort(c.listed)
	c.listed = slices.Compact(c.listed)
	return nil
}

// excludes reports whether the list shows that a row fails the filter.
func (c *counter) excludes(key string) bool {
	if c.listed == nil {
		return false
	}
	_, found := slices.BinarySearch(c.listed, key)
	return !found
}

func (c *counter) close() {
	if c.cursor != nil {
		_ = c.cursor.Close() // Advance has reported its errors
		c.cursor = nil
	}
}
