package catalog

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// Publication is a set of tables whose changes subscribers get. It is stored with its database.
// Tables that are members by name say so themselves, in Relation.Published.
type Publication struct {
	OID       types.OID         `json:"oid"`
	Name      string            `json:"name"`
	Owner     types.OID         `json:"owner"`
	AllTables bool              `json:"allTables,omitempty"`
	Schemas   []PublishedSchema `json:"schemas,omitempty"`
	Actions   string            `json:"actions,omitempty"` // of "IUDT": insert, update, delete, truncate
	ViaRoot   bool              `json:"viaRoot,omitempty"`
	Comment   string            `json:"comment,omitempty"`
	Follow    string            `json:"follow,omitempty"`
	Named     []PublishedName   `json:"named,omitempty"` // only with Follow
	// ByName is set by the omit parameter, which names the columns that are Omitted from all tables.
	ByName  bool     `json:"byName,omitempty"`
	Omitted []string `json:"omitted,omitempty"`
}

// SetOmitted reads the omit parameter: a list of column names, which may be empty.
func (p *Publication) SetOmitted(list string) (err error) {
	if p.ByName, p.Omitted = true, nil; list != "" {
		p.Omitted, err = splitIdents(list)
	}
	return err
}

// Values of Publication.Follow.
const (
	FollowColumns = "columns" // column lists gain added columns, and lose dropped ones
	FollowTables  = "tables"  // new tables also join
)

// PublishedName lets a table that is dropped and created again rejoin a publication, and keeps
// columns of the omitted names out of it.
type PublishedName struct {
	Schema  string   `json:"schema"`
	Table   string   `json:"table"`
	Omitted []string `json:"omitted,omitempty"`
}

// ReplicationSchema holds the positions of subscriptions and pipelines. It is never published.
const ReplicationSchema = "helios_replication"

// PublishedSchema makes all tables of a schema members of a publication.
type PublishedSchema struct {
	OID    types.OID `json:"oid"`
	Schema types.OID `json:"schema"`
}

// PublishedTable is a table's membership in a publication.
type PublishedTable struct {
	OID         types.OID `json:"oid"`
	Publication types.OID `json:"publication"`
	Columns     []int16   `json:"columns,omitempty"` // ascending; nil for all
	Where       string    `json:"where,omitempty"`   // SQL text of the row filter
}

// Filter parses the row filter; nil if there is none.
func (t PublishedTable) Filter() sql.Expr {
	if t.Where == "" {
		return nil
	}
	e, err := sql.ParseExpr(t.Where)
	if err != nil { // Relation.parse has parsed it before
		panic("catalog: a row filter does not parse: " + err.Error())
	}
	return e
}

// Publication finds a publication of the catalog's database.
func (c *Catalog) Publication(name string) (Publication, bool) {
	list := c.Database().Publications
	if i := slices.IndexFunc(list, func(p Publication) bool { return p.Name == name }); i >= 0 {
		return list[i], true
	}
	return Publication{}, false
}

// Publishable reports whether a relation can be a member of a publication.
func (r *Relation) Publishable() bool {
	return r.Kind == KindTable && !r.Virtual && !r.Hidden && !r.Temp && !r.Unlogged && !r.Materialized() && !r.RegionState() && r.Schema != ReplicationSchema
}

// Publishes reports whether a table of the catalog's database is in a publication, and with which
// columns and row filter. A partitioned table stands for its partitions.
func (c *Catalog) Publishes(p Publication, r *Relation) (PublishedTable, bool) {
	if !r.Publishable() || r.Partitioned() {
		return PublishedTable{}, false
	}
	if t, ok := c.includes(p, r); ok && c.PublishedAs(p, r) == r {
		return t, true
	}
	return PublishedTable{}, slices.ContainsFunc(c.Ancestors(r), func(parent *Relation) bool {
		_, ok := c.includes(p, parent)
		return ok
	})
}

// PublishedAs returns the table under whose name a publication sends the rows of one that it publishes:
// with publish_via_partition_root the topmost ancestor that it includes, and otherwise that table.
func (c *Catalog) PublishedAs(p Publication, r *Relation) *Relation {
	for _, parent := range slices.Backward(c.Ancestors(r)) {
		if _, ok := c.includes(p, parent); ok && p.ViaRoot {
			return parent
		}
	}
	return r
}

// includes is Publishes without regard to partitions.
func (c *Catalog) includes(p Publication, r *Relation) (PublishedTable, bool) {
	s, ok := c.Schema(r.Schema)
	if p.AllTables || ok && slices.ContainsFunc(p.Schemas, func(x PublishedSchema) bool { return x.Schema == s.OID }) {
		return PublishedTable{}, true
	}
	if i := slices.IndexFunc(r.Published, func(t PublishedTable) bool { return t.Publication == p.OID }); i >= 0 {
		return r.Published[i], true
	}
	return PublishedTable{}, false
}

// Values of Relation.ReplicaIdentity, as in pg_class.relreplident. The default is stored as 0.
const (
	IdentityDefault = 'd'
	IdentityFull    = 'f'
	IdentityNothing = 'n'
	IdentityIndex   = 'i'
)

// Identity returns how subscribers find a table's rows, and the index that they use for it, if any.
// A table without a primary key counts as full, and one whose index was dropped as nothing.
func (r *Relation) Identity() (kind byte, key *Index) {
	switch r.ReplicaIdentity {
	case IdentityFull, IdentityNothing:
		return r.ReplicaIdentity, nil
	case IdentityIndex:
		for _, x := range r.AllIndexes() {
			if x.ReplicaIdentity {
				return IdentityIndex, x
			}
		}
		return IdentityNothing, nil
	}
	if r.PrimaryKey == nil || r.PrimaryKey.Hidden {
		return IdentityFull, nil
	}
	return IdentityDefault, r.PrimaryKey
}
