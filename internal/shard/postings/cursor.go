package postings

import (
	"bytes"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
)

// cursor enumerates rows in ascending order. A row is its unit and encoded primary key.
type cursor interface {
	// seek returns the first row that is not less than target, or nil if there is none. Targets
	// must not decrease. The result is valid until the next call.
	seek(target []byte) []byte
}

// termCursor reads the postings of one term.
type termCursor struct {
	r       *Reader
	prefix  []byte
	list    *storage.List // the postings, if they are in memory
	next    int           // in list: the position of row
	it      *txn.Iterator
	read    int // postings from it
	row     []byte
	payload []byte
	done    bool
}

// stepsBeforeSeek is how many postings a cursor steps over before it repositions its iterator,
// which costs about as much.
var stepsBeforeSeek = threshold.Of("postings.stepsBeforeSeek", 12, 1, 4)

func (c *termCursor) seek(target []byte) []byte {
	if c.list != nil {
		return c.moveTo(c.list.Search(c.next, target))
	}
	for steps := 0; !c.done && (c.row == nil || bytes.Compare(c.row, target) < 0); steps++ {
		if c.it == nil {
			c.it = c.r.scan(slices.Concat(c.prefix, target), tablecodec.PrefixEnd(c.prefix))
		} else if steps == stepsBeforeSeek {
			c.r.fail(c.it.Reach(c.r.view, slices.Concat(c.prefix, target), tablecodec.PrefixEnd(c.prefix)))
		}
		if c.done = !c.r.next(c.it); c.done {
			c.row = nil
		} else {
			entry := c.it.Row()
			c.read++
			c.row, c.payload = entry.Key[len(c.prefix):], entry.Value
		}
	}
	return c.row
}

func (c *termCursor) moveTo(i int) []byte {
	if c.next, c.row = i, nil; i < c.list.Len() {
		c.row, c.payload = c.list.Row(i)
	}
	return c.row
}

// at reports whether a row has the term.
func (c *termCursor) at(row []byte) bool {
	if order := bytes.Compare(c.row, row); order >= 0 {
		return order == 0
	}
	return bytes.Equal(c.seek(row), row)
}

// intersection has the rows that all of its cursors have.
type intersection struct {
	cursors []cursor
	row     []byte
}

// newIntersection pairs the two shortest lists that are in memory, if there are two.
func newIntersection(cursors []cursor) cursor {
	var lists []*termCursor
	for _, each := range cursors {
		if term, ok := each.(*termCursor); ok && term.list != nil {
			lists = append(lists, term)
		}
	}
	if len(lists) < 2 {
		return &intersection{cursors: cursors}
	}
	slices.SortFunc(lists, func(a, b *termCursor) int { return a.list.Len() - b.list.Len() })
	pair := &listPair{short: lists[0], long: lists[1]}
	if len(cursors) == 2 {
		return pair
	}
	cursors = slices.DeleteFunc(cursors, func(c cursor) bool { return c == pair.short || c == pair.long })
	return &intersection{cursors: slices.Insert(cursors, 0, cursor(pair))}
}

func (c *intersection) seek(target []byte) []byte {
	c.row = append(c.row[:0], target...)
	for i, agreed := 0, 0; agreed < len(c.cursors); i = (i + 1) % len(c.cursors) {
		row := c.cursors[i].seek(c.row)
		if row == nil {
			return nil
		}
		if agreed++; !bytes.Equal(row, c.row) {
			c.row, agreed = append(c.row[:0], row...), 1
			if i > 0 { // the cursor that skips goes first, so that the others are asked less often
				c.cursors[0], c.cursors[i], i = c.cursors[i], c.cursors[0], 0
			}
		}
	}
	return c.row
}

// quorum has the rows that at least some of its cursors have. With least 1 it is their union.
type quorum struct {
	cursors []cursor
	least   int
	heads   [][]byte
	target  []byte
}

func (c *quorum) seek(target []byte) []byte {
	for {
		c.heads = c.heads[:0]
		for _, each := range c.cursors {
			if row := each.seek(target); row != nil {
				c.heads = append(c.heads, row)
			}
		}
		if len(c.heads) < c.least {
			return nil
		}
		if c.least == 1 {
			return slices.MinFunc(c.heads, bytes.Compare)
		}
		slices.SortFunc(c.heads, bytes.Compare)
		pivot := c.heads[c.least-1] // no earlier row can have enough cursors
		if bytes.Equal(c.heads[0], pivot) {
			return pivot
		}
		c.target = append(c.target[:0], pivot...)
		target = c.target
	}
}

// list has rows that were collected in memory, sorted.
type list [][]byte

func (c *list) seek(target []byte) []byte {
	for ; len(*c) > 0; *c = (*c)[1:] {
		if bytes.Compare((*c)[0], target) >= 0 {
			return (*c)[0]
		}
	}
	return nil
}

// combine returns the cursor for rows that at least n of cursors have. A nil cursor stands for all
// rows, in the arguments and in the result.
func combine(n int, cursors []cursor) cursor {
	given := len(cursors)
	cursors = slices.DeleteFunc(cursors, func(c cursor) bool { return c == nil })
	switch n -= given - len(cursors); {
	case n <= 0:
		return nil
	case n > len(cursors):
		return &list{}
	case len(cursors) == 1:
		return cursors[0]
	case n == len(cursors):
		return newIntersection(cursors)
	}
	return &quorum{cursors: cursors, least: n}
}
