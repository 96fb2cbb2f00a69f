package storage

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/bits"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/integrity"
)

// This file verifies the parts of Pebble's files whose damage Pebble mishandles, and locates flipped bits. It knows
// the layouts of pebbleFormat.

const (
	blockTrailerBytes  = 5 // the kind of compression, and the checksum
	tableFooterBytes   = 61
	tableFooterSumAt   = 45
	valueFooterBytes   = 38 // begins with its checksum
	manifestBlockBytes = 32 << 10
	chunkHeaderBytes   = 7 // of a piece of a manifest's record: checksum, length and kind
	chunkKindFirst     = 2 // kinds up to this one begin a record
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// storedSum returns the CRC-32C that b begins with, which Pebble stores rotated and with an offset.
func storedSum(b []byte) uint32 {
	return bits.RotateLeft32(binary.LittleEndian.Uint32(b)-0xa282ead8, 15)
}

func matches(data, sum []byte) bool { return crc32.Checksum(data, castagnoli) == storedSum(sum) }

// locateInBlock returns the flip in a block with its trailer, or nil.
func locateInBlock(b []byte, offset int64) *integrity.Flip {
	if len(b) < blockTrailerBytes {
		return nil
	}
	data, sum := b[:len(b)-4], b[len(b)-4:]
	inSum := integrity.Search(sum, offset+int64(len(data)), func() bool { return matches(data, sum) })
	return cmp.Or(inSum, integrity.Locate(data, offset, storedSum(sum)))
}

func locateInTableFooter(fs vfs.FS, path string) *integrity.Flip {
	info, err := fs.Stat(path)
	if err != nil || info.Size() < tableFooterBytes {
		return nil
	}
	offset := info.Size() - tableFooterBytes
	b := integrity.ReadRange(fs, path, offset, tableFooterBytes)
	return integrity.Search(b, offset, func() bool {
		return len(b) == tableFooterBytes && matches(slices.Concat(b[:tableFooterSumAt], b[tableFooterSumAt+4:]), b[tableFooterSumAt:])
	})
}

// verifyValueFooter returns an *integrity.Error if the footer of a value file is damaged or not written yet.
func verifyValueFooter(f vfs.File, path string) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	b, offset := make([]byte, valueFooterBytes), info.Size()-valueFooterBytes
	if offset < 0 {
		return &integrity.Error{File: path, Cause: corrupt("no footer")}
	}
	valid := func() bool { return matches(b[4:], b) }
	if _, err := f.ReadAt(b, offset); err != nil || valid() {
		return err
	}
	return &integrity.Error{File: path, Cause: corrupt("the footer's checksum does not match"), Flip: integrity.Search(b, offset, valid)}
}

// valueGuardFS is a file system that refuses to open a value file that is missing or has a damaged footer, because
// Pebble panics when it reports either.
type valueGuardFS struct {
	vfs.FS
	watch *damageWatch
}

func (g valueGuardFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := g.FS.Open(name, opts...)
	switch {
	case !strings.HasSuffix(name, valueFileExt):
		return f, err
	case errors.Is(err, os.ErrNotExist):
		return nil, g.watch.report(&integrity.Error{File: name, Cause: corrupt("it is missing")})
	case err != nil:
		return nil, err
	}
	if err = verifyValueFooter(f, name); err == nil {
		return f, nil
	}
	if e, ok := errors.AsType[*integrity.Error](err); ok {
		err = g.watch.report(e)
	}
	return nil, errors.Join(err, f.Close())
}

// verifyManifest returns an *integrity.Error if a manifest is damaged. Pebble may take damage for the torn end that
// a crash leaves. It would then open an earlier state of the store, and delete all later tables.
func verifyManifest(fs vfs.FS, path string) error {
	text, err := integrity.ReadFile(fs, path)
	if err != nil {
		return err
	}
	for at := 0; at+chunkHeaderBytes <= len(text); {
		b := restOfBlock(text, at)
		if len(b) < chunkHeaderBytes { // padding
			at += len(b)
			continue
		}
		if isChunk(b) {
			at += chunkBytes(b)
			continue
		}
		flip := integrity.Search(b[:chunkHeaderBytes-1], int64(at), func() bool { return isChunk(b) })
		if n := chunkBytes(b); flip == nil && n <= len(b) {
			flip = integrity.Locate(b[chunkHeaderBytes-1:n], int64(at+chunkHeaderBytes-1), storedSum(b))
		}
		if flip == nil && !hasRecordAfter(text, at) {
			return nil
		}
		return &integrity.Error{File: path, Cause: corrupt(fmt.Sprintf("the checksum at offset %d does not match", at)), Flip: flip}
	}
	return nil
}

func restOfBlock(text []byte, at int) []byte {
	return text[at:min(len(text), (at/manifestBlockBytes+1)*manifestBlockBytes)]
}

func chunkBytes(b []byte) int { return chunkHeaderBytes + int(binary.LittleEndian.Uint16(b[4:])) }

func isChunk(b []byte) bool {
	return chunkBytes(b) <= len(b) && matches(b[chunkHeaderBytes-1:chunkBytes(b)], b)
}

// hasRecordAfter reports whether a manifest has a record that begins after an offset. Pebble syncs each record
// before it writes the next, so the one at that offset was then durable.
func hasRecordAfter(text []byte, at int) bool {
	for at++; at < len(text); at++ {
		if b := restOfBlock(text, at); len(b) >= chunkHeaderBytes && b[chunkHeaderBytes-1] <= chunkKindFirst && isChunk(b) {
			return true
		}
	}
	return false
}
