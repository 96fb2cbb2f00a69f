package admission

import (
	"errors"
	"io"
	"strings"
	"syscall"

	"github.com/heliosdb/helios/types"
)

// Buffer holds a message from its first byte until it is admitted.
type Buffer struct {
	gate *Gate
	size int

	memory []byte // nil if it is in file
	file   File
	err    error // of the file
}

// NewBuffer returns an empty buffer for a message of a size. It never waits. The caller must close it.
func (g *Gate) NewBuffer(size int) *Buffer {
	b := &Buffer{gate: g, size: size}
	if g.o.Create == nil {
		g.buffered.Add(int64(size))
	} else if !take(&g.buffered, int64(size), g.o.Buffers) {
		b.file, b.err = g.o.Create()
		return b
	}
	b.memory = make([]byte, 0, size)
	return b
}

// pieceBytes is how much of a message passes through memory on its way to a file.
const pieceBytes = 32 << 10

// Fill reads the whole message, and shows each piece of it to see. It returns the errors of src alone, so that the
// connection stays in step after a failure of the file, which Err reports.
func (b *Buffer) Fill(src io.Reader, see func([]byte)) error {
	if b.memory != nil {
		b.memory = b.memory[:b.size]
		_, err := io.ReadFull(src, b.memory)
		if err == nil {
			see(b.memory)
		}
		return err
	}
	piece := make([]byte, pieceBytes)
	for left := b.size; left > 0; left -= len(piece) {
		piece = piece[:min(left, len(piece))]
		if _, err := io.ReadFull(src, piece); err != nil {
			return err
		}
		if see(piece); b.err == nil {
			_, b.err = b.file.Write(piece)
		}
	}
	return nil
}

// Err returns why the message could not be kept, or nil.
func (b *Buffer) Err() error { return FileError(b.err) }

// Bytes returns the message, which then belongs to the caller.
func (b *Buffer) Bytes() ([]byte, error) {
	if b.memory != nil || b.err != nil {
		return b.memory, b.Err()
	}
	body := make([]byte, b.size)
	_, err := io.ReadFull(io.NewSectionReader(b.file, 0, int64(b.size)), body)
	return body, FileError(err)
}

// Close frees the buffer.
func (b *Buffer) Close() {
	if b.memory != nil {
		b.gate.buffered.Add(-int64(b.size))
	} else if b.file != nil {
		_ = b.file.Close() // its content is no longer needed
	}
	b.memory, b.file = nil, nil
}

// HasFiles reports whether the gate has a place for files.
func (g *Gate) HasFiles() bool { return g.o.Create != nil }

// CreateFile makes a temporary file. It needs HasFiles.
func (g *Gate) CreateFile() (File, error) {
	f, err := g.o.Create()
	return f, FileError(err)
}

// FileError returns the client's error for that of a temporary file, which may be nil.
func FileError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.ENOSPC) || types.CodeOf(err) == "53100":
		return types.Errorf("53100", "could not write a temporary file: no space left on device")
	}
	return types.Errorf("58030", "could not use a temporary file: %w", err)
}

// Keep charges the memory of a prepared statement until Forget. It cannot wait, because idle sessions may never return
// theirs. When the share is full it returns 53200, and the caller moves the statement to a file if there are files.
func (g *Gate) Keep(bytes int64) error {
	if take(&g.kept, bytes, g.o.Kept) {
		return nil
	}
	return types.Errorf("53200", "out of memory").
		WithDetail("The prepared statements of this process have reached their shared limit of %d MB.", g.o.Kept>>20).
		WithHint("Deallocate prepared statements, lower the driver's statement cache, or raise --memory.")
}

// Forget returns what Keep has charged.
func (g *Gate) Forget(bytes int64) { g.kept.Add(-bytes) }

// Text is the long text of an idle prepared statement.
type Text struct {
	gate   *Gate
	size   int
	memory string
	file   File // nil if it is in memory
}

// KeepText keeps a text in memory while half of the share for prepared statements is free, and otherwise in a file.
// The caller must close the result.
func (g *Gate) KeepText(text string) (*Text, error) {
	t := &Text{gate: g, size: len(text)}
	if g.o.Create == nil {
		g.kept.Add(int64(t.size))
	} else if !take(&g.kept, int64(t.size), g.o.Kept/2) {
		return t, FileError(t.write(text))
	}
	t.memory = text
	return t, nil
}

func (t *Text) write(text string) (err error) {
	if t.file, err = t.gate.o.Create(); err != nil {
		return err
	}
	piece := make([]byte, pieceBytes)
	for len(text) > 0 {
		n := copy(piece, text)
		if _, err := t.file.Write(piece[:n]); err != nil {
			return errors.Join(err, t.file.Close())
		}
		text = text[n:]
	}
	return nil
}

// Load returns the text.
func (t *Text) Load() (string, error) {
	if t.file == nil {
		return t.memory, nil
	}
	var text strings.Builder
	text.Grow(t.size)
	_, err := io.Copy(&text, io.NewSectionReader(t.file, 0, int64(t.size)))
	return text.String(), FileError(err)
}

// Close frees the text.
func (t *Text) Close() {
	if t.file == nil {
		t.gate.Forget(int64(t.size))
	} else {
		_ = t.file.Close() // its content is no longer needed
	}
}
