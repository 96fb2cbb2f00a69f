package storage

// Summaries lets the reader return summaries of a layout in place of whole values.
func (r *Reader) Summaries(layout Layout) { r.seeker.it.layout = layout }

// Summaries is [Reader.Summaries] for At.
func (l *Lookup) Summaries(layout Layout) { l.seeker.it.layout = layout }

// Summaries lets the iterator return summaries of a layout in place of whole values. It must be
// called before Next.
func (i *Iterator) Summaries(layout Layout) {
	if i.it != nil {
		i.it.layout = layout
	}
	if i.base != nil {
		i.base.rows.Summaries(layout)
	}
}

// Whole returns the value of the current row of a forward iterator, even if Next gave a summary.
// It is valid until the iterator moves.
func (i *Iterator) Whole() ([]byte, error) {
	it := i.current()
	s := it.last
	if int(s.length) <= len(i.row.Value) {
		return i.row.Value, nil
	}
	whole, err := it.whole(s)
	if err != nil {
		return nil, err
	}
	return whole[len(whole)-int(s.length):], nil
}

// WholeLen returns the length of what Whole returns, without reading that.
func (i *Iterator) WholeLen() int {
	return max(int(i.current().last.length), len(i.row.Value))
}

// current returns the cursor that is positioned at the current row.
func (i *Iterator) current() *cursor {
	if i.reverse {
		panic("storage: a reverse iterator has already left its current row")
	}
	if i.base != nil && i.base.ownFresh {
		return i.base.rows.it
	}
	return i.it
}

// whole returns bytes that end with the whole value of the current version or intent, which has the stub s.
func (c *cursor) whole(s stub) ([]byte, error) {
	if s.anchor == 0 {
		return c.follow(s)
	}
	stored, err := c.watchedIter.ValueAndErr()
	if err != nil {
		return nil, err
	}
	return c.unpatch(stored)
}
