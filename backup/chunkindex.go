package backup

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// extent is where a sealed chunk is stored.
type extent struct {
	pack           string
	offset, length int64
}

// chunkIndex finds chunks by their IDs. It keeps up to indexEntriesMax in memory, and the others in a temporary
// store. The zero value is empty. Calls of find may be concurrent with each other, but not with put.
type chunkIndex struct {
	recent  map[chunkID]extent
	spilled *scratch // nil until recent has been full
}

var indexEntriesMax = threshold.Of("backup.indexEntriesMax", 1<<16, 4, 256)

const indexBufferBytes = 4 << 20

func (x *chunkIndex) close() { x.spilled.close() }

func (x *chunkIndex) put(id chunkID, at extent) (err error) {
	if x.recent == nil {
		x.recent = map[chunkID]extent{}
	}
	if x.recent[id] = at; len(x.recent) < indexEntriesMax {
		return nil
	}
	if x.spilled == nil {
		if x.spilled, err = openScratch(indexBufferBytes); err != nil {
			return err
		}
	}
	for id, at := range x.recent {
		value := binary.AppendUvarint(binary.AppendUvarint(nil, uint64(at.offset)), uint64(at.length))
		if err := x.spilled.set(id[:], append(value, at.pack...)); err != nil {
			return err
		}
	}
	clear(x.recent)
	return nil
}

func (x *chunkIndex) find(id chunkID) (at extent, found bool, err error) {
	if at, found = x.recent[id]; found || x.spilled == nil {
		return at, found, nil
	}
	value, found, err := x.spilled.get(id[:])
	if found {
		in := fields{rest: value}
		at.offset, at.length = int64(in.number()), int64(in.number())
		at.pack = string(in.rest)
	}
	return at, found, err
}

// readIndex merges the indexes of packs; of two copies of a chunk the later one counts. If usable is not nil, it
// leaves out the packs that usable rejects and those whose index is damaged. The caller closes the result.
func (r *Repository) readIndex(ctx context.Context, packs []string, usable func(pack string, size int64) bool) (*chunkIndex, error) {
	index := &chunkIndex{}
	for some := range slices.Chunk(packs, 4*workers) {
		each := make([]packIndex, len(some))
		g, ctx := errgroup.WithContext(ctx)
		for i, pack := range some {
			g.Go(func() (err error) {
				each[i], err = r.readPackIndex(ctx, pack)
				if usable != nil && (errors.Is(err, ErrDamaged) || err == nil && !usable(pack, each[i].size)) {
					each[i], err = packIndex{}, nil
				}
				return err
			})
		}
		err := g.Wait()
		for _, x := range each {
			for i := 0; err == nil && i < len(x.ids); i++ {
				err = index.put(x.ids[i], x.extents[i])
			}
		}
		if err != nil {
			index.close()
			return nil, err
		}
	}
	return index, nil
}
