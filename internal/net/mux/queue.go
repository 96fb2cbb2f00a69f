package mux

import "sync"

// queue is received data that has not been read. It is a list of blocks, so it takes at most two blocks more than its
// length, and nothing when it is empty. The zero value is empty.
type queue struct {
	first, last *block
	length      int
}

// block is a part of a queue. Its unread bytes are data[start:end].
type block struct {
	data       *[frameMax]byte
	start, end int
	next       *block
}

var blocks = sync.Pool{New: func() any { return &block{data: new([frameMax]byte)} }}

// write appends a copy of data.
func (q *queue) write(data []byte) {
	q.length += len(data)
	for len(data) > 0 {
		if q.last == nil || q.last.end == frameMax {
			q.extend()
		}
		n := copy(q.last.data[q.last.end:], data)
		q.last.end += n
		data = data[n:]
	}
}

func (q *queue) extend() {
	b := blocks.Get().(*block)
	if q.last == nil {
		q.first = b
	} else {
		q.last.next = b
	}
	q.last = b
}

// read moves as many bytes to dst as fit, and returns their number.
func (q *queue) read(dst []byte) (n int) {
	for q.first != nil && n < len(dst) {
		b := q.first
		copied := copy(dst[n:], b.data[b.start:b.end])
		n += copied
		b.start += copied
		if b.start == b.end {
			q.dropFirst()
		}
	}
	q.length -= n
	return n
}

func (q *queue) dropFirst() {
	b := q.first
	q.first = b.next
	if q.first == nil {
		q.last = nil
	}
	*b = block{data: b.data}
	blocks.Put(b)
}
