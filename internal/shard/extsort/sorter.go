// Package extsort sorts key-value pairs in bounded memory, by an external merge sort.
package extsort

import (
	"bufio"
	"bytes"
	"container/heap"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// Sorter collects pairs and returns them in key order. One goroutine uses it.
type Sorter struct {
	runBytes int
	create   func() (File, error)
	run      run
	file     File    // holds all runs; nil before the first
	ends     []int64 // of each run in file
	bytes    int64
}

// File is an empty temporary file.
type File interface {
	io.WriteCloser
	io.ReaderAt
}

// New returns a sorter that holds about runBytes in memory, and calls create once if it needs more.
func New(runBytes int, create func() (File, error)) *Sorter {
	return &Sorter{runBytes: runBytes, create: create}
}

// Add copies a pair.
func (s *Sorter) Add(key, value []byte) error {
	s.bytes += int64(s.run.add(key, value))
	if s.run.memory() < s.runBytes {
		return nil
	}
	return s.spill()
}

// Bytes returns the size of the pairs added so far.
func (s *Sorter) Bytes() int64 { return s.bytes }

// Spilled reports whether the pairs have outgrown the memory, so that further ones go to the file.
func (s *Sorter) Spilled() bool { return s.file != nil }

// bufferBytes is the most that one read or write of the file transfers.
var bufferBytes = threshold.Of("extsort.bufferBytes", 128<<10, 256, 4<<10)

func (s *Sorter) spill() (err error) {
	if s.file == nil {
		if s.file, err = s.create(); err != nil {
			return err
		}
	}
	s.run.sort()
	w := bufio.NewWriterSize(s.file, bufferBytes)
	for _, it := range s.run.items {
		_, _ = w.Write(s.run.record(it)) // Flush reports the error
	}
	s.ends, s.run.items, s.run.data = append(s.ends, s.bytes), s.run.items[:0], s.run.data[:0]
	return w.Flush()
}

// Each ends the input and calls f for the pairs in key order, until it fails. The order of equal
// keys is unspecified. The arguments are valid until f returns.
func (s *Sorter) Each(f func(key, value []byte) error) error {
	if s.file != nil {
		if err := s.spill(); err != nil {
			return err
		}
		s.run = run{}
		return s.merge(f)
	}
	s.run.sort()
	for _, it := range s.run.items {
		if err := f(split(s.run.record(it))); err != nil {
			return err
		}
	}
	return nil
}

// Close closes the file, if there is one.
func (s *Sorter) Close() error {
	if s.file == nil {
		return nil
	}
	return s.file.Close()
}

func (s *Sorter) merge(f func(key, value []byte) error) error {
	var readers readerHeap
	start, size := int64(0), min(bufferBytes, s.runBytes/len(s.ends))
	for _, end := range s.ends {
		if end == start {
			continue
		}
		r := &reader{in: bufio.NewReaderSize(io.NewSectionReader(s.file, start, end-start), size), left: end - start}
		if err := r.next(); err != nil {
			return err
		}
		readers, start = append(readers, r), end
	}
	for heap.Init(&readers); len(readers) > 0; {
		r := readers[0]
		if err := f(r.key, r.value); err != nil {
			return err
		}
		if r.left == 0 {
			heap.Pop(&readers)
			continue
		}
		if err := r.next(); err != nil {
			return err
		}
		heap.Fix(&readers, 0)
	}
	return nil
}

// reader is a position in a run of the file.
type reader struct {
	in                 *bufio.Reader
	left               int64 // bytes after record
	record, key, value []byte
}

func (r *reader) next() error {
	header, err := r.in.Peek(headerBytes)
	if err == nil {
		size := int(binary.LittleEndian.Uint32(header))
		r.record = slices.Grow(r.record[:0], size)[:size]
		_, err = io.ReadFull(r.in, r.record)
	}
	if err != nil {
		return fmt.Errorf("read a sorted run: %w", err)
	}
	r.left -= int64(len(r.record))
	r.key, r.value = split(r.record)
	return nil
}

type readerHeap []*reader

func (h readerHeap) Len() int           { return len(h) }
func (h readerHeap) Less(i, j int) bool { return bytes.Compare(h[i].key, h[j].key) < 0 }
func (h readerHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *readerHeap) Push(x any)        { *h = append(*h, x.(*reader)) }
func (h *readerHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
