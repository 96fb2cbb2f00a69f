package router

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/resource/readahead"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// stream is the rows of one statement on one shard. A goroutine reads them from the
// connection, decodes them and keeps a few batches ahead; close waits for it. A result of one batch
// needs no goroutine: see readFirst.
type stream struct {
	link    *link
	rows    *remote.Rows
	lead    int
	columns []ir.Col
	memory  exec.Memory // for what is read ahead once the connection is needed
	count   bool        // the result is the number of rows written, taken from the tag
	wait    bool        // the statement commits by itself, so a reader that cancels still waits for the outcome
	cancel  context.CancelFunc
	release func(*link) // disposes of the link when the stream is closed; may be nil
	ended   func()      // called when all rows were read and the link is still there; may be nil
	done    chan struct{}
	values  types.Keeper // has the memory of short decoded values
	decoded int          // rows so far
	few     int          // rows that the result has at most, if those are less than a batch; else 0

	// part counts the batches until the reader has taken or abandoned them. Once the stream has ended, mu guards it.
	part readahead.Part

	answered func(tag string) // called when the pipeline has ended, also with an error; may be nil

	mu struct {
		syncutil.Mutex
		wake    chan struct{} // closed when anything below changes; nil while nobody waits
		batches [][]types.Row
		ahead   *exec.Spool // the rows after batches, once the stream is detached
		late    exec.Rows   // the unread rest of ahead
		discard bool        // nobody reads any more
		ended   bool
		err     error
	}
}

var (
	streamBatch = threshold.Of("router.streamBatch", 256, 2, 32) // rows
	streamBytes = threshold.Of("router.streamBytes", 1<<20, 1<<10, 32<<10)
	streamAhead = threshold.Of("router.streamAhead", 4, 1, 2) // batches
	discardMax  = threshold.Of("router.discardMax", 4096, 2, 64)
	slabRows    = threshold.Of("router.slabRows", 32, 1, 8) // that share an allocation
)

// newStream attaches s to its link and starts its reading goroutine, which first skips s.lead results of the
// pipeline.
func newStream(s *stream) *stream {
	go s.attach().read()
	return s
}

// attach registers the stream as its link's current one. The caller must then run read in a goroutine, or
// call readFirst.
func (s *stream) attach() *stream {
	s.done = make(chan struct{})
	s.link.stream = s
	return s
}

// read is the body of the stream's goroutine: it reads all remaining rows, and ends the stream.
func (s *stream) read() { s.end(types.Guarded(func() error { return s.readRows(false) })) }

// readFirst waits for the first batch, and starts the goroutine if more may follow. It reports whether the
// result has ended without an error.
func (s *stream) readFirst() (complete bool) {
	err := types.Guarded(func() error { return s.readRows(true) })
	if errors.Is(err, errMoreRows) {
		go s.read()
		return false
	}
	return s.end(err)
}

// end finishes the pipeline after reading has stopped with err, runs the callbacks, and wakes the reader. It
// reports whether the stream has succeeded.
func (s *stream) end(err error) bool {
	defer close(s.done)
	whole, tag := err == nil, s.rows.Tag()
	if !whole {
		s.cancel()
	}
	if closed := s.link.guarded(func() error { return s.link.finish(s.rows) }); whole || errors.Is(err, errDiscarded) {
		err = closed
	}
	if whole && s.answered != nil {
		s.answered(tag)
	}
	if whole && err == nil && s.ended != nil {
		s.ended()
	}
	s.cancel()
	s.mu.Lock()
	s.mu.ended, s.mu.err = true, err
	s.announce()
	s.mu.Unlock()
	return err == nil
}

var (
	errDiscarded = errors.New("rows nobody reads")
	errMoreRows  = errors.New("a full batch has been read")
)

// readRows decodes the rest of the result, and queues it for the reader in batches. With once set, it stops
// after the first full batch and returns errMoreRows.
func (s *stream) readRows(once bool) error {
	if s.decoded == 0 && (!skip(s.rows, s.lead) || !s.rows.NextResult()) {
		return nil // the error comes with finish
	}
	batch := make([]types.Row, 0, s.few)
	slab := make(types.Row, min(s.few, slabRows)*len(s.columns)) // for the next rows
	size, skipped := 0, 0
	batches := streamAhead + 2 // one is being filled, and the reader has one
	for s.rows.Next() {
		raw := s.rows.Raw()
		if len(slab) < len(raw) {
			rows := min(1+3*s.decoded, slabRows)
			slab, batch = make(types.Row, len(raw)*rows), slices.Grow(batch, rows)
		}
		row := slab[:len(raw):len(raw)]
		if err := decodeInto(row, s.columns, raw, &s.values); err != nil {
			return err
		}
		slab, s.decoded = slab[len(raw):], s.decoded+1
		for _, b := range raw {
			size += len(b)
		}
		batch = append(batch, row)
		if heavy := s.part.IsFull(size, streamBytes, batches); heavy || len(batch) == streamBatch {
			if heavy {
				slab = nil // it would keep these rows alive with later ones
			}
			if s.decoded >= loadRowsMin {
				throttle.NoteBulk()
			}
			kept, err := s.push(batch)
			if err != nil {
				return err
			}
			if once {
				return errMoreRows
			}
			if !kept {
				// Skip the remaining rows, or cancel the query if they are many.
				if skipped += len(batch); (skipped > discardMax || heavy) && !s.link.bound {
					return errDiscarded
				}
			}
			batch, size = make([]types.Row, 0, len(batch)), 0
		}
	}
	if s.count {
		n, ok := affected(s.rows.Tag())
		if !ok {
			return nil
		}
		batch = []types.Row{{types.Int(n)}}
	}
	if len(batch) > 0 {
		_, err := s.push(batch)
		return err
	}
	return nil
}

// decode parses a shard's binary values into a new row.
func decode(columns []ir.Col, raw [][]byte) (types.Row, error) {
	row := make(types.Row, len(raw))
	if err := decodeInto(row, columns, raw, new(types.Keeper)); err != nil {
		return nil, err
	}
	return row, nil
}

// decodeInto decodes binary values into row, which must be all NULL.
func decodeInto(row types.Row, columns []ir.Col, raw [][]byte, values *types.Keeper) (err error) {
	if len(raw) != len(columns) {
		return types.Errorf("08P01", "a shard returned %d columns instead of %d", len(raw), len(columns))
	}
	for i, b := range raw {
		if b == nil {
			continue
		}
		t := columns[i].Type
		if t.OID == types.NumericOID { // the shard has rounded it
			t.Mod = -1
		}
		if row[i], err = values.ParseBinary(t, b); err != nil {
			return err
		}
	}
	return nil
}

// affected parses the row count at the end of a command tag, and reports whether there is one.
func affected(tag string) (int64, bool) {
	n, scale := int64(0), int64(1)
	i := len(tag)
	for i > 0 && tag[i-1] >= '0' && tag[i-1] <= '9' {
		n += int64(tag[i-1]-'0') * scale
		scale *= 10
		i--
	}
	return n, i < len(tag)
}

// push hands a batch to the reader, and blocks while streamAhead batches are queued. kept is false if the
// stream was abandoned.
func (s *stream) push(batch []types.Row) (kept bool, err error) {
	for {
		s.mu.Lock()
		switch {
		case s.mu.discard:
			s.mu.Unlock()
			return false, nil
		case s.mu.ahead != nil:
			err := s.mu.ahead.Add(batch...)
			s.mu.Unlock()
			return true, err
		case len(s.mu.batches) < streamAhead:
			s.mu.batches = append(s.mu.batches, batch)
			s.announce()
			s.mu.Unlock()
			return true, nil
		}
		wake := s.changes()
		s.mu.Unlock()
		<-wake
	}
}

// announce wakes the goroutines that wait for a change of the stream's state. The caller holds mu.
func (s *stream) announce() {
	if s.mu.wake != nil {
		close(s.mu.wake)
		s.mu.wake = nil
	}
}

// changes returns the channel that the next announce closes, or nil if the stream has ended. The caller holds
// mu.
func (s *stream) changes() <-chan struct{} {
	if s.mu.wake == nil && !s.mu.ended {
		s.mu.wake = make(chan struct{})
	}
	return s.mu.wake
}

// next waits for the next batch, and returns it, the stream's error, or io.EOF.
func (s *stream) next(ctx context.Context) ([]types.Row, error) {
	for {
		if batch, ok := s.ready(); ok {
			return batch, nil
		}
		s.mu.Lock()
		if len(s.mu.batches) > 0 { // it has arrived meanwhile
			s.mu.Unlock()
			continue
		}
		ended, err, wake := s.mu.ended, s.mu.err, s.changes()
		if ended {
			s.part.End()
		}
		if ended && err == nil && s.mu.ahead != nil {
			if s.mu.late == nil {
				s.mu.late = s.mu.ahead.Read()
			}
			defer s.mu.Unlock()
			return s.mu.late.Next(ctx)
		}
		s.mu.Unlock()
		if ended {
			if err == nil {
				err = io.EOF
			}
			return nil, err
		}
		gone := ctx.Done()
		if s.wait {
			gone = nil // the pipeline has the same context, so it ends soon
		}
		select {
		case <-wake:
		case <-gone:
			return nil, cancelled(ctx)
		}
	}
}

// awaitFirst waits until the stream has rows or has ended, and returns its error, if it has one by then.
func (s *stream) awaitFirst(ctx context.Context) error {
	for {
		s.mu.Lock()
		rows, ended, err, wake := len(s.mu.batches) > 0, s.mu.ended, s.mu.err, s.changes()
		s.mu.Unlock()
		if rows || ended {
			return err
		}
		select {
		case <-wake:
		case <-ctx.Done():
			return cancelled(ctx)
		}
	}
}

// ready returns the next batch if one is queued, without waiting.
func (s *stream) ready() ([]types.Row, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.batches) == 0 {
		return nil, false
	}
	batch := s.mu.batches[0]
	s.mu.batches[0], s.mu.batches = nil, s.mu.batches[1:]
	s.announce()
	return batch, true
}

// detach reads all remaining rows into a spool, so that the connection is free for other requests. It returns
// the stream's error.
func (s *stream) detach() error {
	s.mu.Lock()
	if s.mu.ahead == nil && !s.mu.discard {
		s.mu.ahead = exec.NewSpool(s.memory)
	}
	s.announce()
	s.mu.Unlock()
	<-s.done
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.err
}

// abandon discards all unread rows, and waits until the stream has ended.
func (s *stream) abandon() {
	s.mu.Lock()
	s.mu.discard, s.mu.batches = true, nil
	s.announce()
	s.mu.Unlock()
	<-s.done
	s.mu.Lock()
	defer s.mu.Unlock()
	s.part.End()
	if s.mu.ahead != nil {
		_ = s.mu.ahead.Close() // a temporary file
		s.mu.ahead, s.mu.late = nil, nil
	}
}

// close abandons the stream and releases its link, if that was borrowed.
func (s *stream) close() {
	s.abandon()
	if s.link.stream == s {
		s.link.stream = nil
	}
	if s.release != nil {
		s.release(s.link)
		s.release = nil
	}
}

// rowsBytes estimates what rows take in memory.
func rowsBytes(rows []types.Row) (bytes int64) {
	for _, row := range rows {
		bytes += exec.RowSize(row)
	}
	return bytes
}
