package backup

import (
	"context"
	"encoding/binary"
	"io"
	"io/fs"
	"testing"

	"github.com/heliosdb/helios/internal/files/objstore"
)

// memoryStore serves the reads of a fuzz target.
type memoryStore struct {
	objstore.Store
	objects map[string][]byte
}

func (s memoryStore) Get(_ context.Context, name string) ([]byte, error) {
	if data, ok := s.objects[name]; ok {
		return data, nil
	}
	return nil, fs.ErrNotExist
}

func (s memoryStore) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	data, err := s.Get(ctx, name)
	if err != nil || offset+length > int64(len(data)) {
		return nil, io.ErrUnexpectedEOF
	}
	return data[offset : offset+length], nil
}

// FuzzPack reads arbitrary bytes as each layer of a repository. It seals them, so that they get past
// the checksums.
func FuzzPack(f *testing.F) {
	c, err := newCodec("fuzz", nil)
	if err != nil {
		f.Fatal(err)
	}
	seal := func(name string, plain []byte) []byte {
		sealed, _ := c.seal(name, plain) // far below the limit
		return sealed
	}
	records := appendField(appendField(nil, []byte("key")), []byte("row"))
	id := c.identify(records)
	f.Add(records)
	f.Add(c.encoder.EncodeAll(records, nil))
	f.Add(binary.BigEndian.AppendUint32(id[:], uint32(len(seal(id.String(), records)))))
	f.Add(append(append(appendField(nil, []byte(`{"parts":["part"]}`)), 'r', 1, 2), records...))
	f.Fuzz(func(t *testing.T, data []byte) {
		ctx, s, chunk := t.Context(), segment{"archive", 1, 2, rowsSegment}, c.identify(data)
		sealed := seal(chunk.String(), data)
		r := &Repository{codec: c, store: memoryStore{objects: map[string][]byte{
			packName("chunk"): sealed, packName("indexed"): seal(id.String(), records), indexName("indexed"): seal(indexName("indexed"), data),
			s.name(): seal(s.name(), data), "frame": binary.BigEndian.AppendUint32(data[:len(data):len(data)], checksum("frame", data)),
		}}}
		size := 0
		index := &chunkIndex{recent: map[chunkID]extent{chunk: {"chunk", 0, int64(len(sealed))}}}
		err := r.eachRecord(ctx, index, chunk, func(key, value []byte) error {
			size += len(key) + len(value)
			return nil
		})
		if size > len(data) {
			t.Errorf("%d bytes gave records of %d bytes, and %v", len(data), size, err)
		}
		// The others may refuse the bytes, but must neither panic nor exhaust memory.
		_ = r.eachChunk(ctx, index, extract{Pages: []listPage{{Chunk: chunk}}}, func(chunkRef) error { return nil })
		_ = r.verifyPack(ctx, "indexed")
		_ = r.eachEvent(ctx, s, func(event) error { return nil })
		_, _ = r.read(ctx, "frame")
	})
}
