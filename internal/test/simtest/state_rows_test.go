package simtest

import (
	"encoding/binary"
	"fmt"
	"strings"
)

// The key spaces, markers and lengths of docs/format/storage.md.
const (
	versionSpace, outOfLineSpace = 4, 5
	stubMark, patchMark          = 4, 8
	tombstoneFlag, movedFlag     = 1, 2

	suffixBytes     = 9
	stubHeaderBytes = 21
	piecesAt        = 26 // in a patch, the number of pieces
	pieceBytes      = 12

	intentSuffix = "\x00\x00\x00\x00\x00\x00\x00\x00\x09"
)

// isDeletion reports whether a stored pair is a version that deletes its key.
func isDeletion(key, value []byte) bool {
	return key[0] == versionSpace && !strings.HasSuffix(string(key), intentSuffix) && len(value) > 0 && value[0]&tombstoneFlag != 0
}

// storedRows is the pairs of a store's versions and out-of-line values. Each node decides for itself which values it
// stores out of line, and when an anchor becomes a remnant, so replicas are compared by content.
type storedRows map[string]string

// content returns a version or intent as if it were in line. A patch is followed by the pieces of its anchor.
func (r storedRows) content(key string) string {
	stored := r[key]
	if !strings.HasPrefix(stored, string(rune(patchMark))) {
		header, value := r.parts(key)
		return header + value
	}
	anchorTime := binary.LittleEndian.Uint64([]byte(stored[1:]))
	_, anchor := r.parts(withSuffix(key, ^anchorTime))
	for i := range int(stored[piecesAt]) {
		piece := []byte(stored[piecesAt+1+i*pieceBytes:][:pieceBytes])
		from, length := int(binary.LittleEndian.Uint32(piece[4:])), int(binary.LittleEndian.Uint32(piece[8:]))
		if from+length > len(anchor) {
			panic(fmt.Sprintf("the patch %x lacks its anchor", key))
		}
		stored += anchor[from : from+length]
	}
	return stored
}

// parts returns the header and the whole value of a version or intent that is no patch.
func (r storedRows) parts(key string) (header, value string) {
	stored, isIntent := r[key], strings.HasSuffix(key, intentSuffix)
	if !strings.HasPrefix(stored, string(rune(stubMark))) {
		return cutHeader(stored, isIntent)
	}
	header, _ = cutHeader(stored[stubHeaderBytes:], isIntent)
	reference := binary.LittleEndian.Uint64([]byte(stored[1:]))
	whole, ok := r[withSuffix(string(rune(outOfLineSpace))+key[1:], reference)]
	if !ok {
		panic(fmt.Sprintf("the stub %x lacks its value", key))
	}
	_, value = cutHeader(whole, false)
	return header, value
}

func withSuffix(key string, time uint64) string {
	return string(append(binary.BigEndian.AppendUint64([]byte(key[:len(key)-suffixBytes]), time), suffixBytes))
}

func cutHeader(stored string, isIntent bool) (header, value string) {
	if stored == "" {
		return "", ""
	}
	end := 1
	if stored[0]&movedFlag != 0 {
		end += 8
	}
	if isIntent {
		length, size := binary.Uvarint([]byte(stored[end+8:]))
		end += 8 + size + int(length)
	}
	return stored[:end], stored[end:]
}
