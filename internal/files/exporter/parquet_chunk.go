package exporter

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"math/big"
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// pageBytes is the size after which a page ends with its row.
var pageBytes = threshold.Of("exporter.pageBytes", 1<<20, 16, 1<<10)

// chunk collects the pages of one column in a row group, in the PLAIN encoding.
type chunk struct {
	*column
	physical format.Type
	path     []string

	repetition, definition levels // of the open page, as are the next three
	values                 []byte
	entries, nulls         int // entries counts levels; nulls those without a value

	pages [][]byte // the buffers beyond its length serve the next part too
	meta  format.ColumnMetaData

	elementBuffer     [][]byte
	body, compression []byte
}

// levels encodes repetition or definition levels, as runs of the RLE/bit-packing hybrid. Each run has its level in
// a byte of its own, whatever the bit width.
type levels struct {
	runs   []byte
	level  byte
	length int // of the open run
}

func (l *levels) add(level byte, n int) {
	if level != l.level && n > 0 {
		l.endRun()
		l.level = level
	}
	l.length += n
}

func (l *levels) endRun() {
	if l.length > 0 {
		l.runs, l.length = append(binary.AppendUvarint(l.runs, uint64(l.length)<<1), l.level), 0
	}
}

// moveTo appends the levels with their size, and empties l.
func (l *levels) moveTo(dst []byte) []byte {
	l.endRun()
	dst = append(binary.LittleEndian.AppendUint32(dst, uint32(len(l.runs))), l.runs...)
	l.runs = l.runs[:0]
	return dst
}

// The definition levels. A single value is present at 1, and an element of a vector at 2.
const (
	nullValue = iota
	emptyList
	nullElement
	presentElement
)

func (k *chunk) add(value []byte) (err error) {
	entries := 1
	switch {
	case value == nil:
		k.definition.add(nullValue, 1)
		k.nulls++
	case k.shape == single:
		k.definition.add(1, 1)
		err = k.appendValue(value)
	case k.shape == array:
		entries, err = k.addArray(value)
	default:
		k.values, entries = k.appendFloats(k.values, value)
		k.definition.add(2, entries)
	}
	if k.entries += entries; k.shape != single {
		k.repetition.add(0, 1)
		k.repetition.add(1, entries-1)
	}
	if err == nil && len(k.values)+len(k.definition.runs) >= pageBytes {
		err = k.endPage()
	}
	return err
}

func (k *chunk) addArray(value []byte) (entries int, err error) {
	if k.elementBuffer, err = k.elements(k.elementBuffer[:0], value); len(k.elementBuffer) == 0 {
		k.definition.add(emptyList, 1)
		k.nulls++
		return 1, err
	}
	for _, element := range k.elementBuffer {
		if element == nil {
			k.definition.add(nullElement, 1)
			k.nulls++
			continue
		}
		k.definition.add(presentElement, 1)
		if err := k.appendValue(element); err != nil {
			return 1, err
		}
	}
	return len(k.elementBuffer), nil
}

const (
	decimalBytes = 16
	// PostgreSQL counts from 2000, and Parquet from 1970.
	epochDays   = 10957
	epochMicros = epochDays * 24 * 3600 * 1_000_000
)

// appendValue appends a value that is not NULL. A boolean takes a byte until its page ends. An infinite date or
// timestamp becomes the greatest integer or its negative, as in DuckDB.
func (k *chunk) appendValue(value []byte) error {
	le := binary.LittleEndian
	switch k.kind {
	case kindBool, kindUUID:
		k.values = append(k.values, value...)
	case kindInt16, kindInt32, kindFloat32:
		k.values = le.AppendUint32(k.values, uint32(integer(value)))
	case kindInt64, kindFloat64, kindTime:
		k.values = le.AppendUint64(k.values, uint64(integer(value)))
	case kindDate:
		k.values = le.AppendUint32(k.values, uint32(shifted(integer(value), epochDays, math.MaxInt32)))
	case kindTimestamp, kindInstant:
		n := integer(value)
		if n >= math.MaxInt64-epochMicros && n != math.MaxInt64 {
			return k.unfit("a time after the year 294,246")
		}
		k.values = le.AppendUint64(k.values, uint64(shifted(n, epochMicros, math.MaxInt64)))
	case kindDecimal: // the text has exactly the column's scale
		var n big.Int
		if _, ok := n.SetString(string(bytes.Replace(value, []byte("."), nil, 1)), 10); !ok {
			return k.unfit("the value " + string(value))
		}
		if n.Sign() < 0 {
			n.Add(&n, new(big.Int).Lsh(big.NewInt(1), 8*decimalBytes))
		}
		k.values = append(k.values, n.FillBytes(make([]byte, decimalBytes))...)
	default:
		k.values = append(le.AppendUint32(k.values, uint32(len(value))), value...)
	}
	return nil
}

// shifted moves a time to another epoch, unless it is infinite.
func shifted(n, by, infinity int64) int64 {
	if n == infinity || n < -infinity {
		return max(n, -infinity)
	}
	return n + by
}

// codec leaves vectors as they are, since their floats do not compress.
func (k *chunk) codec() format.CompressionCodec {
	if k.shape >= vector {
		return format.Uncompressed
	}
	return format.Snappy
}

func (k *chunk) endPage() (err error) {
	body := k.body[:0]
	if k.shape != single {
		body = k.repetition.moveTo(body)
	}
	body = k.definition.moveTo(body)
	if k.kind == kindBool {
		k.values = packBits(k.values)
	}
	stored := [2][]byte{body, k.values}
	if k.codec() == format.Snappy {
		body = append(body, k.values...)
		if k.compression, err = parquet.Snappy.Encode(k.compression[:0], body); err != nil {
			return err
		}
		stored, k.values = [2][]byte{k.compression}, k.values[:0]
	}
	size := len(body) + len(k.values)
	header, err := thrift.Marshal(new(thrift.CompactProtocol), &format.PageHeader{
		Type: format.DataPage, UncompressedPageSize: int32(size), CompressedPageSize: int32(len(stored[0]) + len(stored[1])),
		CRC: int32(crc32.Update(crc32.ChecksumIEEE(stored[0]), crc32.IEEETable, stored[1])),
		DataPageHeader: thrift.New(format.DataPageHeader{
			NumValues: int32(k.entries), Encoding: format.Plain, DefinitionLevelEncoding: format.RLE, RepetitionLevelEncoding: format.RLE,
			Statistics: format.Statistics{NullCount: int64(k.nulls)},
		}),
	})
	k.pages = slices.Grow(k.pages, 1)[:len(k.pages)+1]
	page := &k.pages[len(k.pages)-1]
	*page = join(*page, header, stored[0], stored[1])
	k.meta.TotalCompressedSize += int64(len(*page))
	k.meta.NumValues += int64(k.entries)
	k.meta.Statistics.NullCount += int64(k.nulls)
	k.meta.TotalUncompressedSize += int64(len(header) + size)
	k.body, k.values, k.entries, k.nulls = body, k.values[:0], 0, 0
	return err
}

// packBits packs bytes of 0 or 1 in place, the first into the lowest bit.
func packBits(values []byte) []byte {
	for i, v := range values {
		if i%8 == 0 {
			values[i/8] = 0
		}
		values[i/8] |= v << (i % 8)
	}
	return values[:(len(values)+7)/8]
}

// finish returns the chunk's pages, which are valid until the next add, and its metadata without their offset.
func (k *chunk) finish() (pages [][]byte, meta format.ColumnMetaData, err error) {
	if k.entries > 0 {
		err = k.endPage()
	}
	pages, meta = k.pages, k.meta
	k.pages, k.meta = k.pages[:0], format.ColumnMetaData{}
	meta.Type, meta.PathInSchema, meta.Codec = k.physical, k.path, k.codec()
	meta.Encoding = []format.Encoding{format.Plain, format.RLE}
	return pages, meta, err
}

// join concatenates pieces in a buffer, whose contents it replaces. Fresh memory for every page and part would cost
// more in page faults than encoding them does.
func join(buffer []byte, pieces ...[]byte) []byte {
	size := 0
	for _, piece := range pieces {
		size += len(piece)
	}
	if buffer = buffer[:0]; cap(buffer) < size {
		buffer = make([]byte, 0, size+size/32)
	}
	for _, piece := range pieces {
		buffer = append(buffer, piece...)
	}
	return buffer
}
