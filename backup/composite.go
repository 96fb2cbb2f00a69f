package backup

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// compositeEncoder writes the values of a composite or range type, or of its array, in binary format for
// the target, where user-defined types have other OIDs.
type compositeEncoder struct {
	cat     *catalog.Catalog
	targets map[types.OID]types.OID // of user-defined types and their arrays
}

// newCompositeEncoder returns nil for other types.
func newCompositeEncoder(ctx context.Context, conn *pgx.Conn, cat *catalog.Catalog, t types.Type) (*compositeEncoder, error) {
	if !types.IsComposite(t.OID&^1) && !types.IsUserRange(t.OID&^1) {
		return nil, nil
	}
	e := &compositeEncoder{cat, map[types.OID]types.OID{}}
	return e, e.resolve(ctx, conn, t)
}

func (e *compositeEncoder) resolve(ctx context.Context, conn *pgx.Conn, t types.Type) (err error) {
	oid, name := t.OID&^1, ""
	if !types.IsUserDefined(oid) || e.targets[oid] != 0 {
		return nil
	}
	if enum, ok := e.cat.EnumByOID(oid); ok {
		name = qualified(enum.Schema, enum.Name)
	} else if r, ok := e.cat.CompositeByOID(oid); ok {
		name = qualified(r.Schema, r.Name)
		for _, field := range r.Composite().Types {
			if err := e.resolve(ctx, conn, field); err != nil {
				return err
			}
		}
	}
	var target types.OID
	err = conn.QueryRow(ctx, "SELECT $1::text::regtype::oid", name).Scan((*uint32)(&target))
	e.targets[oid], e.targets[oid+1] = target, target+1
	return err
}

func (e *compositeEncoder) append(dst []byte, t types.Type, v types.Value) []byte {
	put := func(numbers ...int) {
		for _, n := range numbers {
			dst = binary.BigEndian.AppendUint32(dst, uint32(n))
		}
	}
	member := func(t types.Type, v types.Value) {
		start := len(dst)
		if put(-1); !v.IsNull() {
			dst = e.append(dst, t, v)
			binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
		}
	}
	switch {
	case !types.IsUserDefined(t.OID), types.IsUserRange(t.OID):
		return types.AppendBinary(dst, t, v)
	case types.IsEnum(t.OID): // with the label of the restored point
		enum, _ := e.cat.EnumByOID(t.OID)
		for _, label := range enum.Labels {
			if label.Order == v.AsInt() {
				dst = append(dst, label.Name...)
			}
		}
	case types.IsComposite(t.OID):
		put(len(v.AsRecord()))
		for i, field := range v.RecordTypes() {
			put(int(cmp.Or(e.targets[field.OID], field.OID)))
			member(field, v.AsRecord()[i])
		}
	default:
		a, flags := v.AsArray(), 0
		if slices.ContainsFunc(a.Elems, types.Value.IsNull) {
			flags = 1
		}
		put(len(a.Dims), flags, int(e.targets[a.Elem]))
		for i, n := range a.Dims {
			put(n, a.Lower[i])
		}
		for _, elem := range a.Elems {
			member(types.T(a.Elem), elem)
		}
	}
	return dst
}
