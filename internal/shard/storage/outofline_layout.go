package storage

import (
	"encoding/binary"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// The layout of a value file: where its footer has the offset and the length of the index, and what that consists of.
const (
	valueFooterIndexAt = 4
	valueIndexHead     = 4 // the number of blocks that a rewrite has merged
	valueIndexBounds   = 1 // the column
)

// valueFileOf returns the number of the file that was first written with a value, if that is in a value file.
func valueFileOf(lazy pebble.LazyValue) (number uint64, ok bool) {
	if lazy.Fetcher == nil {
		return 0, false
	}
	_, ok = lazy.Fetcher.Fetcher.(*blob.ValueFetcher)
	return uint64(lazy.Fetcher.BlobFileID), ok
}

// valueIndex is the index of a value file. It is immutable.
type valueIndex struct {
	bytes  []byte
	blocks int
	bounds colblk.UnsafeUints // of the blocks, in bytes
}

// readValueIndex returns the index of a value file, or nil if that is unreadable, damaged, or of a rewritten file.
func readValueIndex(f vfs.File) *valueIndex {
	footer, le := make([]byte, valueFooterBytes), binary.LittleEndian
	info, err := f.Stat()
	if err != nil {
		return nil
	}
	if _, err := f.ReadAt(footer, info.Size()-valueFooterBytes); err != nil || !matches(footer[4:], footer) {
		return nil
	}
	stored := make([]byte, le.Uint64(footer[valueFooterIndexAt+8:])+blockTrailerBytes)
	if _, err := f.ReadAt(stored, int64(le.Uint64(footer[valueFooterIndexAt:]))); err != nil {
		return nil
	}
	index := appendBlock(nil, stored)
	if len(index) < valueIndexHead || le.Uint32(index) != 0 {
		return nil
	}
	blocks, bounds := decodeValueIndex(index)
	return &valueIndex{index, blocks, bounds}
}

// decodeValueIndex returns the number of a value file's blocks, and their bounds. Pebble exports no decoder for it.
func decodeValueIndex(index []byte) (blocks int, bounds colblk.UnsafeUints) {
	columns := colblk.DecodeBlock(index, valueIndexHead)
	return columns.Rows(), colblk.DecodeColumn(&columns, valueIndexBounds, columns.Rows()+1, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
}

// appendBlock appends the content of a stored block to an empty buffer. It appends nothing if the block is damaged.
func appendBlock(dst, stored []byte) []byte {
	n := len(stored) - blockTrailerBytes
	if n <= 0 || !matches(stored[:n+1], stored[n+1:]) {
		return dst
	}
	kind := block.CompressionIndicator(stored[n])
	if kind == block.NoCompressionIndicator {
		return append(dst, stored[:n]...)
	}
	size, err := block.DecompressedLen(kind, stored[:n])
	if err != nil {
		return dst
	}
	if dst = slices.Grow(dst, size); block.DecompressInto(kind, stored[:n], dst[:size]) != nil {
		return dst
	}
	return dst[:size]
}
