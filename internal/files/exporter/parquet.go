package exporter

import (
	"encoding/binary"

	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"

	"github.com/heliosdb/helios/internal/files/datafile"
)

// parquetEncoder writes each part as a file of one row group. It takes only the metadata's types from the library,
// whose writer would make a parquet.Value of each float of a vector.
type parquetEncoder struct {
	chunks []*chunk
	schema []format.SchemaElement
	rows   int64
	bytes  int
	part   []byte // the last one
}

func newParquetEncoder(columns []*column) *parquetEncoder {
	e := &parquetEncoder{schema: []format.SchemaElement{{Name: "schema", NumChildren: thrift.New(int32(len(columns)))}}}
	for _, c := range columns {
		elements := schemaOf(c)
		k := &chunk{column: c, physical: elements[len(elements)-1].Type.V}
		for _, element := range elements {
			k.path = append(k.path, element.Name)
		}
		e.chunks, e.schema = append(e.chunks, k), append(e.schema, elements...)
	}
	return e
}

// schemaOf returns the elements of a column's schema: an optional leaf, or the three levels of a list.
func schemaOf(c *column) []format.SchemaElement {
	leaf := leafOf(c)
	leaf.Name, leaf.RepetitionType = c.name, thrift.New(format.Optional)
	if c.shape == single {
		return []format.SchemaElement{leaf}
	}
	if leaf.Name = "element"; c.shape != array {
		leaf.RepetitionType = thrift.New(format.Required)
	}
	one := thrift.New[int32](1)
	return []format.SchemaElement{
		{
			Name: c.name, RepetitionType: thrift.New(format.Optional), NumChildren: one,
			ConvertedType: thrift.New(deprecated.List), LogicalType: format.LogicalType{Value: new(format.ListType)},
		},
		{Name: "list", RepetitionType: thrift.New(format.Repeated), NumChildren: one},
		leaf,
	}
}

// leafOf returns the type of a column's values. It also has the older annotation where that means the same.
func leafOf(c *column) (e format.SchemaElement) {
	micros := format.TimeUnit{Value: new(format.MicroSeconds)}
	physical, logical := format.ByteArray, format.LogicalTypeValue(nil)
	switch c.kind {
	case kindText:
		logical, e.ConvertedType = new(format.StringType), thrift.New(deprecated.UTF8)
	case kindJSON:
		logical, e.ConvertedType = new(format.JsonType), thrift.New(deprecated.Json)
	case kindBool:
		physical = format.Boolean
	case kindInt16:
		physical, logical, e.ConvertedType = format.Int32, &format.IntType{BitWidth: 16, IsSigned: true}, thrift.New(deprecated.Int16)
	case kindInt32:
		physical = format.Int32
	case kindInt64:
		physical = format.Int64
	case kindFloat32:
		physical = format.Float
	case kindFloat64:
		physical = format.Double
	case kindUUID:
		physical, logical, e.TypeLength = format.FixedLenByteArray, new(format.UUIDType), thrift.New[int32](16)
	case kindDecimal:
		physical, logical = format.FixedLenByteArray, &format.DecimalType{Precision: int32(c.precision), Scale: int32(c.scale)}
		e.TypeLength, e.ConvertedType = thrift.New[int32](decimalBytes), thrift.New(deprecated.Decimal)
		e.Precision, e.Scale = thrift.New(int32(c.precision)), thrift.New(int32(c.scale))
	case kindDate:
		physical, logical, e.ConvertedType = format.Int32, new(format.DateType), thrift.New(deprecated.Date)
	case kindTime:
		physical, logical = format.Int64, &format.TimeType{Unit: micros}
	case kindTimestamp:
		physical, logical = format.Int64, &format.TimestampType{Unit: micros}
	case kindInstant:
		physical, logical, e.ConvertedType = format.Int64, &format.TimestampType{IsAdjustedToUTC: true, Unit: micros}, thrift.New(deprecated.TimestampMicros)
	}
	e.Type, e.LogicalType = thrift.New(physical), format.LogicalType{Value: logical}
	return e
}

func (e *parquetEncoder) extension() string { return string(datafile.Parquet) }
func (e *parquetEncoder) size() int         { return e.bytes }

func (e *parquetEncoder) add(row [][]byte) error {
	for _, k := range e.chunks {
		if err := k.add(row[k.at]); err != nil {
			return err
		}
		e.bytes += len(row[k.at]) + 1
	}
	e.rows++
	return nil
}

func (e *parquetEncoder) finish() ([]byte, error) {
	const signature = "PAR1"
	pieces, offset := [][]byte{[]byte(signature)}, int64(len(signature))
	group := format.RowGroup{NumRows: e.rows, FileOffset: offset}
	for _, k := range e.chunks {
		pages, meta, err := k.finish()
		if err != nil {
			return nil, err
		}
		meta.DataPageOffset = offset
		group.Columns = append(group.Columns, format.ColumnChunk{FileOffset: offset, MetaData: meta})
		group.TotalByteSize += meta.TotalUncompressedSize
		group.TotalCompressedSize += meta.TotalCompressedSize
		pieces, offset = append(pieces, pages...), offset+meta.TotalCompressedSize
	}
	file := format.FileMetaData{Version: 1, Schema: e.schema, NumRows: e.rows, RowGroups: []format.RowGroup{}, CreatedBy: "helios"}
	if e.rows > 0 {
		file.RowGroups = append(file.RowGroups, group)
	}
	e.rows, e.bytes = 0, 0
	footer, err := thrift.Marshal(new(thrift.CompactProtocol), &file)
	e.part = join(e.part, append(pieces, footer, binary.LittleEndian.AppendUint32(nil, uint32(len(footer))), []byte(signature))...)
	return e.part, err
}
