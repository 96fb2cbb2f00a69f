package backup

import (
	"context"
	"encoding/binary"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/heliosdb/helios/internal/base/threshold"
)

var (
	chunkBytes = threshold.Of[uint64]("backup.chunkBytes", 256<<10, 256, 16<<10) // on average
	// A page of a list ends at pageBytes, which is about 1 GB of rows. The contents hold a last one of up to
	// inlineBytes themselves, which saves a small table a read.
	pageBytes   = threshold.Of("backup.pageBytes", 128<<10, 64, 1<<10)
	inlineBytes = threshold.Of("backup.inlineBytes", 256, 1, 64)
)

// extract is a sequence of rows as chunks. Their list is in pages, so that no reader or writer holds all of it.
type extract struct {
	Chunks []chunkID  `json:"chunks,omitempty"` // the whole list, in snapshots of format 1
	Pages  []listPage `json:"pages,omitempty"`
	Count  int64      `json:"count,omitempty"` // of the chunks in Pages
	Rows   int64      `json:"rows"`
	Bytes  int64      `json:"bytes"`
}

// listPage is a part of a list of chunks. Its encoded entries are either a chunk themselves, or inline.
type listPage struct {
	Chunk  chunkID `json:"chunk,omitzero"`
	Inline []byte  `json:"inline,omitempty"`
}

// chunkRef is an entry of a list: a chunk, and the units in which its first and last row were stored.
type chunkRef struct {
	id                  chunkID
	firstUnit, lastUnit uint32
}

func (e *extract) append(more extract) {
	e.Pages, e.Count, e.Rows, e.Bytes = append(e.Pages, more.Pages...), e.Count+more.Count, e.Rows+more.Rows, e.Bytes+more.Bytes
}

// eachChunk calls f with the entries of an extract's list, in order.
func (r *Repository) eachChunk(ctx context.Context, index *chunkIndex, e extract, f func(chunkRef) error) error {
	for _, id := range e.Chunks {
		if err := f(chunkRef{id: id, lastUnit: math.MaxUint32}); err != nil {
			return err
		}
	}
	for _, page := range e.Pages {
		in := fields{rest: page.Inline}
		if page.Inline == nil {
			var err error
			if in.rest, err = r.readChunk(ctx, index, page.Chunk); err != nil {
				return err
			}
		}
		for in.more() {
			id, first, last := in.bytes(), in.number(), in.number()
			if in.malformed || len(id) != len(chunkID{}) {
				return errCorrupt("a list of chunks")
			}
			if err := f(chunkRef{chunkID(id), uint32(first), uint32(last)}); err != nil {
				return err
			}
		}
	}
	return nil
}

// chunker cuts a sequence of rows into chunks, and their list into pages. Whether a chunk ends at a row depends
// on that row alone, so a changed row changes only its own chunk.
type chunker struct {
	packer *packer
	buffer []byte   // the rows of the current chunk
	ref    chunkRef // of that chunk, without its ID
	page   []byte   // the entries of the current page
	extract
}

func (c *chunker) add(ctx context.Context, unit uint32, key, value []byte) error {
	if c.ref.lastUnit = unit; len(c.buffer) == 0 {
		c.ref.firstUnit = unit
	}
	c.buffer = appendField(appendField(c.buffer, key), value)
	c.Rows++
	if xxhash.Sum64(key)%chunkBytes < uint64(len(key)+len(value)) || len(c.buffer) >= maxChunkBytes {
		return c.cut(ctx)
	}
	return nil
}

// cut ends the current chunk, if it has a row.
func (c *chunker) cut(ctx context.Context) error {
	if len(c.buffer) == 0 {
		return nil
	}
	id, err := c.packer.add(ctx, c.buffer)
	c.Count, c.Bytes, c.buffer = c.Count+1, c.Bytes+int64(len(c.buffer)), c.buffer[:0]
	c.page = binary.AppendUvarint(binary.AppendUvarint(appendField(c.page, id[:]), uint64(c.ref.firstUnit)), uint64(c.ref.lastUnit))
	if err != nil || len(c.page) < pageBytes {
		return err
	}
	return c.storePage(ctx)
}

func (c *chunker) storePage(ctx context.Context) error {
	id, err := c.packer.add(ctx, c.page)
	c.Pages, c.page = append(c.Pages, listPage{Chunk: id}), c.page[:0]
	return err
}

// finish stores the last chunk and page, and returns the whole extract.
func (c *chunker) finish(ctx context.Context) (extract, error) {
	err := c.cut(ctx)
	switch {
	case err != nil || len(c.page) == 0:
	case len(c.page) <= inlineBytes:
		c.Pages = append(c.Pages, listPage{Inline: slices.Clone(c.page)})
	default:
		err = c.storePage(ctx)
	}
	c.buffer, c.page = nil, nil
	return c.extract, err
}
