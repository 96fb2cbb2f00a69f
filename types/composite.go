package types

import (
	"fmt"
	"hash/fnv"
	"strings"
	"sync"
)

// Composite is a type made by CREATE TYPE … AS (…). Its values are records. The fields of an OID
// never change: altering them makes a type with another OID.
type Composite struct {
	OID          OID // the array type over it has the next number
	Schema, Name string
	Names        []string
	Types        []Type
}

// Like enumerated types, composite types have a range of OIDs: even ones for the types, odd ones for
// their arrays.
const firstCompositeOID OID = 1 << 29

// IsComposite reports whether an OID is that of a Composite. The row type of a table is not one.
func IsComposite(oid OID) bool { return oid >= firstCompositeOID && oid < firstEnumOID && oid&1 == 0 }

// IsRow reports whether the values of a type are records.
func IsRow(oid OID) bool { return oid == RecordOID || IsComposite(oid) }

// IsUserDefined reports whether a type is enumerated, composite or a user's range, or an array of such a type.
func IsUserDefined(oid OID) bool { return oid >= firstUserRangeOID && oid <= lastEnumOID }

// UserTypeName returns the name of an enumerated or composite type, or of the element type of its array.
func UserTypeName(oid OID) (schema, name string, ok bool) {
	if e := findEnum(oid &^ 1); e != nil {
		return e.enum.Schema, e.enum.Name, true
	}
	if c := CompositeOf(oid &^ 1); c != nil {
		return c.Schema, c.Name, true
	}
	return "", "", false
}

// NewOID derives an OID that is not taken from the definition and a seed, so that a process that
// reads several catalogs keeps their types apart.
func (c *Composite) NewOID(seed string, taken func(OID) bool) OID {
	h := fnv.New32a()
	fmt.Fprintf(h, "%q %q %q %q", seed, c.Schema, c.Name, c.Names)
	for _, t := range c.Types {
		fmt.Fprintf(h, " %d %d", t.OID, t.Mod)
	}
	for n := OID(h.Sum32()); ; n += 2 {
		if oid := firstCompositeOID | n&(firstCompositeOID-2); !taken(oid) {
			return oid
		}
	}
}

// composites are the composite types of the catalogs that this process has read.
var composites struct {
	sync.Mutex          // orders writers
	byOID      sync.Map // OID → *registeredComposite
}

type registeredComposite struct {
	*Composite
	infos   [2]Info // of the type and of its array
	version uint64
}

func findComposite(oid OID) *registeredComposite {
	if !IsComposite(oid) {
		return nil
	}
	found, _ := composites.byOID.Load(oid)
	c, _ := found.(*registeredComposite)
	return c
}

// RegisterComposite makes a type known, with the same rule for versions as RegisterEnum.
func RegisterComposite(c *Composite, version uint64) {
	composites.Lock()
	defer composites.Unlock()
	if had := findComposite(c.OID); had != nil && had.version > version {
		return
	}
	composites.byOID.Store(c.OID, &registeredComposite{c, [2]Info{
		{OID: c.OID, Name: c.Name, SQL: quoteName(c.Name), Len: -1, Align: 'd', Storage: 'x', Kind: 'c', Category: 'C', Array: c.OID + 1},
		{OID: c.OID + 1, Name: "_" + c.Name, SQL: quoteName(c.Name) + "[]", Len: -1, Align: 'd', Storage: 'x', Kind: 'b', Category: 'A', Elem: c.OID},
	}, version})
}

// CompositeOf returns the definition of a composite type, or nil if the OID is not that of a known one.
func CompositeOf(oid OID) *Composite {
	if c := findComposite(oid); c != nil {
		return c.Composite
	}
	return nil
}

// Value returns a value of the type. It copies fields.
func (c *Composite) Value(fields []Value) Value { return RecordNamed(fields, c.Types, c.Names) }

// Parse reads the text form of a value; input reads that of a field.
func (c *Composite) Parse(text string, input func(Type, string) (Value, error)) (_ Value, err error) {
	malformed := func(detail string) (Value, error) {
		return Null, Errorf("22P02", "malformed record literal: \"%s\"", text).WithDetail("%s", detail)
	}
	rest, ok := strings.CutPrefix(trimSpace(text), "(")
	if !ok {
		return malformed("Missing left parenthesis.")
	}
	fields := make([]Value, len(c.Types))
	for i, t := range c.Types {
		if i > 0 {
			if rest, ok = strings.CutPrefix(rest, ","); !ok {
				return malformed("Too few columns.")
			}
		}
		field, n := scanRecordField(rest)
		if n == len(rest) {
			return malformed("Unexpected end of input.")
		}
		if rest = rest[n:]; n == 0 {
			continue
		}
		if fields[i], err = input(t, field); err != nil {
			return Null, err
		}
	}
	switch {
	case rest == ")":
		return c.Value(fields), nil
	case strings.HasPrefix(rest, ")"):
		return malformed("Junk after right parenthesis.")
	}
	return malformed("Too many columns.")
}

// scanRecordField unquotes the field at the start of s, and returns how many bytes it takes.
func scanRecordField(s string) (field string, n int) {
	var b []byte
	for quoted := false; n < len(s) && (quoted || s[n] != ',' && s[n] != ')'); n++ {
		switch {
		case s[n] == '\\' && n+1 < len(s), quoted && strings.HasPrefix(s[n:], `""`):
			n++
			b = append(b, s[n])
		case s[n] == '"':
			quoted = !quoted
		default:
			b = append(b, s[n])
		}
	}
	return string(b), n
}

// parseBinary checks the OIDs of fields only among PostgreSQL's own types, as PostgreSQL does: the
// others differ from server to server.
func (c *Composite) parseBinary(b []byte, names Labels) (_ Value, err error) {
	r := &binaryReader{b: b}
	if n := r.int32(); r.fail {
		return Null, errBinary("record")
	} else if n != len(c.Types) {
		return Null, Errorf("42804", "wrong number of columns: %d, expected %d", n, len(c.Types))
	}
	fields := make([]Value, len(c.Types))
	for i, t := range c.Types {
		if sent := OID(r.int32()); !r.fail && sent != t.OID && max(sent, t.OID) < firstAssignedOID {
			return Null, Errorf("42804", "binary data has type %d (%s) instead of expected %d (%s) in record column %d", sent, sent.Name(), t.OID, t.OID.Name(), i+1)
		}
		if fields[i], err = parseElementBinary(t, r, names); err != nil {
			return Null, err
		}
	}
	if len(r.b) > 0 {
		return Null, errBinary("record")
	}
	return c.Value(fields), nil
}

// composite reads a stored value, which is a row of its fields.
func (r *storedReader) composite(c *Composite, b []byte) Value {
	if r.fail = c == nil; r.fail {
		return Null
	}
	fields := make([]Value, len(c.Types))
	stored, err := DecodeRow(fields, b, c.Types, nil)
	r.fail = err != nil || stored != len(fields)
	return c.Value(fields)
}

func (k *keyReader) composite(c *Composite) Value {
	if k.mark(keyRecord); c == nil {
		k.fail = true
		return Null
	}
	fields := make([]Value, len(c.Types))
	for i, t := range c.Types {
		if k.byte() == 1 { // see appendKeyElement
			fields[i] = k.value(t)
		}
	}
	k.mark(0)
	return c.Value(fields)
}
