package catalog

import (
	"maps"
	"slices"
	"strconv"

	"github.com/heliosdb/helios/types"
)

// TempSchema is the name by which every session knows the schema of its own temporary
// objects.
const TempSchema = "pg_temp"

// firstTempOID numbers temporary objects, in every session alike: far above what the
// counter of the cluster's catalog reaches.
const firstTempOID types.OID = 0xF000_0000

// Temporary is what a session has made for itself: relations that no row stores. It is
// immutable, as a Catalog is; the zero value must not be used.
type Temporary struct {
	schema    Schema
	nextOID   types.OID
	relations []*Relation // in order of OID, without those of indexes
	labels    []labelUse
}

// NewTemporary makes the empty schema of a session's temporary objects. number tells
// sessions apart.
func NewTemporary(number uint32, owner types.OID) *Temporary {
	name := TempSchema + "_" + strconv.FormatUint(uint64(number), 10)
	return &Temporary{schema: Schema{OID: firstTempOID - 1, Name: name, Owner: owner}, nextOID: firstTempOID}
}

// Relations gives the temporary tables, sequences and views in order of their OID.
func (t *Temporary) Relations() []*Relation { return t.relations }

// WithTemporary gives the same catalog with a session's temporary objects: an Edit of it
// may change these alone, and draws numbers from their own counter.
func (c *Catalog) WithTemporary(t *Temporary) *Catalog {
	next := *c
	next.within = &withins{}
	next.relations, next.search, next.spaces = c.relations.clone(), c.search.clone(), maps.Clone(c.spaces)
	next.space = c.space.clone()
	next.spaces[c.number] = next.space
	next.temp, next.nextOID = t.schema.Name, t.nextOID
	next.staleLabels = c.renamedLabels(t.labels)
	next.schemas[t.schema.Name] = &t.schema
	add := func(r *Relation) { // its texts are parsed: an Edit has made it
		next.relations.put(r.OID, r)
		next.names.put(qualified{r.Schema, r.Name}, r)
	}
	for _, r := range t.relations {
		add(r)
		next.index(r)
		for _, x := range r.AllIndexes() {
			add(x.relation(r))
		}
	}
	return &next
}

// Temporary gives the temporary objects of an edited catalog that WithTemporary made.
func (c *Catalog) Temporary() *Temporary {
	out := &Temporary{schema: *c.schemas[c.temp], nextOID: c.nextOID, labels: slices.Clone(c.staleLabels)}
	for _, r := range c.relations.from(firstTempOID) {
		if r.Temp && r.Kind != KindIndex {
			out.relations = append(out.relations, r)
			out.labels = append(out.labels, c.labelsIn(r)...)
		}
	}
	return out
}

// TempAlias gives the schema that a name of a schema means: pg_temp is the session's own.
func (c *Catalog) TempAlias(schema string) string {
	if schema == TempSchema && c.temp != "" {
		return c.temp
	}
	return schema
}

// IsTemp tells whether a schema is that of the session's temporary objects.
func (c *Catalog) IsTemp(schema string) bool { return c.temp != "" && c.TempAlias(schema) == c.temp }

// SearchOrder gives the schemas in which a bare name is looked for under a search path: the
// session's temporary objects and pg_catalog come before it, unless it names them.
func (c *Catalog) SearchOrder(path []string) []string {
	out := make([]string, 0, len(path)+2)
	if c.temp != "" && !slices.ContainsFunc(path, c.IsTemp) {
		out = append(out, c.temp)
	}
	if !slices.Contains(path, "pg_catalog") {
		out = append(out, "pg_catalog")
	}
	for _, s := range path {
		out = append(out, c.TempAlias(s))
	}
	return out
}

// Local tells whether a relation's rows are where the statement is planned and on no
// shard: those of a virtual or a temporary one.
func (r *Relation) Local() bool { return r.Virtual || r.Temp }
