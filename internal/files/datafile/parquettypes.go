package datafile

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/cockroachdb/apd/v3"
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/format"
)

// scalar is the SQL type of a leaf column, and the conversion of its values.
type scalar struct {
	sqlType string
	convert func(parquet.Value) Value
}

func textScalar(sqlType string, kind Kind, text func(parquet.Value) string) scalar {
	return scalar{sqlType, func(v parquet.Value) Value { return Value{Kind: kind, Text: text(v)} }}
}

func rawText(v parquet.Value) string { return string(v.ByteArray()) }

// integer returns the value of an INT32 or INT64.
func integer(v parquet.Value) int64 {
	if v.Kind() == parquet.Int32 {
		return int64(v.Int32())
	}
	return v.Int64()
}

// logicalType returns a type's annotation, also where the file has it in the older form, or nil.
func logicalType(t parquet.Type) format.LogicalTypeValue {
	if logical := t.LogicalType(); logical != nil {
		return logical.Value
	}
	return nil
}

func scalarOf(t parquet.Type, element format.SchemaElement) scalar {
	if _, half := element.LogicalType.Value.(*format.Float16Type); half {
		return scalar{"real", func(v parquet.Value) Value { return floatValue(float64(halfFloat(v.ByteArray())), 32) }}
	}
	if element.ConvertedType.Valid && element.ConvertedType.V == deprecated.Interval {
		return textScalar("interval", String, intervalText)
	}
	switch logical := logicalType(t).(type) {
	case *format.StringType, *format.EnumType, *format.NullType:
		return textScalar("text", String, rawText)
	case *format.JsonType:
		return textScalar("jsonb", Nested, rawText)
	case *format.UUIDType:
		return textScalar("uuid", String, func(v parquet.Value) string {
			b := v.ByteArray()
			return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
		})
	case *format.DecimalType:
		return textScalar(fmt.Sprintf("numeric(%d,%d)", logical.Precision, logical.Scale), Number, func(v parquet.Value) string { return decimalText(v, logical.Scale) })
	case *format.DateType:
		return textScalar("date", Time, func(v parquet.Value) string {
			return cmp.Or(infinity(integer(v), math.MaxInt32), formatTime(time.Unix(integer(v)*secondsPerDay, 0), time.DateOnly))
		})
	case *format.TimeType:
		return timeScalar("time", "15:04:05.999999999", logical.Unit)
	case *format.TimestampType:
		if logical.IsAdjustedToUTC {
			return timeScalar("timestamptz", timestampLayout+"Z", logical.Unit)
		}
		return timeScalar("timestamp", timestampLayout, logical.Unit)
	case *format.IntType:
		if !logical.IsSigned && logical.BitWidth == 64 {
			return textScalar("numeric(20,0)", Number, func(v parquet.Value) string { return strconv.FormatUint(v.Uint64(), 10) })
		} else if !logical.IsSigned && logical.BitWidth == 32 {
			return textScalar("bigint", Number, func(v parquet.Value) string { return strconv.FormatUint(uint64(v.Uint32()), 10) })
		}
	}
	return physicalScalar(t.Kind())
}

func physicalScalar(kind parquet.Kind) scalar {
	decimal := func(v parquet.Value) string { return strconv.FormatInt(integer(v), 10) }
	switch kind {
	case parquet.Boolean:
		return textScalar("boolean", Bool, func(v parquet.Value) string { return strconv.FormatBool(v.Boolean()) })
	case parquet.Int32:
		return textScalar("integer", Number, decimal)
	case parquet.Int64:
		return textScalar("bigint", Number, decimal)
	case parquet.Int96: // an instant of Spark or Impala: nanoseconds of the day in UTC, and the Julian day
		return textScalar("timestamptz", Time, func(v parquet.Value) string {
			const unixEpochDay = 2440588
			w := v.Int96()
			return time.Unix((int64(w[2])-unixEpochDay)*secondsPerDay, int64(w[1])<<32|int64(w[0])).UTC().Format(timestampLayout + "Z")
		})
	case parquet.Float:
		return scalar{"real", func(v parquet.Value) Value { return floatValue(float64(v.Float()), 32) }}
	case parquet.Double:
		return scalar{"double precision", func(v parquet.Value) Value { return floatValue(v.Double(), 64) }}
	}
	return textScalar("bytea", Bytes, rawText)
}

const (
	secondsPerDay   = 24 * 60 * 60
	timestampLayout = "2006-01-02T15:04:05.999999999"
)

func timeScalar(sqlType, layout string, unit format.TimeUnit) scalar {
	tick := unit.Value.Duration()
	perSecond := int64(time.Second / tick)
	return textScalar(sqlType, Time, func(v parquet.Value) string {
		n := integer(v)
		if sqlType == "time" && n == secondsPerDay*perSecond {
			return "24:00:00"
		}
		return cmp.Or(infinity(n, math.MaxInt64), formatTime(time.Unix(n/perSecond, n%perSecond*int64(tick)), layout))
	})
}

// infinity spells the greatest integer and its negative, which DuckDB and "helios export" write for infinite
// times. It returns "" for others.
func infinity(n, greatest int64) string {
	switch n {
	case greatest:
		return "infinity"
	case -greatest:
		return "-infinity"
	}
	return ""
}

// formatTime formats a time in UTC. SQL has no year 0, and marks the years before 1 with BC.
func formatTime(t time.Time, layout string) string {
	if t = t.UTC(); t.Year() > 0 {
		return t.Format(layout)
	}
	return fmt.Sprintf("%04d%s BC", 1-t.Year(), t.Format(strings.TrimPrefix(layout, "2006")))
}

// decimalText formats an unscaled integer, which is big-endian two's complement if it is held in bytes.
func decimalText(v parquet.Value, scale int32) string {
	if v.Kind() == parquet.Int32 || v.Kind() == parquet.Int64 {
		return apd.New(integer(v), -scale).Text('f')
	}
	raw := v.ByteArray()
	n := new(big.Int).SetBytes(raw)
	if len(raw) > 0 && raw[0]&0x80 != 0 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(raw))))
	}
	return apd.NewWithBigInt(new(apd.BigInt).SetMathBigInt(n), -scale).Text('f')
}

func intervalText(v parquet.Value) string {
	b, word := v.ByteArray(), binary.LittleEndian.Uint32
	return fmt.Sprintf("%d months %d days %d milliseconds", word(b), word(b[4:]), word(b[8:]))
}
