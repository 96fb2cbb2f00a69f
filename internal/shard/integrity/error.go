package integrity

import (
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/heliosdb/helios/types"
)

// Error reports that a file is missing or does not match its checksums.
type Error struct {
	File  string // its path, or that of its directory if the file is unknown
	Cause error
	Flip  *Flip // nil unless a single flipped bit explains the mismatch
}

func (e *Error) Error() string { return fmt.Sprintf("file %s is damaged: %v", e.File, e.Cause) }

// forOperator is Error with the flip, which is stored data and so not for every client.
func (e *Error) forOperator() string {
	if e.Flip == nil {
		return e.Error()
	}
	return fmt.Sprintf("%v; the checksum matches if the byte at offset %d is %#02x", e, e.Flip.Offset, e.Flip.Written)
}

// Unwrap returns the error that a client sees, which wraps the cause.
func (e *Error) Unwrap() error {
	client := types.Errorf("XX001", "%s", e.Error()).
		WithHint("If the shard has a healthy node, it takes over: try again. Otherwise see \"Damaged files\" in the manual.")
	client.Cause = e.Cause
	return client
}

// IsDamage reports whether err wraps an [Error].
func IsDamage(err error) bool {
	_, ok := errors.AsType[*Error](err)
	return ok
}

// Flip is a byte of a file that differs in one bit from what was written.
type Flip struct {
	Offset   int64
	Written  byte
	Doubtful bool // its checksum covers more than trustedSpanMax
}

// Wider damage to n bits under one checksum passes for a single flip with a probability of n/2^32.
const (
	// FlipSpanMax is the most bytes in which a flipped bit is located. It exceeds the log records of bulk loads.
	FlipSpanMax = 8 << 20
	// trustedSpanMax is the most bytes in which one is corrected before the node has looked for another copy.
	trustedSpanMax = 128 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Locate returns the flip that keeps data, read at an offset of its file, from having the CRC-32C want, or nil.
// It takes linear time: the difference of the checksums depends only on the bit's distance from the end.
func Locate(data []byte, offset int64, want uint32) *Flip {
	if len(data) > FlipSpanMax {
		return nil
	}
	difference, effect := crc32.Checksum(data, castagnoli)^want, uint32(crc32.Castagnoli)
	for bit := 8*len(data) - 1; bit >= 0; bit-- {
		if effect == difference {
			return &Flip{offset + int64(bit/8), data[bit/8] ^ 1<<(bit%8), len(data) > trustedSpanMax}
		}
		effect = effect>>1 ^ effect&1*crc32.Castagnoli
	}
	return nil
}

// Search inverts each bit of field in turn, and returns the flip with which valid reports true, or nil. It suits
// short fields that Locate cannot cover, such as a length or the checksum itself. It leaves field unchanged.
func Search(field []byte, offset int64, valid func() bool) *Flip {
	for bit := range 8 * len(field) {
		stored := field[bit/8]
		written := stored ^ 1<<(bit%8)
		field[bit/8] = written
		ok := valid()
		if field[bit/8] = stored; ok {
			return &Flip{offset + int64(bit/8), written, false}
		}
	}
	return nil
}
