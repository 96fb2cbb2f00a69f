package importer

import (
	"cmp"
	"io"
	"unsafe"

	"github.com/cespare/xxhash/v2"

	"github.com/heliosdb/helios/internal/files/datafile"
)

// A batch ends at either bound. Two runs over the same file must cut it alike, so that they contend for
// the same rows of the progress table: the bounds do not depend on timing or on a flag.
const (
	batchRowsMax  = 10_000
	batchBytesMax = 4 << 20
)

// batch is a run of records that one transaction loads.
type batch struct {
	*mapping
	receipt
	records []datafile.Record
	bytes   int64        // its share of the files' size
	kept    map[int]bool // the records that are in the file of rejects

	// With --on-conflict, a batch is loaded once after is closed, and then closes loaded. Otherwise both are nil.
	after, loaded chan struct{}
}

// receipt is what the progress table holds of a batch.
type receipt struct {
	First, Count int64 // of the file's records, from 0
	Checksum     int64
	Last         bool // the file ended with it
}

// cutter divides a source into batches, along the bounds of those that earlier runs have loaded.
type cutter struct {
	rows     *rows
	done     map[int64]receipt
	rowsMax  int
	weights  []uint64 // by column
	next     int64    // the number of ahead
	ahead    datafile.Record
	err      error // of reading ahead
	position int64
}

func newCutter(r *rows, s *source, o *Options) *cutter {
	c := &cutter{rows: r, done: s.done, rowsMax: cmp.Or(o.batchRows, batchRowsMax)}
	for _, column := range r.columns {
		c.weights = append(c.weights, xxhash.Sum64String(datafile.Key(column.Name))|1)
	}
	if r.numbered { // a row's number depends on the other files
		c.weights[len(c.weights)-1] = 0
	}
	c.ahead, c.err = r.next()
	return c
}

// cut returns the next batch, or io.EOF.
func (c *cutter) cut() (*batch, error) {
	if c.err != nil {
		return nil, c.err
	}
	b := &batch{receipt: receipt{First: c.next}}
	earlier, loaded := c.done[b.First]
	for size, full := 0, false; !full && c.err == nil; {
		sum, bytes := c.digest(c.ahead)
		b.records, b.Checksum, size = append(b.records, c.ahead), b.Checksum*checksumFactor+int64(sum), size+bytes
		b.Count++
		c.next++
		if _, full = c.done[c.next]; loaded {
			full = b.Count == earlier.Count
		} else if len(b.records) == c.rowsMax || size >= batchBytesMax {
			full = true
		}
		c.ahead, c.err = c.rows.next()
	}
	if b.Last = c.err == io.EOF; c.err != nil && !b.Last {
		return nil, c.err
	}
	position := c.rows.position()
	b.bytes, c.position = position-c.position, position
	return b, nil
}

// checksumFactor is odd, so that no record's part of a checksum is ever shifted out.
const checksumFactor = 0x100000001b3

// digest returns a record's checksum and size. Neither depends on the order of the columns or on those
// that are NULL, since a JSON file's columns vary with the table.
func (c *cutter) digest(r datafile.Record) (sum uint64, bytes int) {
	if r.Fault != nil {
		return xxhash.Sum64String(r.Fault.Text), len(r.Fault.Text)
	}
	for i, v := range r.Values {
		if v.Kind == datafile.Floats {
			sum += c.weights[i] * xxhash.Sum64(unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(v.Floats))), 4*len(v.Floats)))
		} else if v.Kind != datafile.Null {
			sum += c.weights[i] * xxhash.Sum64String(v.Text)
		}
		if v.Kind != datafile.Null {
			bytes += v.Size()
		}
	}
	return sum, bytes
}
