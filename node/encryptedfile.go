package node

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"

	"github.com/heliosdb/helios/internal/sql/exec"
)

// encryptedFile is a spill file under AES-CTR, with a key that exists only in memory. A router, or a
// shard that joins, may spill the rows of another zone, and their values must not reach its disk.
type encryptedFile struct {
	exec.TempFile
	block   cipher.Block
	written int64
	buffer  []byte
}

func encryptFile(f exec.TempFile) (exec.TempFile, error) {
	key := make([]byte, aes.BlockSize)
	rand.Read(key) //nolint:errcheck // it never fails
	block, err := aes.NewCipher(key)
	return &encryptedFile{TempFile: f, block: block}, err
}

// at returns the key stream from an offset on.
func (f *encryptedFile) at(offset int64) cipher.Stream {
	var counter, skipped [aes.BlockSize]byte
	binary.BigEndian.PutUint64(counter[8:], uint64(offset/aes.BlockSize))
	s := cipher.NewCTR(f.block, counter[:])
	s.XORKeyStream(skipped[:offset%aes.BlockSize], skipped[:offset%aes.BlockSize])
	return s
}

// encryptBytes bounds the buffer of a file.
const encryptBytes = 64 << 10

func (f *encryptedFile) Write(p []byte) (done int, err error) {
	for err == nil && done < len(p) {
		f.buffer = append(f.buffer[:0], p[done:min(done+encryptBytes, len(p))]...)
		f.at(f.written).XORKeyStream(f.buffer, f.buffer)
		var n int
		n, err = f.TempFile.Write(f.buffer)
		done, f.written = done+n, f.written+int64(n)
	}
	return done, err
}

func (f *encryptedFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.TempFile.ReadAt(p, offset)
	f.at(offset).XORKeyStream(p[:n], p[:n])
	return n, err
}
