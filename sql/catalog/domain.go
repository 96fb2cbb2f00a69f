package catalog

import (
	"slices"

	"github.com/heliosdb/helios/sql"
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

// Row is a relation whose only column is the value that the checks are about.
func (d *Domain) Row() *Relation {
	return &Relation{Schema: d.Schema, Name: d.Name, Kind: KindTable, Columns: []Column{{Num: 1, Name: "value", Type: d.Type}}}
}

// Domains gives the database's domains in order of their OID.
func (c *Catalog) Domains() []*Domain {
	all := sorted(c.domains, func(d *Domain) types.OID { return d.OID })
	return slices.DeleteFunc(all, func(d *Domain) bool { return d.Database != c.number })
}

// DomainByOID finds a domain by number, in whichever database it is.
func (c *Catalog) DomainByOID(oid types.OID) (*Domain, bool) {
	d, ok := c.domains[oid]
	return d, ok
}

// Domain finds the domain that a name means under a search path.
func (c *Catalog) Domain(searchPath []string, name sql.Name) (*Domain, bool) {
	schema, bare, err := c.splitName(name)
	if err != nil || len(c.domains) == 0 {
		return nil, false
	}
	if schema != "" {
		searchPath = []string{schema}
	}
	for _, s := range searchPath {
		if c.reads != nil {
			c.reads.name(c.number, s, bare)
		}
		for _, d := range c.domains {
			if d.Schema == s && d.Name == bare && d.Database == c.number {
				return d, true
			}
		}
	}
	return nil, false
}

// PutDomain adds a domain, or replaces the one with its number.
func (e *Edit) PutDomain(d *Domain) {
	if _, ok := e.draft.domains[d.OID]; !ok {
		d.Database = e.draft.number
	}
	e.draft.domains[d.OID] = d
	e.changed[oidKey(domainRow, d.OID)] = true
}

// DropDomain removes a domain; what uses it is the caller's matter.
func (e *Edit) DropDomain(oid types.OID) {
	delete(e.draft.domains, oid)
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
