package catalog

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// searchKey is a key of the catalog's secondary index, which answers what definitions ask about
// other relations without a scan of all of them.
type searchKey struct {
	property property
	database types.OID
	text     string
	number   uint32
	relation types.OID
}

// property says what text and number of a searchKey mean.
type property uint8

const (
	mentions              property = iota // text: a qualified name in one of the relation's SQL texts
	calls                                 // text: a qualified function name in a SQL text; or number: the function of a trigger
	ownedBy                               // number: the table that owns this sequence
	inGroup                               // number: the colocation group of this hash-placed table
	inSharedGroup                         // the same for a group that other tables may join; text: its key class
	vectorIndexed                         // the table has a vector index; the database is left 0
	compositeType                         // number: the OID of this composite type; the database is left 0
	storedUnder                           // number: the storage id of this table, if it is not its OID; the database is left 0
	listedUnder                           // number: the Placement.Space of this table; the database is left 0
	grouped                               // number: the database of this table in a group; text: its schema, if the group is the schema's
	hasColumnOf                           // number: a user's type that a column has, alone or as an array
	quotes                                // text: a name in a string of one of the relation's SQL texts; see quotedNames
	refersTo                              // number: the domain of a column, the function of a trigger, or the table after its FROM
	compiledWithTypes                     // the table's keys or stored values may depend on a user's type; the database is left 0
	compiledWithFunctions                 // the same for a user's function

	// The database is left 0 in the keys of partitions.
	defaultPartitionOf // number: the parent of this default partition
	complexPartitionOf // the same for one that has partitions, exclusion constraints, triggers or calls of users' functions
	partitionAt        // text: the parent's OID, then a lower bound, a listed value, or modulus and remainder
)

func compareSearchKeys(a, b searchKey) int {
	return cmp.Or(cmp.Compare(a.property, b.property), cmp.Compare(a.database, b.database),
		strings.Compare(a.text, b.text), cmp.Compare(a.number, b.number), cmp.Compare(a.relation, b.relation))
}

// searchKeys returns the index entries of a parsed relation, possibly some twice.
func (r *Relation) searchKeys() (keys []searchKey) {
	add := func(p property, text string, number uint32) {
		keys = append(keys, searchKey{p, r.Database, text, number, r.OID})
	}
	r.mentioned(func(name string) { add(mentions, name, 0) }, func(name string) { add(calls, name, 0) })
	for _, t := range r.Triggers {
		add(calls, "", uint32(t.Function))
		add(refersTo, "", uint32(t.Function))
		add(refersTo, "", uint32(t.From))
	}
	r.quotedNames(func(name string) { add(quotes, name, 0) })
	if r.Partition != nil {
		if r.Partitioned() || r.HasExclusions() || slices.ContainsFunc(keys, func(k searchKey) bool { return k.property == calls }) {
			keys = append(keys, searchKey{property: complexPartitionOf, number: uint32(r.Partition.Parent), relation: r.OID})
		}
		keys = append(keys, r.partitionKeys()...)
	}
	for i := range r.Columns {
		if oid := r.Columns[i].Type.OID &^ 1; types.IsUserDefined(oid) {
			add(hasColumnOf, "", uint32(oid))
		}
		if domain := r.Columns[i].Domain; domain != 0 {
			add(refersTo, "", uint32(domain))
		}
	}
	if r.Kind == KindTable && r.dependsOnCode() {
		if slices.ContainsFunc(keys, func(k searchKey) bool { return k.property == mentions || k.property == calls && k.text != "" }) {
			keys = append(keys, searchKey{property: compiledWithFunctions, relation: r.OID})
		}
		keys = append(keys, searchKey{property: compiledWithTypes, relation: r.OID})
	}
	if types.IsComposite(r.RowType) {
		keys = append(keys, searchKey{property: compositeType, number: uint32(r.RowType), relation: r.OID})
	}
	if r.Storage != 0 {
		keys = append(keys, searchKey{property: storedUnder, number: uint32(r.Storage), relation: r.OID})
	}
	if r.Placement.Space != 0 {
		keys = append(keys, searchKey{property: listedUnder, number: r.Placement.Space, relation: r.OID})
	}
	if r.Sequence != nil {
		add(ownedBy, "", uint32(r.Sequence.OwnerTable))
	}
	if p := r.Placement; p.Strategy == Hash {
		add(inGroup, "", p.ColocationID)
		if !p.Alone {
			add(inSharedGroup, fmt.Sprint(r.KeyClass()), p.ColocationID)
		}
	}
	if p := r.Placement; p.Strategy == Single && p.Group != "" && !r.Hidden {
		key := groupKey(r.Database, p.Group, r.Schema)
		key.relation = r.OID
		keys = append(keys, key)
	}
	if slices.ContainsFunc(r.Indexes, (*Index).IsVector) {
		keys = append(keys, searchKey{property: vectorIndexed, relation: r.OID})
	}
	return keys
}

// index adds the entries of a relation.
func (c *Catalog) index(r *Relation) {
	for _, key := range r.searchKeys() {
		c.search.put(key, struct{}{})
	}
}

// mentioned calls found with each name of a relation in r's SQL texts: in FROM, as a row type, or
// in a regclass constant.
func (r *Relation) mentioned(found, called func(name string)) {
	visit := func(n any) bool {
		switch n := n.(type) {
		case *sql.FuncCall:
			if len(n.Name) == 2 && n.Name[0] != "pg_catalog" {
				called(n.Name.String())
			}
		case *sql.Table:
			found(n.Name.String())
		case *sql.TypeName:
			if len(n.Name) == 2 && n.Name[0] != "pg_catalog" {
				found(n.Name.String())
			}
		case *sql.Cast:
			name := n.Type.Name
			if lit, ok := n.Arg.(*sql.Literal); ok && len(name) > 0 && name[len(name)-1] == "regclass" {
				found(lit.Text)
			}
		}
		return true
	}
	r.inspectTexts(visit)
}

// find returns the relations whose entries equal key apart from the relation, in order of OID.
func (c *Catalog) find(key searchKey) (found []*Relation) {
	for k := range c.search.from(key) {
		oid := k.relation
		if k.relation = 0; k != key {
			break
		}
		if r, ok := c.relations.get(oid); ok {
			found = append(found, r)
		}
	}
	return found
}

// Mentioning returns the database's relations whose SQL texts (query, defaults, checks, index
// expressions) contain a qualified relation name, in order of OID.
func (c *Catalog) Mentioning(name sql.Name) []*Relation {
	return c.find(searchKey{property: mentions, database: c.number, text: name.String()})
}

// WithColumnOf returns the database's relations that have a column of an enumerated or composite type, or
// of its array, in order of OID. The column may be dropped or hidden.
func (c *Catalog) WithColumnOf(oid types.OID) []*Relation {
	return c.find(searchKey{property: hasColumnOf, database: c.number, number: uint32(oid)})
}

// OwnedSequences returns the sequences that belong to columns of a table, in order of OID.
func (c *Catalog) OwnedSequences(table types.OID) []*Relation {
	database := c.number
	if r, ok := c.relations.get(table); ok {
		database = r.Database
	}
	return c.find(searchKey{property: ownedBy, database: database, number: uint32(table)})
}

// VectorIndexed returns the tables of all databases that have a vector index, in order of OID.
func (c *Catalog) VectorIndexed() []*Relation { return c.find(searchKey{property: vectorIndexed}) }

// ColocationGroups looks at the database's hash-placed tables other than r. It returns the lowest
// group that r may share by its key class, and the highest group in use; 0 where there is none.
func (c *Catalog) ColocationGroups(r *Relation) (shared, highest uint32) {
	first := searchKey{property: inSharedGroup, database: c.number, text: fmt.Sprint(r.KeyClass())}
	for k := range c.search.from(first) {
		if k.property != first.property || k.database != first.database || k.text != first.text {
			break
		}
		if k.relation != r.OID && k.number != 0 {
			shared = k.number
			break
		}
	}
	for k := range c.search.before(searchKey{property: inGroup, database: c.number, number: math.MaxUint32}) {
		if k.property != inGroup || k.database != c.number {
			break
		}
		if k.relation != r.OID {
			return shared, k.number
		}
	}
	return shared, 0
}

// KeyClass returns the types of a table's shard key, with one type standing for all that hash
// alike. Tables of the same class can be colocated.
func (r *Relation) KeyClass() []types.OID {
	var class []types.OID
	for _, num := range r.Placement.KeyColumns {
		if num < 1 || int(num) > len(r.Columns) {
			return nil // of a damaged row; placement reports it
		}
		oid := r.Columns[num-1].Type.OID
		switch oid {
		case types.Int2OID, types.Int4OID, types.OIDOID:
			oid = types.Int8OID
		case types.VarcharOID, types.NameOID:
			oid = types.TextOID
		case types.Float4OID:
			oid = types.Float8OID
		}
		class = append(class, oid)
	}
	return class
}
