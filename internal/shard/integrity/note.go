package integrity

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// noteFormat is the version of the files that WriteNote writes.
const noteFormat = 1

type note[T any] struct {
	Format int `json:"format"`
	Value  T   `json:"value"`
}

// WriteNote durably and atomically replaces a file by a value in JSON and its checksum.
func WriteNote[T any](fs vfs.FS, path string, value T) error {
	line, err := json.Marshal(note[T]{noteFormat, value})
	if err != nil {
		return err
	}
	return WriteLine(fs, path, line)
}

// ReadNote returns the value that WriteNote has stored. After an error it returns the zero value.
func ReadNote[T any](fs vfs.FS, path string) (value T, err error) {
	line, err := ReadLine(fs, path)
	if err != nil {
		return value, err
	}
	var n note[T]
	if err := json.Unmarshal(line, &n); err != nil || n.Format != noteFormat {
		return value, errors.Join(fmt.Errorf("%s was written by a newer version of Helios", path), err)
	}
	return n.Value, nil
}

// WriteLine durably and atomically replaces a file by a line, and a second line with its CRC-32C in hexadecimal.
func WriteLine(fs vfs.FS, path string, line []byte) error {
	return ReplaceFile(fs, path, append(bytes.Clone(line), checksumLine(line)...))
}

// ReplaceFile durably and atomically replaces the content of a file.
func ReplaceFile(fs vfs.FS, path string, content []byte) error {
	f, err := fs.Create(path+".tmp", vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if _, err = f.Write(content); err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := fs.Rename(path+".tmp", path); err != nil {
		return err
	}
	return SyncDir(fs, fs.PathDir(path))
}

// ErrChecksum is the cause of an [Error] about which no more is known.
var ErrChecksum = errors.New("checksum does not match")

// searchedLineMax bounds the files in which ReadLine looks for a flip, since that takes quadratic time.
const searchedLineMax = 16 << 10

// ReadLine returns the line that WriteLine has stored, or an [Error] if the file is damaged.
func ReadLine(fs vfs.FS, path string) ([]byte, error) {
	text, err := ReadFile(fs, path)
	if err != nil {
		return nil, err
	}
	line := text[:max(0, len(text)-len(checksumLine(nil)))]
	valid := func() bool { return bytes.Equal(text[len(line):], checksumLine(line)) }
	switch {
	case valid():
		return line, nil
	case len(text) > searchedLineMax:
		return nil, &Error{File: path, Cause: ErrChecksum}
	}
	return nil, &Error{File: path, Cause: ErrChecksum, Flip: Search(text, 0, valid)}
}

func checksumLine(line []byte) []byte {
	return fmt.Appendf(nil, "\n%08x\n", crc32.Checksum(line, castagnoli))
}

// ReadFile returns the content of a file.
func ReadFile(fs vfs.FS, path string) ([]byte, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(f)
	return text, errors.Join(err, f.Close())
}

// ReadRange returns up to n bytes of a file from an offset on, and fewer if it ends or cannot be read.
func ReadRange(fs vfs.FS, path string, offset int64, n int) []byte {
	f, err := fs.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil {
		n = int(max(0, min(int64(n), info.Size()-offset)))
	}
	b := make([]byte, n)
	n, _ = f.ReadAt(b, offset) // the length tells
	return b[:n]
}

// SyncDir makes the entries of a directory durable.
func SyncDir(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
