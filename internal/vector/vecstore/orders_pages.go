package vecstore

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// page is a piece of a checkpoint's stream in an order's file.
type page struct {
	Offset int64  `json:"offset"`
	Bytes  int64  `json:"bytes"`
	Sum    uint32 `json:"sum"` // CRC-32C
}

func (p page) extent() extent { return extent{p.Offset, p.Offset + p.Bytes} }

var (
	pageBytes  = threshold.Of("vecstore.pageBytes", 4<<20, 256, 16<<10)
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// pageWriter writes a stream to an order's file.
type pageWriter struct {
	spill *orderSpill
	buf   []byte
	pages []page
}

func (w *pageWriter) Write(data []byte) (int, error) {
	if w.buf = append(w.buf, data...); len(w.buf) < pageBytes {
		return len(data), nil
	}
	return len(data), w.flush()
}

func (w *pageWriter) flush() error {
	if len(w.buf) == 0 {
		return nil
	}
	e, err := w.spill.write(w.buf)
	w.pages = append(w.pages, page{e.from, int64(len(w.buf)), crc32.Checksum(w.buf, castagnoli)})
	w.buf = w.buf[:0]
	return err
}

// pageReader reads what a pageWriter wrote. It returns no byte of a damaged page.
type pageReader struct {
	file  io.ReaderAt
	pages []page // not read yet
	rest  []byte // of the current one
}

func (r *pageReader) Read(dst []byte) (int, error) {
	if len(r.rest) == 0 {
		if len(r.pages) == 0 {
			return 0, io.EOF
		}
		p, data := r.pages[0], make([]byte, r.pages[0].Bytes)
		if n, err := r.file.ReadAt(data, p.Offset); n < len(data) {
			return 0, fmt.Errorf("read a checkpoint: %w", err)
		}
		if crc32.Checksum(data, castagnoli) != p.Sum {
			return 0, vecindex.ErrCorrupt
		}
		r.pages, r.rest = r.pages[1:], data
	}
	n := copy(dst, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// partBytes is the size of a part in the directory of a checkpoint: its id, and the bounds of its extent.
const partBytes = 3 * 8

// writeDirectory writes where the spill's parts are. Only the order's goroutine changes them, and it is the caller.
func (s *orderSpill) writeDirectory() ([]page, error) {
	w := &pageWriter{spill: s}
	for id, p := range s.mu.parts {
		if err := binary.Write(w, binary.LittleEndian, []int64{int64(id), p.from, p.to}); err != nil {
			return nil, err
		}
	}
	err := w.flush()
	return w.pages, err
}

func (s *orderSpill) readDirectory(pages []page) (map[uint64]spilledPart, error) {
	data, err := io.ReadAll(&pageReader{file: s.mu.file, pages: pages})
	parts := make(map[uint64]spilledPart, len(data)/partBytes)
	for ; len(data) >= partBytes; data = data[partBytes:] {
		from, to := binary.LittleEndian.Uint64(data[8:]), binary.LittleEndian.Uint64(data[16:])
		parts[binary.LittleEndian.Uint64(data)] = spilledPart{extent: extent{int64(from), int64(to)}}
	}
	return parts, err
}
