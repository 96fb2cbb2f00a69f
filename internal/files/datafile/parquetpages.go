package datafile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
	"github.com/pierrec/lz4/v4"
)

// parquetPages is an open Parquet file. The library refuses some valid files for their metadata or their
// compression, so it is shown neither: it gets a footer with little but the schema, and plain pages.
type parquetPages struct {
	*parquet.File
	data        *io.SectionReader
	groups      []rowGroup
	readers     []plainChunk // by leaf column; their buffers serve all row groups
	bufferBytes int
}

// footer, rowGroup and columnChunk are the parts of Parquet's metadata that reading needs.
type footer struct {
	Schema thrift.Slice[format.SchemaElement] `thrift:"2,required"`
	Groups []rowGroup                         `thrift:"4,required"`
}

type rowGroup struct {
	Columns []columnChunk `thrift:"1,required"`
	NumRows int64         `thrift:"3,required"`
}

type columnChunk struct {
	Meta struct {
		Type       format.Type             `thrift:"1,required"`
		Codec      format.CompressionCodec `thrift:"4,required"`
		Bytes      int64                   `thrift:"7,required"`
		Data       int64                   `thrift:"9,required"`
		Dictionary int64                   `thrift:"11,optional"`
	} `thrift:"3,optional"`
	Encrypted []byte `thrift:"9,optional"`
}

const parquetSignature = "PAR1"

var errEncrypted = blameless{errors.New("encrypted Parquet is not supported: write the file without encryption")}

func readFooter(data *io.SectionReader) (f footer, err error) {
	var tail [8]byte
	if _, err := data.ReadAt(tail[:], data.Size()-8); err != nil {
		return f, err
	}
	size := int64(binary.LittleEndian.Uint32(tail[:]))
	if string(tail[4:]) != parquetSignature || size > data.Size()-8 {
		return f, errors.New("it does not end with a footer")
	}
	raw := make([]byte, size)
	if _, err := data.ReadAt(raw, data.Size()-8-size); err != nil {
		return f, err
	}
	err = thrift.NewDecoder(new(thrift.CompactProtocol).NewReaderFromBytes(raw)).Decode(&f)
	return f, err
}

func openParquet(data *io.SectionReader, remote bool) (*parquetPages, error) {
	f, err := readFooter(data)
	if err != nil {
		return nil, err
	}
	p, shown := &parquetPages{data: data, groups: f.Groups, bufferBytes: 4 << 10}, format.FileMetaData{Version: 1, Schema: f.Schema}
	if len(f.Groups) > 0 { // one row group stands for all
		group := format.RowGroup{NumRows: 1} // the library reads no page of an empty one
		for _, c := range f.Groups[0].Columns {
			group.Columns = append(group.Columns, format.ColumnChunk{MetaData: format.ColumnMetaData{Type: c.Meta.Type, TotalCompressedSize: math.MaxInt64}})
		}
		shown.RowGroups, p.readers = append(shown.RowGroups, group), make([]plainChunk, len(group.Columns))
	}
	if remote { // fewer and larger requests, within 64 MiB for all columns
		p.bufferBytes = min(requestBytes, max(64<<10, 64<<20/max(1, len(p.readers))))
	}
	raw, err := thrift.Marshal(new(thrift.CompactProtocol), &shown)
	if err != nil {
		return nil, err
	}
	raw = slices.Concat([]byte(parquetSignature), raw, binary.LittleEndian.AppendUint32(nil, uint32(len(raw))), []byte(parquetSignature))
	p.File, err = parquet.OpenFile(bytes.NewReader(raw), int64(len(raw)), parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
	return p, err
}

// pages returns the pages of a leaf column in a row group, and ends those of its last row group.
func (p *parquetPages) pages(group, leaf int) parquet.Pages {
	chunk, r := p.groups[group].Columns[leaf], &p.readers[leaf]
	start := chunk.Meta.Data
	if at := chunk.Meta.Dictionary; at > 0 && (at < start || start == 0) {
		start = at
	}
	if r.in == nil {
		r.in = bufio.NewReaderSize(nil, p.bufferBytes)
	}
	r.in.Reset(io.NewSectionReader(p.data, start, chunk.Meta.Bytes))
	r.chunk, r.offset, r.bytesMax = chunk, 0, p.data.Size()
	return p.RowGroups()[0].ColumnChunks()[leaf].(*parquet.FileColumnChunk).PagesFrom(r)
}

// plainChunk is a column chunk with its pages checked and decompressed. It can only be read in order.
type plainChunk struct {
	chunk    columnChunk
	in       *bufio.Reader
	bytesMax int64 // of a stored page
	offset   int64

	header, body  []byte // what is unread of the current page
	stored, plain []byte
}

func (c *plainChunk) ReadAt(p []byte, offset int64) (n int, err error) {
	if offset != c.offset {
		return 0, errors.New("a page precedes its dictionary")
	}
	for n < len(p) && err == nil {
		part := &c.header
		if len(c.header) == 0 {
			part = &c.body
		}
		if len(*part) == 0 {
			err = c.nextPage()
			continue
		}
		copied := copy(p[n:], *part)
		*part, n = (*part)[copied:], n+copied
	}
	c.offset += int64(n)
	return n, err
}

// nextPage returns io.EOF only at the end of the chunk.
func (c *plainChunk) nextPage() (err error) {
	if c.chunk.Encrypted != nil {
		return errEncrypted
	} else if _, err := c.in.Peek(1); err != nil {
		return err
	}
	var h format.PageHeader
	if err = thrift.NewDecoder(new(thrift.CompactProtocol).NewReader(c.in)).Decode(&h); err == nil {
		c.body, err = c.readBody(&h)
	}
	if isBlameless(err) {
		return err
	} else if err != nil {
		return fmt.Errorf("a page is damaged: %v", err)
	}
	h.CRC, h.CompressedPageSize = 0, int32(len(c.body))
	c.header, err = thrift.Marshal(new(thrift.CompactProtocol), &h)
	return err
}

func (c *plainChunk) readBody(h *format.PageHeader) ([]byte, error) {
	storedBytes, plainBytes := int(h.CompressedPageSize), int(h.UncompressedPageSize)
	if storedBytes < 0 || plainBytes < 0 || int64(storedBytes) > c.bytesMax {
		return nil, errors.New("its size is impossible")
	}
	c.stored = slices.Grow(c.stored[:0], storedBytes)[:storedBytes]
	if _, err := io.ReadFull(c.in, c.stored); err != nil {
		return nil, err
	} else if h.CRC != 0 && uint32(h.CRC) != crc32.ChecksumIEEE(c.stored) {
		return nil, errors.New("its checksum is wrong")
	}
	levels, compressed := 0, c.chunk.Meta.Codec != format.Uncompressed
	if v2 := h.DataPageHeaderV2.V; h.DataPageHeaderV2.Valid { // its levels are never compressed
		levels = int(v2.RepetitionLevelsByteLength) + int(v2.DefinitionLevelsByteLength)
		compressed = compressed && (v2.IsCompressed.V || !v2.IsCompressed.Valid)
	}
	if !compressed || levels == storedBytes { // a page of nulls may have nothing else
		return c.stored, nil
	}
	c.plain = slices.Grow(c.plain[:0], plainBytes)[:plainBytes]
	copy(c.plain, c.stored[:levels])
	return c.plain, decompressPage(c.chunk.Meta.Codec, c.plain[levels:], c.stored[levels:])
}

// decompressPage fills dst.
func decompressPage(codec format.CompressionCodec, dst, src []byte) (err error) {
	var n int
	switch codec {
	case format.Lz4, format.Lz4Raw: // writers have used the older name both for Hadoop's frames and for a bare block
		if codec == format.Lz4 && decompressHadoop(dst, src) {
			return nil
		}
		n, err = lz4.UncompressBlock(src, dst)
	case format.Snappy, format.Gzip, format.Brotli, format.Zstd:
		var plain []byte
		plain, err = parquet.LookupCompressionCodec(codec).Decode(dst, src)
		if n = len(plain); n > 0 && n == len(dst) && &plain[0] != &dst[0] {
			copy(dst, plain)
		}
	default:
		return blameless{fmt.Errorf("compression by %v is not supported: write the file with Snappy or zstd", codec)}
	}
	if err == nil && n != len(dst) {
		err = fmt.Errorf("it has %d bytes instead of %d", n, len(dst))
	}
	return err
}

// decompressHadoop reports whether src is a series of frames that fills dst. A frame has its plain size,
// and LZ4 blocks that each follow their own size.
func decompressHadoop(dst, src []byte) bool {
	size := func() (n int) {
		if len(src) < 4 {
			return math.MaxInt
		}
		n, src = int(binary.BigEndian.Uint32(src)), src[4:]
		return n
	}
	for len(src) > 0 {
		left := size()
		for left > 0 {
			stored := size()
			if left > len(dst) || stored > len(src) {
				return false
			}
			n, err := lz4.UncompressBlock(src[:stored], dst[:left])
			if err != nil {
				return false
			}
			dst, src, left = dst[n:], src[stored:], left-n
		}
	}
	return len(dst) == 0
}
