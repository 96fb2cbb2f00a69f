package shardproto

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// UserTypes has the definitions of the user-defined types in a backup's rows. The shard lacks those that were dropped since.
type UserTypes struct {
	Enums      []types.Enum      `json:"enums,omitempty"`
	Composites []types.Composite `json:"composites,omitempty"`
}

// Add adds a type, or the element type of an array, and the types of its fields, as far as this process knows them.
func (u *UserTypes) Add(t types.Type) {
	oid := t.OID &^ 1
	if e := types.EnumOf(oid); e != nil && !slices.ContainsFunc(u.Enums, func(x types.Enum) bool { return x.OID == oid }) {
		u.Enums = append(u.Enums, *e)
	}
	if c := types.CompositeOf(oid); c != nil && !slices.ContainsFunc(u.Composites, func(x types.Composite) bool { return x.OID == oid }) {
		u.Composites = append(u.Composites, *c)
		for _, field := range c.Types {
			u.Add(field)
		}
	}
}

// Register makes the types known to this process, unless it has read them in a catalog.
func (u *UserTypes) Register() {
	for _, e := range u.Enums {
		if types.Lookup(e.OID) == nil {
			types.RegisterEnum(&e, 0)
		}
	}
	for _, c := range u.Composites {
		if types.Lookup(c.OID) == nil {
			types.RegisterComposite(&c, 0)
		}
	}
}
