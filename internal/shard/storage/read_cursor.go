package storage

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

// cursor is a Pebble iterator that follows stubs to their out-of-line values.
type cursor struct {
	watchedIter
	pending  *pending    // from before the iterator was opened; nil if unknown
	staged   stagedRuns  // from before the iterator was opened
	layout   Layout      // of the summaries that ValueAndErr may return
	values   *valueIter  // nil before the first use
	scans    *valueFiles // set if the cursor moves forward through whole ranges
	anchors  *anchorIter // nil before the first patch
	accepted [2]Layout   // a layout, and an earlier one that it was last found to accept
	last     stub        // of the value that ValueAndErr returned last, which a second read would invalidate
}

// valueIter reads out-of-line values in the same state of the store as its cursor.
type valueIter struct {
	watchedIter
	key, intent []byte // buffers
	scan        valueScan
	point       *pointBuffer // nil before the first use
}

// Close releases the iterator and its windows.
func (v *valueIter) Close() error {
	if v.scan.close(); v.point != nil {
		pointBuffers.Put(v.point)
		v.point = nil
	}
	return v.watchedIter.Close()
}

// SetBounds moves the cursor to another range.
func (c *cursor) SetBounds(lower, upper []byte) {
	c.watchedIter.SetBounds(lower, upper)
	c.restartValues()
}

func (c *cursor) restartValues() {
	if c.values != nil {
		c.values.scan.restart()
	}
	if c.anchors != nil {
		c.anchors.restartValues()
	}
}

// ValueAndErr returns the current value without a stub, valid until the next call or move.
func (c *cursor) ValueAndErr() ([]byte, error) {
	stored, err := c.watchedIter.ValueAndErr()
	if c.last = (stub{}); !hasStub(stored) || c.Key()[0] != spaceData {
		return stored, err
	}
	s, summarized := cutStub(stored)
	if c.last = s; c.accepts(s.layout) || summarized[0]&flagTombstone != 0 { // a remnant reads as a tombstone
		return summarized, nil
	}
	if s.anchor != 0 {
		return c.unpatch(stored)
	}
	whole, err := c.follow(s)
	if _, isVersion := suffixTime(c.Key()[split(c.Key()):]); isVersion || err != nil {
		return whole, err
	}
	in, _, err := decodeIntentRawGID(nil, summarized)
	head, value := summarized[:len(summarized)-len(in.Value)], whole[len(whole)-int(s.length):]
	c.values.intent = append(append(c.values.intent[:0], head...), value...)
	return c.values.intent, err
}

// accepts reports whether ValueAndErr may return a summary of a layout.
func (c *cursor) accepts(stored Layout) bool {
	pair := [2]Layout{c.layout, stored}
	if c.layout == stored || c.accepted == pair {
		return true
	}
	if !c.layout.accepts(stored) {
		return false
	}
	c.accepted = pair
	return true
}

// stub returns the stub of the current version or intent, and what follows it.
func (c *cursor) stub() (stub, []byte, error) {
	stored, err := c.watchedIter.ValueAndErr()
	s, rest := cutStub(stored)
	return s, rest, err
}

// follow returns the stored version that the current key's stub refers to.
func (c *cursor) follow(s stub) ([]byte, error) {
	v, err := c.openValues()
	if err != nil {
		return nil, err
	}
	v.key = s.ref.appendKey(v.key[:0], userKey(c.Key()[:split(c.Key())]))
	found, near := v.find()
	if !found {
		return nil, cmp.Or(v.Error(), corrupt("stub without an out-of-line value"))
	}
	var whole []byte
	if near {
		whole, err = v.inOrder()
	} else {
		whole, err = v.ValueAndErr()
	}
	if err == nil && len(whole) <= int(s.length) {
		err = corrupt("length of an out-of-line value")
	}
	return whole, err
}

func (c *cursor) openValues() (*valueIter, error) {
	if c.values == nil {
		it, err := c.Clone(pebble.CloneOptions{IterOptions: pointRead})
		if err != nil {
			return nil, err
		}
		c.values = &valueIter{watchedIter: watchedIter{it, c.watch}, scan: valueScan{files: c.scans, seeks: seeksBeforeSteps}}
	}
	return c.values, nil
}

// Close releases the state of the store that the cursor reads.
func (c *cursor) Close() error {
	var err error
	if c.values != nil {
		err = c.values.Close()
	}
	if c.anchors != nil {
		err = errors.Join(err, c.anchors.Close())
	}
	if err == nil {
		return c.watchedIter.Close()
	}
	return errors.Join(err, c.watchedIter.Close())
}

// intentAt returns a copy of the intent at key.
func (c *cursor) intentAt(key []byte) (in Intent, ok bool, err error) {
	if at := appendIntent(prefixOf(spaceData, key)); !c.SeekPrefixGE(at) || !bytes.Equal(c.Key(), at) {
		return Intent{}, false, c.Error()
	}
	value, err := c.ValueAndErr()
	if err == nil {
		in, err = decodeIntent(key, bytes.Clone(value))
	}
	return in, err == nil, err
}
