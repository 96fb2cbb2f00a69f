package builtin

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/base/unicode15"
	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/internal/sql/trigram"
	"github.com/heliosdb/helios/types"
)

// The binder compares a value by a key if its stored form does not sort as in PostgreSQL: a jsonb with strings that are
// ordered by language, an hstore, a cube, a tsquery, and arrays and rows of them. The second argument is an Ordering.
const (
	OrderKey  = "helios_order_key"  // returns bytea
	OrderKeys = "helios_order_keys" // returns the keys of an array's elements
	// OrderHolder returns a text that sorts by the key and then by the third argument, and that holds the value.
	OrderHolder = "helios_order_holder"
	// HeldValue takes a holder, or an array of them, back to the type of its second argument.
	HeldValue = "helios_held_value"
)

// Ordering gives the collations of the strings within a value.
type Ordering struct {
	Spec   string     `json:"s,omitempty"` // a collation.Order.Spec; "" for bytes
	Fields []Ordering `json:"f,omitempty"` // of a row, or of the rows in an array; other fields have Spec
}

// String returns the argument of OrderKey.
func (o Ordering) String() string {
	text, _ := json.Marshal(o) // it has only strings
	return string(text)
}

// cachedOrderingMax bounds the texts in orderings, which a user may write.
const cachedOrderingMax = 16 << 10

var orderings cache[Ordering]

func orderingOf(text string) (*Ordering, error) {
	o := orderings.get(text)
	if o == nil {
		o = &Ordering{}
		if err := json.Unmarshal([]byte(text), o); err != nil {
			return nil, types.Errorf("22023", "invalid ordering %q", text)
		}
		if len(text) <= cachedOrderingMax {
			orderings.put(text, o)
		}
	}
	return o, nil
}

func orderKeyFuncs() map[string]typedFunc {
	return map[string]typedFunc{
		OrderKey: func(args []types.OID, _ bool) evalFunc {
			return func(ctx *Context, a []types.Value) (types.Value, error) { return orderKey(ctx, args[0], a[0], a[1]) }
		},
		OrderKeys: func([]types.OID, bool) evalFunc {
			return func(ctx *Context, a []types.Value) (types.Value, error) {
				return mapElements(a[0], types.ByteaOID, func(e types.Value) (types.Value, error) { return orderKey(ctx, a[0].AsArray().Elem, e, a[1]) })
			}
		},
		OrderHolder: func(args []types.OID, _ bool) evalFunc {
			return func(ctx *Context, a []types.Value) (types.Value, error) {
				key, err := orderKey(ctx, args[0], a[0], a[1])
				if err != nil {
					return types.Null, err
				}
				b := types.AppendKey(key.AsBytes(), a[2], false, false)
				start := len(b)
				b = types.AppendBinary(appendNaming(b, a[0]), types.T(args[0]), a[0])
				b = binary.BigEndian.AppendUint32(b, uint32(start))
				return types.Text(hex.EncodeToString(b)), checkSize(2 * int64(len(b)))
			}
		},
		HeldValue: func(args []types.OID, _ bool) evalFunc {
			return func(ctx *Context, a []types.Value) (types.Value, error) { return heldValue(ctx, a[0], args[1]) }
		},
	}
}

func heldValue(ctx *Context, holder types.Value, oid types.OID) (types.Value, error) {
	switch holder.Kind() {
	case types.KindNull:
		return holder, nil
	case types.KindArray:
		if elem := types.ElemOf(oid); elem != 0 {
			return mapElements(holder, elem, func(e types.Value) (types.Value, error) { return heldValue(ctx, e, elem) })
		}
	case types.KindText:
		b, err := hex.DecodeString(holder.AsText())
		if end := len(b) - 4; err == nil && end >= 0 && int(binary.BigEndian.Uint32(b[end:])) <= end {
			if names, value, ok := cutNaming(b[binary.BigEndian.Uint32(b[end:]):end]); ok {
				v, err := types.ParseBinaryWith(types.T(oid), value, ctx.IO().Labels)
				return names.apply(v), err
			}
		}
	}
	return types.Null, types.Errorf("22023", "invalid argument of %s", HeldValue)
}

// mapElements applies f to the elements of an array that are not NULL.
func mapElements(v types.Value, elem types.OID, f func(types.Value) (types.Value, error)) (_ types.Value, err error) {
	array := *v.AsArray()
	array.Elem, array.Elems = elem, slices.Clone(array.Elems)
	for i := 0; i < len(array.Elems) && err == nil; i++ {
		if !array.Elems[i].IsNull() {
			array.Elems[i], err = f(array.Elems[i])
		}
	}
	return types.ArrayValue(&array), err
}

func orderKey(ctx *Context, oid types.OID, v, ordering types.Value) (types.Value, error) {
	o, err := orderingOf(ordering.AsText())
	if err == nil {
		v, err = (&orderKeyer{ctx: ctx}).standIn(oid, v, *o)
	}
	if err != nil {
		return types.Null, err
	}
	return types.Bytes(types.AppendKey(nil, v, false, false)), nil
}

type orderKeyer struct {
	ctx   *Context
	total int64 // the bytes of all keys of strings
}

// standIn returns a value that types.Compare orders as PostgreSQL orders v.
func (k *orderKeyer) standIn(oid types.OID, v types.Value, o Ordering) (_ types.Value, err error) {
	switch {
	case v.IsNull():
	case v.Kind() == types.KindArray:
		elem := v.AsArray().Elem
		return mapElements(v, elem, func(e types.Value) (types.Value, error) { return k.standIn(elem, e, o) })
	case v.Kind() == types.KindRecord:
		fields, fieldTypes := slices.Clone(v.AsRecord()), v.RecordTypes()
		for i := 0; i < len(fields) && err == nil; i++ {
			own := Ordering{Spec: o.Spec}
			if i < len(o.Fields) {
				own = o.Fields[i]
			}
			fields[i], err = k.standIn(fieldTypes[i].OID, fields[i], own)
		}
		return types.Record(fields), err
	case oid == types.HstoreOID:
		return hstoreOrder(v), nil
	case oid == types.CubeOID:
		return cubeOrder(v), nil
	case oid == types.TSQueryOID:
		return tsqueryOrder(v), nil
	case o.Spec == "":
	case v.Kind() == types.KindJSONB:
		document, err := types.ParseJSON(v.AsText())
		if err == nil {
			err = keyStrings(&document, func(s string) (string, error) { return k.text(s, o.Spec) })
		}
		return document.Value(), err
	case oid == types.CITextOID:
		key, err := k.text(unicode15.Lower(v.AsText()), o.Spec)
		return types.Text(key), err
	case slices.Contains([]types.OID{types.TextOID, types.VarcharOID, types.BPCharOID, types.NameOID, types.UnknownOID}, oid):
		key, err := k.text(v.AsText(), o.Spec)
		return types.Text(key), err
	}
	return v, nil
}

func (k *orderKeyer) text(s, spec string) (string, error) {
	keyer, err := collation.KeyerOf(spec)
	if err != nil {
		return "", err
	}
	key, err := keyOf(k.ctx, keyer, s)
	k.total += int64(len(key))
	return key, cmp.Or(err, checkSize(k.total))
}

// hstoreOrder stands for an hstore: its keys and values run together, their number, and where each of them ends.
func hstoreOrder(v types.Value) types.Value {
	var all []byte
	pairs := v.AsHstore()
	fields := []types.Value{types.Null, types.Int(int64(len(pairs)))}
	for _, p := range pairs {
		keyEnd := len(all) + len(p.Key)
		all = append(append(all, p.Key...), p.Value.AsText()...)
		fields = append(fields, types.Int(int64(keyEnd)), types.Int(int64(len(all))), types.Bool(p.Value.IsNull()))
	}
	fields[0] = types.Bytes(all)
	return types.Record(fields)
}

// tsqueryOrder stands for a tsquery: its sizes, and its nodes with the right operand first. Operators come before lexemes,
// and their numbers, distances and checksums descend. The stored form parts queries that differ only in weights or prefixes.
func tsqueryOrder(v types.Value) types.Value {
	var nodes []types.Value
	var count, length int64
	var add func(q *types.TSQuery)
	add = func(q *types.TSQuery) {
		if q == nil {
			return
		}
		count++
		nodes = append(nodes, types.Int(-int64(q.Op)))
		add(q.Right)
		add(q.Left)
		switch q.Op {
		case types.TSLexeme:
			length += int64(len(q.Word)) + 1
			nodes = append(nodes, types.Int(-int64(int32(trigram.Checksum(q.Word)))), types.Text(q.Word))
		case types.TSPhrase:
			nodes = append(nodes, types.Int(-int64(q.Distance)))
		}
	}
	add(v.AsTSQuery())
	return types.Record([]types.Value{types.Int(count), types.Int(length), types.Record(nodes), v})
}

// cubeOrder stands for a cube: its lower bounds and its upper ones, both followed by zeros, and then its dimensions.
func cubeOrder(v types.Value) types.Value {
	low, high := v.AsCube()
	var fields []types.Value
	for _, corner := range [][]float64{low, high} {
		for i, x := range corner {
			if weight := int64(types.CubeDimensionsMax - i); x < 0 {
				fields = append(fields, types.Int(-weight), types.Float(x))
			} else if x > 0 || math.IsNaN(x) {
				fields = append(fields, types.Int(weight), types.Float(x))
			}
		}
		fields = append(fields, types.Int(0))
	}
	return types.Record(append(fields, types.Int(int64(len(low)))))
}

// compareCubes is cube_cmp, which begins with the dimensions that both cubes have. cube.isMisorderedWith tells
// where it differs from cubeOrder.
func compareCubes(a, b types.Value) int {
	x, y := cubeOf(a, 0), cubeOf(b, 0)
	n, dimensions := min(len(x.low), len(y.low)), cmp.Compare(len(x.low), len(y.low))
	x, y = comparedCube(a, len(y.low)), comparedCube(b, len(x.low))
	compare := compareNumbers
	return cmp.Or(compare(x.low[:n], y.low[:n]), compare(x.high[:n], y.high[:n]), compare(x.low[n:], y.low[n:]), compare(x.high[n:], y.high[n:]), dimensions)
}

// compareNumbers is compareBounds, except that NaN equals every bound.
func compareNumbers(p, q []float64) int {
	return slices.CompareFunc(p, q, func(p, q float64) int {
		if math.IsNaN(p) || math.IsNaN(q) {
			return 0
		}
		return cmp.Compare(p, q)
	})
}
