package catalog

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// A value's declared type is what its types.Type does not tell: the OID of its domain, or that of the relation whose row
// it is, or the DomainArray of either. It is 0 for any other value.

// domainArrayBit makes the OID of a domain's array type from the domain's. No other OID has it. The catalog has no such
// types: only expressions do, and their values are arrays of the base type.
const domainArrayBit types.OID = 1 << 31

// DomainArray returns the array type of a declared type, and 0 for 0. An array type is its own.
func DomainArray(domain types.OID) types.OID {
	if domain == 0 {
		return 0
	}
	return domain | domainArrayBit
}

// DomainElement returns the declared type whose array type an OID is, or 0.
func DomainElement(array types.OID) types.OID {
	if array&domainArrayBit == 0 {
		return 0
	}
	return array &^ domainArrayBit
}

// Declared returns the declared type of the values of t.
func (t TypeRef) Declared() types.OID {
	switch {
	case t.Domain != 0 || t.Row == 0 || types.IsUserDefined(t.Type.OID):
		return t.Domain
	case t.Type.OID == types.RecordOID:
		return t.Row
	}
	return DomainArray(t.Row)
}

// Element returns the type of the elements of an array type.
func (t TypeRef) Element() TypeRef {
	element := types.Type{OID: types.ElemOf(t.Type.OID), Mod: t.Type.Mod}
	return TypeRef{Type: element, Row: t.Row, Domain: DomainElement(t.Domain)}
}

// TypeRef returns the type of a column with its domain.
func (c *Column) TypeRef() TypeRef { return TypeRef{Type: c.Type, Domain: c.Domain} }

// HasDomains reports whether any database has a domain. c may be nil.
func (c *Catalog) HasDomains() bool { return c != nil && !c.domains.empty() }

// Constrains reports whether a declared type is a domain that refuses some values, or an array of one.
func (c *Catalog) Constrains(declared types.OID) bool {
	hasRules := func(d *Domain) bool { return d.NotNull || len(d.Checks) > 0 }
	return declared != 0 && slices.ContainsFunc(c.DomainChain(declared&^domainArrayBit), hasRules)
}

// ConstrainingDomains returns the domains that refuse some values of a type, or of its fields and elements at any depth.
func (c *Catalog) ConstrainingDomains(t TypeRef) (found []*Domain) {
	if !c.HasDomains() {
		return nil
	}
	if d, ok := c.DomainByOID(t.Domain); ok && c.Constrains(d.OID) {
		found = append(found, d)
	}
	if types.IsArray(t.Type.OID) {
		return append(found, c.ConstrainingDomains(t.Element())...)
	}
	for _, column := range c.RowColumns(t) {
		found = append(found, c.ConstrainingDomains(column.TypeRef())...)
	}
	return found
}

// Verification says which parts of a built-in function's result have to pass their domains.
type Verification struct {
	// Fields are the types of the fields of the row, or of the rows in an array. One that needs no check has the zero value.
	// If Fields is nil, the whole value is held to Routine.Returns.
	Fields []TypeRef
	// Amends reports that the function changes the row in its first argument by the document in its second. A field
	// that keeps its value is not checked again.
	Amends bool
}
