package datafile

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/format"
)

// otherCodec writes pages as other writers do.
type otherCodec struct {
	compress.Codec
	code   format.CompressionCodec
	encode func(src []byte) []byte
}

func (c otherCodec) CompressionCodec() format.CompressionCodec { return c.code }
func (c otherCodec) Encode(_, src []byte) ([]byte, error)      { return c.encode(src), nil }

func lz4Block(src []byte) []byte { return must(parquet.Lz4Raw.Encode(nil, src)) }

func hadoopFrames(src []byte) (dst []byte) {
	for part := range slices.Chunk(src, 16) {
		block := lz4Block(part)
		dst = append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(dst, uint32(len(part))), uint32(len(block))), block...)
	}
	return dst
}

func TestParquetOfOtherWriters(t *testing.T) {
	written := func(code format.CompressionCodec, encode func([]byte) []byte, version int) string {
		return parquetFile(parquetRows, parquet.Compression(otherCodec{&parquet.Snappy, code, encode}), parquet.DataPageVersion(version), parquet.MaxRowsPerRowGroup(1))
	}
	nothingForNulls := func(src []byte) []byte {
		if len(src) == 0 {
			return nil
		}
		return must(parquet.Snappy.Encode(nil, src))
	}
	// The value's field gets a number that Parquet does not define.
	withValue := parquetFile(parquetRows, parquet.KeyValueMetadata("key", "value"))
	withoutValue := strings.Replace(withValue, "\x18\x05value\x00", "\x28\x05value\x00", 1)
	if withoutValue == withValue {
		t.Error("the key still has its value")
	}
	want := dumpData(t, "f", withValue, Options{})
	for name, data := range map[string]string{
		"Hadoop's LZ4": written(format.Lz4, hadoopFrames, 1), "bare LZ4": written(format.Lz4, lz4Block, 1), "raw LZ4": written(format.Lz4Raw, lz4Block, 2),
		"empty page": written(format.Snappy, nothingForNulls, 2), "key without value": withoutValue,
	} {
		if got := dumpData(t, "f", data, Options{}); got != want {
			t.Errorf("%s: %s", name, got)
		}
	}
	for _, data := range []string{written(format.LZO, lz4Block, 1), "PARE and the rest"} {
		if got := dumpData(t, "f.parquet", data, Options{}); !strings.Contains(got, "not supported") || strings.Contains(got, "corrupt") {
			t.Error(got)
		}
	}
}

func TestInt96IsAnInstant(t *testing.T) {
	type row struct{ At deprecated.Int96 }
	if got := dumpData(t, "f", parquetFile([]row{{deprecated.Int96{0, 0, 2440589}}}), Options{}); got != "at timestamptz|\n\"1970-01-02T00:00:00Z\"|" {
		t.Error(got)
	}
}
