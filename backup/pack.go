package backup

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"sync"
	"time"
)

const (
	maxChunkBytes = 2 << 20 // a chunk ends with the row that reaches it
	packBytes     = 16 << 20

	// packBuffers is the number of packs in memory, being filled or uploaded.
	packBuffers = 3

	// workers is the number of connections that read or load rows, and of concurrent downloads.
	workers = 4
)

func packName(pack string) string  { return packFolder + "/" + pack }
func indexName(pack string) string { return indexFolder + "/" + pack }

// packIndex lists the chunks of one pack in order.
type packIndex struct {
	ids     []chunkID
	extents []extent
	size    int64
}

func (r *Repository) readPackIndex(ctx context.Context, pack string) (x packIndex, err error) {
	data, err := r.read(ctx, indexName(pack))
	if err != nil {
		return x, err
	}
	const entry = len(chunkID{}) + 4
	if len(data)%entry != 0 {
		return x, errCorrupt(indexName(pack))
	}
	for e := range slices.Chunk(data, entry) {
		length := int64(binary.BigEndian.Uint32(e[entry-4:]))
		x.ids, x.extents = append(x.ids, chunkID(e)), append(x.extents, extent{pack, x.size, length})
		x.size += length
	}
	return x, nil
}

// storedPacks returns the size of each pack.
func (r *Repository) storedPacks(ctx context.Context) (map[string]int64, error) {
	objects, err := r.list(ctx, packFolder)
	sizes := map[string]int64{}
	for _, o := range objects {
		sizes[path.Base(o.Name)] = o.Size
	}
	return sizes, err
}

// reusableChunks returns the chunks of all packs that have the size that their index expects.
func (r *Repository) reusableChunks(ctx context.Context) (*chunkIndex, error) {
	sizes, err := r.storedPacks(ctx)
	if err != nil {
		return nil, err
	}
	return r.readIndex(ctx, slices.Sorted(maps.Keys(sizes)), func(pack string, size int64) bool { return sizes[pack] == size })
}

func (r *Repository) readChunk(ctx context.Context, index *chunkIndex, id chunkID) ([]byte, error) {
	at, found, err := index.find(id)
	if !found {
		return nil, cmp.Or(err, errMissing("chunk "+id.String()))
	}
	sealed, err := r.store.GetRange(ctx, packName(at.pack), at.offset, at.length)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, fmt.Errorf("%w: %s is truncated", ErrDamaged, packName(at.pack))
	} else if err != nil {
		return nil, r.readError(packName(at.pack), err)
	}
	return r.openChunk(id, at, sealed)
}

func (r *Repository) openChunk(id chunkID, at extent, sealed []byte) ([]byte, error) {
	plain, ok := r.codec.open(id.String(), sealed)
	if !ok || r.codec.identify(plain) != id {
		return nil, fmt.Errorf("%w at byte %d", errCorrupt(packName(at.pack)), at.offset)
	}
	return plain, nil
}

// eachRecord calls f with the keys and values of a chunk.
func (r *Repository) eachRecord(ctx context.Context, index *chunkIndex, id chunkID, f func(key, value []byte) error) error {
	plain, err := r.readChunk(ctx, index, id)
	for in := (fields{rest: plain}); err == nil && in.more(); {
		key, value := in.bytes(), in.bytes()
		if in.malformed {
			return errCorrupt("chunk " + id.String())
		}
		err = f(key, value)
	}
	return err
}

// packer stores the chunks of one snapshot that the repository lacks. It is safe for concurrent use.
type packer struct {
	r    *Repository
	free chan []byte // the buffers that no pack uses; nil ones are yet to be allocated
	mu   struct {
		sync.Mutex
		known   *chunkIndex
		used    map[string]bool // packs that hold a chunk of the snapshot
		open    *openPack
		written int64
	}
}

type openPack struct {
	name        string
	data, index []byte
}

func newPacker(r *Repository, known *chunkIndex) *packer {
	p := &packer{r: r, free: make(chan []byte, packBuffers)}
	for range packBuffers {
		p.free <- nil
	}
	p.mu.known, p.mu.used = known, map[string]bool{}
	return p
}

func (p *packer) reuse(id chunkID) (bool, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	at, found, err := p.mu.known.find(id)
	if found {
		p.mu.used[at.pack] = true
	}
	return found, err
}

// add stores a chunk, at the latest in flush.
func (p *packer) add(ctx context.Context, plain []byte) (chunkID, error) {
	id := p.r.codec.identify(plain)
	if reused, err := p.reuse(id); reused || err != nil {
		return id, err
	}
	sealed, err := p.r.codec.seal(id.String(), plain)
	if err != nil {
		return id, err
	}
	p.mu.Lock()
	if p.mu.open == nil { // names ascend with time, so that later backups prefer a newer copy
		p.mu.open = &openPack{name: fmt.Sprintf("%012x-%s", time.Now().UnixMilli(), randomID(10))}
		p.mu.open.data = slices.Grow(<-p.free, packBytes+maxChunkBytes) // upload frees one without the lock
	}
	pack := p.mu.open
	p.mu.used[pack.name], err = true, p.mu.known.put(id, extent{pack.name, int64(len(pack.data)), int64(len(sealed))})
	pack.data = append(pack.data, sealed...)
	pack.index = binary.BigEndian.AppendUint32(append(pack.index, id[:]...), uint32(len(sealed)))
	full := len(pack.data) >= packBytes
	if full {
		p.mu.open = nil
	}
	p.mu.Unlock()
	if full {
		return id, cmp.Or(p.upload(ctx, pack), err)
	}
	return id, err
}

// upload writes the index after the pack, so that no index promises what is not stored.
func (p *packer) upload(ctx context.Context, pack *openPack) error {
	if err := p.r.put(ctx, packName(pack.name), pack.data); err != nil {
		p.free <- nil // an abandoned request may still read the buffer
		return err
	}
	p.free <- pack.data[:0]
	n, err := p.r.write(ctx, indexName(pack.name), pack.index)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.written += n + int64(len(pack.data))
	return err
}

// flush stores the last pack, after all calls of add have returned. It returns the packs that the
// snapshot needs, and the bytes written.
func (p *packer) flush(ctx context.Context) (packs []string, written int64, err error) {
	if p.mu.open != nil {
		err = p.upload(ctx, p.mu.open)
	}
	return slices.Sorted(maps.Keys(p.mu.used)), p.mu.written, err
}
