package catalog

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// Domain is a type that has the values of another one, as far as its rules allow. A column of a
// domain has the other type, and the domain beside it: so values are stored, compared and sent
// as the other type's are, and the rules concern those alone who write.
type Domain struct {
	OID      types.OID    `json:"oid"`
	Schema   string       `json:"schema"`
	Name     string       `json:"name"`
	Owner    types.OID    `json:"owner"`
	Comment  string       `json:"comment,omitempty"`
	Database types.OID    `json:"database,omitempty"` // as in Schema
	Type     types.Type   `json:"type"`
	Dims     int          `json:"dims,omitempty"`
	NotNull  bool         `json:"notNull,omitempty"`
	Default  string       `json:"default,omitempty"` // SQL text
	Checks   []Constraint `json:"checks,omitempty"`  // by name; VALUE stands in Expr as the column "value"

	Base      types.OID `json:"base,omitempty"` // the domain that it is over, whose rules hold too; Type is still the type under all
	Collation string    `json:"collation,omitempty"`
	Extension string    `json:"extension,omitempty"` // that has created it
}

func (d *Domain) key() objectKey { return objectKey{d.Database, d.Name, d.OID} }

// Row is a relation whose only column is the value that the checks are about.
func (d *Domain) Row() *Relation {
	value := Column{Num: 1, Name: "value", Type: d.Type, Domain: d.Base}
	return &Relation{Schema: d.Schema, Name: d.Name, Kind: KindTable, Columns: []Column{value}}
}

// Domains gives the database's domains in order of their OID.
func (c *Catalog) Domains() []*Domain { return c.domains.in(c.number) }

// DomainByOID finds a domain by number, in whichever database it is.
func (c *Catalog) DomainByOID(oid types.OID) (*Domain, bool) { return c.domains.byOID.get(oid) }

// Domain finds the domain that a name means under a search path.
func (c *Catalog) Domain(searchPath []string, name sql.Name) (*Domain, bool) {
	schema, bare, err := c.splitName(name)
	if err != nil || c.domains.empty() {
		return nil, false
	}
	if schema != "" {
		searchPath = []string{schema}
	}
	named := c.domains.named(c.number, bare)
	c.dependencies.found(len(named))
	for _, s := range searchPath {
		c.lookUp(s, bare)
		for _, d := range named {
			if d.Schema == s {
				return d, true
			}
		}
	}
	return nil, false
}

// PutDomain adds a domain, or replaces the one with its number.
func (e *Edit) PutDomain(d *Domain) {
	if !e.draft.domains.byOID.has(d.OID) {
		d.Database = e.draft.number
	}
	e.draft.domains.put(d)
	e.changed[oidKey(domainRow, d.OID)] = true
}

// Domains returns the domains that the edit has added or replaced, in no particular order.
func (e *Edit) Domains() (out []*Domain) {
	for key := range e.changed {
		if d, ok := e.draft.domains.byOID.get(keyOID([]byte(key))); ok && key[0] == domainRow {
			out = append(out, d)
		}
	}
	return out
}

// DropDomain removes a domain; what uses it is the caller's matter.
func (e *Edit) DropDomain(oid types.OID) {
	e.draft.domains.remove(oid)
	e.changed[oidKey(domainRow, oid)] = true
}

// DomainChain returns a domain and those that it is over, from the outermost; none for another OID.
func (c *Catalog) DomainChain(oid types.OID) (chain []*Domain) {
	for d, ok := c.DomainByOID(oid); ok; d, ok = c.DomainByOID(d.Base) {
		chain = append(chain, d)
	}
	return chain
}

// DomainWithCheck returns the outermost domain of a chain that has a check of some name.
func (c *Catalog) DomainWithCheck(oid types.OID, check string) (*Domain, bool) {
	for _, d := range c.DomainChain(oid) {
		if slices.ContainsFunc(d.Checks, func(k Constraint) bool { return k.Name == check }) {
			return d, true
		}
	}
	return nil, false
}
