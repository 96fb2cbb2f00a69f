package types

import (
	"hash/fnv"
	"strings"
	"sync"
	"unsafe"
)

// Enum is an enumerated type. Its labels are in their order. It also names a user's range type, which
// has no labels: see IsUserRange.
type Enum struct {
	OID    OID          `json:"oid"` // the array type over it has the next number
	Schema string       `json:"schema"`
	Name   string       `json:"name"`
	Labels []*EnumLabel `json:"labels"`
}

// EnumLabel is a value of an enumerated type. Order is its place among the others and,
// since it never changes, what is stored for it.
type EnumLabel struct {
	OID   OID    `json:"oid"`
	Name  string `json:"name"`
	Order int64  `json:"order"`
}

// EnumStep is the distance of the labels of a new type. A label that is added later
// stands in the middle between two.
const EnumStep = 1 << 32

// Enumerated types have numbers of their own, from which it can be told what they are:
// even ones for the types, odd ones for the arrays over them.
const (
	firstEnumOID OID = 1 << 30
	lastEnumOID  OID = 1<<31 - 1
)

// EnumOID draws the number of a new type: taken tells which there are. It hangs on the
// definition, so that a process that serves several databases keeps their types apart.
func EnumOID(schema, name string, labels []string, counter OID, taken func(OID) bool) OID {
	h := fnv.New32a()
	h.Write([]byte(schema + "\x00" + name + "\x00" + strings.Join(labels, "\x00"))) //nolint:errcheck // never fails
	n := OID(h.Sum32()) + 2*counter
	for {
		oid := firstEnumOID | n&(firstEnumOID-2)
		if !taken(oid) {
			return oid
		}
		n += 2
	}
}

// IsEnum tells whether a number is that of an enumerated type.
func IsEnum(oid OID) bool { return oid >= firstEnumOID && oid <= lastEnumOID && oid&1 == 0 }

// registered are the enumerated types of the catalogs that this process has read: values
// are read and written, and messages name types, where no catalog is at hand.
var registered struct {
	sync.Mutex          // orders writers
	byOID      sync.Map // OID → *registeredEnum
}

// registeredEnum is a type as a catalog of some version has it.
type registeredEnum struct {
	infos   [2]Info // of the type and of its array
	enum    *Enum
	version uint64
}

// RegisterEnum makes an enumerated type known. Of several definitions the one of the
// greatest version counts; version 0 is a type that is not committed yet.
func RegisterEnum(e *Enum, version uint64) {
	registered.Lock()
	defer registered.Unlock()
	if had := findEnum(e.OID); had != nil && (had.version > version || had.enum == e) {
		return
	}
	info := Info{
		OID: e.OID, Name: e.Name, SQL: quoteName(e.Name), Len: 4, ByVal: true, Align: 'i', Storage: 'p',
		Kind: 'e', Category: 'E', Array: e.OID + 1,
	}
	if IsUserRange(e.OID) {
		info.Len, info.ByVal, info.Align, info.Storage, info.Kind, info.Category = -1, false, 'd', 'x', 'r', 'R'
	}
	registered.byOID.Store(e.OID, &registeredEnum{[2]Info{info, {
		OID: e.OID + 1, Name: "_" + e.Name, SQL: quoteName(e.Name) + "[]", Len: -1, Align: 'i', Storage: 'x',
		Kind: 'b', Category: 'A', Elem: e.OID,
	}}, e, version})
}

// findEnum takes the number of a type, or of the array type over it.
func findEnum(oid OID) *registeredEnum {
	found, _ := registered.byOID.Load(oid &^ 1)
	e, _ := found.(*registeredEnum)
	return e
}

func lookupEnum(oid OID) *Info {
	if e := findEnum(oid); e != nil {
		return &e.infos[oid&1]
	}
	return nil
}

// quoteName writes a type's name as an identifier.
func quoteName(name string) string {
	plain := name != "" && (name[0] < '0' || name[0] > '9') && !strings.ContainsFunc(name, func(r rune) bool {
		return r != '_' && (r < 'a' || r > 'z') && (r < '0' || r > '9')
	})
	if plain {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

// EnumValue makes a value of an enumerated type; label must not be changed afterwards.
func EnumValue(label *EnumLabel) Value {
	return Value{kind: KindEnum, n: label.Order, p: unsafe.Pointer(label)}
}

// AsEnum gives the label of a KindEnum value.
func (v Value) AsEnum() *EnumLabel { return (*EnumLabel)(v.p) }

// EnumOf gives the definition of an enumerated type, nil if it is not known.
func EnumOf(oid OID) *Enum {
	if IsEnum(oid) {
		if e := findEnum(oid); e != nil {
			return e.enum
		}
	}
	return nil
}

// storedEnum finds a stored value; false if the type or its label is not known.
func storedEnum(oid OID, order int64) (Value, bool) {
	if l := EnumOf(oid).byOrder(order); l != nil {
		return EnumValue(l), true
	}
	return Null, false
}
