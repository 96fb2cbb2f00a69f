package types

import (
	"errors"
	"slices"
)

// Labels gives the enumerated types of one catalog. A value is identified by its label's Order,
// and the name depends on who asks: a transaction sees its own renames, and an old snapshot none.
// A nil Labels stands for the newest committed names, which routers and shards exchange.
type Labels interface {
	// EnumLabels returns nil for a type that the catalog does not have.
	EnumLabels(OID) *Enum
}

func (s *Settings) labels() Labels {
	if s == nil {
		return nil
	}
	return s.Labels
}

// enumIn returns a type as names has it, or else as it is registered.
func enumIn(names Labels, oid OID) *Enum {
	if names != nil {
		if e := names.EnumLabels(oid); e != nil {
			return e
		}
	}
	return EnumOf(oid)
}

func (e *Enum) byName(name string) *EnumLabel {
	if i := slices.IndexFunc(e.Labels, func(l *EnumLabel) bool { return l.Name == name }); i >= 0 {
		return e.Labels[i]
	}
	return nil
}

func (e *Enum) byOrder(order int64) *EnumLabel {
	for i := 0; e != nil && i < len(e.Labels); i++ {
		if e.Labels[i].Order == order {
			return e.Labels[i]
		}
	}
	return nil
}

// ErrUnknownLabel is the cause of 22P02 for an enum label, which a newer catalog may have.
var ErrUnknownLabel = errors.New("unknown enum label")

// parseEnum reads a label: 22P02 if the type has none of that name, 55P04 if it is not committed.
func parseEnum(oid OID, s string, names Labels) (Value, error) {
	e, committed := enumIn(names, oid), EnumOf(oid)
	if committed == nil {
		return Null, Errorf("42704", "type %d does not exist", oid)
	}
	if l := e.byName(s); l != nil {
		if e != committed && committed.byOrder(l.Order) == nil {
			return Null, Errorf("55P04", "unsafe use of new value \"%s\" of enum type %s", s, quoteName(e.Name)).
				WithHint("New enum values must be committed before they can be used.")
		}
		return EnumValue(l), nil
	}
	if l := committed.byName(s); l != nil && e.byOrder(l.Order) == nil { // added after the snapshot
		return EnumValue(l), nil
	}
	err := Errorf("22P02", "invalid input value for enum %s: \"%s\"", quoteName(e.Name), s)
	err.Cause = ErrUnknownLabel
	return Null, err
}

const recordArrayOID OID = 2287

// MayHaveLabels reports whether a value of a type can contain one of an enumerated type.
func MayHaveLabels(oid OID) bool {
	return IsUserDefined(oid) && !IsUserRange(oid&^1) || oid == RecordOID || oid == recordArrayOID
}

// Relabel returns a value that equals v and whose labels, also in arrays and records, are named as
// in names. It allocates only if a name differs.
func Relabel(t Type, v Value, names Labels) Value {
	switch v.kind {
	case KindEnum:
		if l := enumIn(names, t.OID).byOrder(v.n); l != nil && l.Name != v.AsEnum().Name {
			return EnumValue(l)
		}
	case KindArray:
		if a := v.AsArray(); MayHaveLabels(a.Elem) {
			if elems := relabelAll(a.Elems, func(int) Type { return T(a.Elem) }, names); elems != nil {
				next := *a
				next.Elems = elems
				return ArrayValue(&next)
			}
		}
	case KindRecord:
		fieldTypes := v.RecordTypes()
		if fields := relabelAll(v.AsRecord(), func(i int) Type { return fieldTypes[i] }, names); fields != nil {
			return RecordNamed(fields, fieldTypes, v.RecordNames())
		}
	}
	return v
}

// relabelAll returns nil if no value changes.
func relabelAll(values []Value, typeOf func(int) Type, names Labels) (out []Value) {
	for i, v := range values {
		if next := Relabel(typeOf(i), v, names); next.p != v.p {
			if out == nil {
				out = slices.Clone(values)
			}
			out[i] = next
		}
	}
	return out
}
