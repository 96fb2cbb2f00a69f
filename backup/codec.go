package backup

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/klauspost/compress/zstd"
)

// codec compresses objects, and protects them with a checksum or with authenticated encryption.
// Both cover the object's name, so one object cannot stand in for another.
type codec struct {
	encoder  *zstd.Encoder
	decoder  *zstd.Decoder
	limit    int         // of an object before compression, for writers and readers
	aead     cipher.AEAD // nil without a key
	nameKey  []byte
	keyCheck string
}

const (
	// maxObjectBytes bounds what a frame may hold. An object ends with the row that fills it, and a row comes in
	// one message of the protocol, which has at most 1 GiB.
	maxObjectBytes = 1<<30 + 2*packBytes
	// maxListBytes takes its place for the contents of format 1, whose writers had no limit.
	maxListBytes = 16 << 30
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func newCodec(repository string, key []byte) (c *codec, err error) {
	c = &codec{limit: maxObjectBytes}
	c.encoder, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false),
		zstd.WithZeroFrames(true), zstd.WithEncoderConcurrency(workers), zstd.WithWindowSize(1<<20))
	if err != nil {
		return nil, err
	}
	if c.decoder, err = zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxObjectBytes)); err != nil || key == nil {
		return c, err
	}
	keys, err := hkdf.Key(sha256.New, key, []byte(repository), "helios backup 1", 80)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(keys[:32])
	if err != nil {
		return nil, err
	}
	c.nameKey, c.keyCheck = keys[32:64], hex.EncodeToString(keys[64:])
	c.aead, err = cipher.NewGCMWithRandomNonce(block)
	return c, err
}

func checksum(name string, data []byte) uint32 {
	return crc32.Update(crc32.Checksum([]byte(name), castagnoli), castagnoli, data)
}

// seal refuses what open would refuse. Every object and chunk passes through it.
func (c *codec) seal(name string, plain []byte) ([]byte, error) {
	if len(plain) > c.limit {
		return nil, permanent{fmt.Errorf("cannot store %s: it has %d bytes, and a restore reads at most %d", name, len(plain), c.limit)}
	}
	packed := c.encoder.EncodeAll(plain, nil)
	if c.aead != nil {
		return c.aead.Seal(nil, nil, packed, []byte(name)), nil
	}
	return binary.BigEndian.AppendUint32(packed, checksum(name, packed)), nil
}

// forWholeLists returns a codec that opens up to maxListBytes.
func (c *codec) forWholeLists() (_ *codec, err error) {
	large := *c
	large.limit = maxListBytes
	large.decoder, err = zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxListBytes))
	return &large, err
}

func (c *codec) open(name string, sealed []byte) (plain []byte, ok bool) {
	var packed []byte
	var err error
	if end := len(sealed) - 4; c.aead != nil {
		if packed, err = c.aead.Open(nil, nil, sealed, []byte(name)); err != nil {
			return nil, false
		}
	} else if end < 0 || binary.BigEndian.Uint32(sealed[end:]) != checksum(name, sealed[:end]) {
		return nil, false
	} else {
		packed = sealed[:end]
	}
	plain, err = c.decoder.DecodeAll(packed, nil)
	return plain, err == nil && len(plain) <= c.limit
}

// chunkID names a chunk by its content.
type chunkID [sha256.Size]byte

func (c *codec) identify(plain []byte) (id chunkID) {
	if c.nameKey == nil {
		return sha256.Sum256(plain)
	}
	mac := hmac.New(sha256.New, c.nameKey)
	mac.Write(plain) //nolint:errcheck // it never fails
	mac.Sum(id[:0])
	return id
}

func (id chunkID) String() string { return hex.EncodeToString(id[:]) }

func (id chunkID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

func (id *chunkID) UnmarshalText(text []byte) error {
	if len(text) != 2*len(id) {
		return errors.New("invalid chunk ID")
	}
	_, err := hex.Decode(id[:], text)
	return err
}

func appendField(dst, field []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(field))), field...)
}

// fields reads what appendField and binary.AppendUvarint wrote. After malformed input it returns
// zero values, and more reports false.
type fields struct {
	rest      []byte
	malformed bool
}

func (f *fields) more() bool { return len(f.rest) > 0 }

func (f *fields) number() uint64 {
	n, size := binary.Uvarint(f.rest)
	if size <= 0 {
		f.rest, f.malformed = nil, true
		return 0
	}
	f.rest = f.rest[size:]
	return n
}

func (f *fields) bytes() []byte {
	n := f.number()
	if n > uint64(len(f.rest)) {
		f.rest, f.malformed = nil, true
		return nil
	}
	field := f.rest[:n:n]
	f.rest = f.rest[n:]
	return field
}
