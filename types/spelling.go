package types

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"
	"unsafe"
)

// The spelling of a value is what it prints beyond what it compares by: the trailing blanks of a character string,
// the scales of a range's bounds, and the order of a cube's corners. AsText and AsBytes leave it out, and so do
// comparisons, keys and hashes. The upper half of Value.n has its length. In a KindBytes it follows the other bytes.
const spellingShift = 32

func (v Value) spellingLength() int { return int(v.n >> spellingShift) }

// spelled returns the value of b, whose last length bytes are its spelling.
func spelled(b []byte, length int) Value {
	v := Bytes(b)
	v.n = int64(len(b)-length) | int64(length)<<spellingShift
	return v
}

// spelling returns that of a KindBytes value.
func (v Value) spelling() []byte { return v.held()[len(v.AsBytes()):] }

// held is the text or bytes that a value points at.
func (v Value) held() []byte {
	switch v.kind {
	case KindText, KindCIText, KindJSONB:
		return v.AsBytes()
	case KindBytes:
		return unsafe.Slice((*byte)(v.p), len(v.AsBytes())+v.spellingLength())
	}
	return nil
}

// character returns s as a value of character(n) with the modifier mod, which s fits. Without a modifier it keeps
// the blanks that it has.
func character(s string, mod int32) Value {
	trimmed := strings.TrimRight(s, " ")
	blanks := len(s) - len(trimmed)
	if mod >= 4 {
		blanks = max(0, int(mod-4)-utf8.RuneCountInString(trimmed))
	}
	v := Text(trimmed)
	v.n |= int64(blanks) << spellingShift
	return v
}

// appendCharacter appends a value of type character with its trailing blanks.
func appendCharacter(dst []byte, v Value, mod int32) []byte {
	if mod >= 4 {
		return padBlanks(dst, v.AsText(), int(mod-4))
	}
	dst = append(dst, v.AsText()...)
	for range v.spellingLength() {
		dst = append(dst, ' ')
	}
	return dst
}

// packedValue returns the value of a type with a packedCodec from its stored bytes.
func packedValue(oid OID, b []byte) Value {
	switch {
	case oid == CubeOID:
		return spelled(b, cubeSpellingLength(b))
	case hasNumericBounds(oid):
		return spelled(b, rangeSpellingLength(b))
	}
	return Bytes(b)
}

// StoresSpelling reports whether a stored row can hold more of a value of the type than its key does: trailing blanks,
// the scales of bounds, or the order of corners.
func StoresSpelling(t Type) bool {
	oid := cmp.Or(ElemOf(t.OID), t.OID)
	if c := CompositeOf(oid); c != nil {
		return slices.ContainsFunc(c.Types, StoresSpelling)
	}
	return oid == BPCharOID && t.Mod < 4 || oid == CubeOID || hasNumericBounds(oid)
}
