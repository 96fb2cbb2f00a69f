package storage

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// valueLog is an append-only file with the long values of a Scratch, which are thus written once
// instead of in every compaction. One goroutine writes; any may read what it has flushed.
type valueLog struct {
	file    vfs.File
	flushed int64
	pending []byte
}

// The first byte of a reference says what follows it.
const (
	refInline byte = iota // the value
	refLogged             // the value's offset (8 bytes), length (4) and checksum (4)

	refLoggedBytes = 1 + 8 + 4 + 4
)

// loggedBytesMin is the length from which a value is stored in the valueLog, at the cost of an extra read. Shorter
// values are stored in the reference itself.
var loggedBytesMin = threshold.Of("storage.loggedBytesMin", 1<<10, 32, 256)

// add appends a reference to value to dst. It can be resolved after the next flush.
func (l *valueLog) add(dst, value []byte) []byte {
	if len(value) < loggedBytesMin {
		return append(append(dst, refInline), value...)
	}
	le := binary.LittleEndian
	dst = le.AppendUint64(append(dst, refLogged), uint64(l.flushed)+uint64(len(l.pending)))
	l.pending = append(l.pending, value...)
	return le.AppendUint32(le.AppendUint32(dst, uint32(len(value))), crc32.ChecksumIEEE(value))
}

func (l *valueLog) flush() error {
	if len(l.pending) == 0 {
		return nil
	}
	n, err := l.file.Write(l.pending)
	l.flushed += int64(n)
	if l.pending = l.pending[:0]; cap(l.pending) > 2*scratchBatch {
		l.pending = nil
	}
	if err != nil {
		return fmt.Errorf("write the values of a transaction: %w", err)
	}
	return nil
}

// resolve returns the value of a reference, in buf if it fits.
func (l *valueLog) resolve(buf, ref []byte) ([]byte, error) {
	if len(ref) > 0 && ref[0] == refInline {
		return append(buf[:0], ref[1:]...), nil
	}
	if len(ref) != refLoggedBytes {
		return nil, corrupt("reference to a transaction's value")
	}
	le := binary.LittleEndian
	size := int(le.Uint32(ref[9:]))
	buf = slices.Grow(buf[:0], size)[:size]
	if n, err := l.file.ReadAt(buf, int64(le.Uint64(ref[1:]))); n < size {
		return nil, fmt.Errorf("read a value of a transaction: %w", err)
	}
	if crc32.ChecksumIEEE(buf) != le.Uint32(ref[13:]) {
		return nil, corrupt("checksum of a transaction's value")
	}
	return buf, nil
}
