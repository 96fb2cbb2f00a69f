package catalog

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/pghash"
	"github.com/heliosdb/helios/types"
)

// PartitionStrategy is how a partitioned table divides its rows, as in pg_partitioned_table.partstrat.
type PartitionStrategy byte

// The strategies of PARTITION BY.
const (
	ByRange PartitionStrategy = 'r'
	ByList  PartitionStrategy = 'l'
	ByHash  PartitionStrategy = 'h'
)

func (s PartitionStrategy) String() string {
	return map[PartitionStrategy]string{ByRange: "range", ByList: "list", ByHash: "hash"}[s]
}

// Partitioning is the partition key of a table. Such a table stores no rows: the key chooses one of its
// partitions, whose placement then chooses the shard.
type Partitioning struct {
	Strategy PartitionStrategy `json:"strategy"`
	Keys     []IndexKey        `json:"keys"`
	Types    []types.Type      `json:"types"`
}

// Partition makes a table a partition of another. The parent keeps no list, so adding a partition
// costs the same however many there are.
type Partition struct {
	Parent    types.OID `json:"parent"`
	Default   bool      `json:"default,omitempty"`
	From      Bound     `json:"from,omitempty"` // inclusive
	To        Bound     `json:"to,omitempty"`   // exclusive
	In        []Bound   `json:"in,omitempty"`
	Modulus   uint32    `json:"modulus,omitempty"`
	Remainder uint32    `json:"remainder,omitempty"`
	// Revision rises when a change of another table changes the rules for this one's rows, so that
	// writers with older plans notice.
	Revision uint32 `json:"revision,omitempty"`
}

// Bound is a value of a partition key in a form whose bytes sort like the values. Each column is
// BoundMin, BoundMax, or BoundValue followed by types.AppendKey of the value.
type Bound []byte

// The first byte of each column of a Bound.
const (
	BoundMin   = 0x00
	BoundValue = 0x01
	BoundMax   = 0xFF
)

// With returns the bound with more columns.
func (b Bound) With(values ...types.Value) Bound {
	for _, v := range values {
		b = types.AppendKey(append(b, BoundValue), v, false, false)
	}
	return b
}

// Partitioned reports whether the table's rows are those of its partitions.
func (r *Relation) Partitioned() bool { return r.Partitioning != nil }

// partitionKeys returns the search keys of a partition.
func (r *Relation) partitionKeys() (keys []searchKey) {
	p := r.Partition
	add := func(property property, text string, number types.OID) {
		keys = append(keys, searchKey{property: property, text: text, number: uint32(number), relation: r.OID})
	}
	switch {
	case p.Default:
		add(defaultPartitionOf, "", p.Parent)
	case p.Modulus != 0:
		add(partitionAt, boundText(p.Parent, hashBound(p.Modulus, p.Remainder)), 0)
	case p.From != nil:
		add(partitionAt, boundText(p.Parent, p.From), 0)
	}
	for _, value := range p.In {
		add(partitionAt, boundText(p.Parent, value), 0)
	}
	return keys
}

func boundText(parent types.OID, b Bound) string {
	return string(append(binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(b)), uint32(parent)), b...))
}

func hashBound(modulus, remainder uint32) Bound {
	return binary.BigEndian.AppendUint64(nil, uint64(modulus)<<32|uint64(remainder))
}

// bounds returns a table's partitions by their lower bounds or listed values: ascending from the first
// at or above start, or descending from the last at or below it.
func (c *Catalog) bounds(parent types.OID, start Bound, descending bool) iter.Seq2[Bound, *Relation] {
	key, prefix := searchKey{property: partitionAt, text: boundText(parent, start)}, boundText(parent, nil)
	entries := c.search.from(key)
	if descending {
		key.number = 1
		entries = c.search.before(key)
	}
	return func(yield func(Bound, *Relation) bool) {
		for k := range entries {
			r, _ := c.relations.get(k.relation)
			if k.property != partitionAt || !strings.HasPrefix(k.text, prefix) || !yield(Bound(k.text[len(prefix):]), r) {
				return
			}
		}
	}
}

// Partitions returns the partitions directly below a table, in order of their bounds and with the
// default partition last.
func (c *Catalog) Partitions(parent *Relation) []*Relation {
	if !parent.Partitioned() {
		return nil
	}
	return c.PartitionsBetween(parent, nil, nil)
}

// DefaultPartition returns a table's default partition, or nil.
func (c *Catalog) DefaultPartition(parent *Relation) *Relation {
	for _, r := range c.find(searchKey{property: defaultPartitionOf, number: uint32(parent.OID)}) {
		return r
	}
	return nil
}

// PartitionsBetween returns the partitions directly below a table that can have keys from low to
// before high, in the order of Partitions. A nil high is no limit.
func (c *Catalog) PartitionsBetween(parent *Relation, low, high Bound) (found []*Relation) {
	start, covered, seen := low, low, map[*Relation]bool{}
	for from, r := range c.bounds(parent.OID, low, true) {
		if bytes.Compare(r.Partition.To, low) > 0 {
			start = from
		}
		break
	}
	for from, r := range c.bounds(parent.OID, start, false) {
		if high != nil && bytes.Compare(from, high) >= 0 {
			break
		}
		if !seen[r] {
			found, seen[r] = append(found, r), true
		}
		if r.Partition.To != nil && bytes.Compare(from, covered) <= 0 {
			covered = r.Partition.To
		}
	}
	if other := c.DefaultPartition(parent); other != nil && (high == nil || bytes.Compare(covered, high) < 0) {
		found = append(found, other)
	}
	return found
}

// PartitionFor returns the partition directly below a table that accepts a key, or nil.
func (c *Catalog) PartitionFor(parent *Relation, key []types.Value) *Relation {
	by := parent.Partitioning
	if by.Strategy == ByHash {
		hash := pghash.Row(by.Types, key)
		for _, modulus := range c.Moduli(parent) {
			if r := c.partitionAt(parent, hashBound(modulus, uint32(hash%uint64(modulus)))); r != nil {
				return r
			}
		}
		return nil
	}
	if by.Strategy == ByList || !slices.ContainsFunc(key, types.Value.IsNull) {
		if r := c.partitionAt(parent, Bound(nil).With(key...)); r != nil {
			return r
		}
	}
	return c.DefaultPartition(parent)
}

// partitionAt returns the partition that lists a value or whose range has it, or nil.
func (c *Catalog) partitionAt(parent *Relation, value Bound) *Relation {
	for from, r := range c.bounds(parent.OID, value, true) {
		if bytes.Equal(from, value) || bytes.Compare(value, r.Partition.To) < 0 {
			return r
		}
		break
	}
	return nil
}

// Moduli returns the distinct moduli of a table's hash partitions, ascending.
func (c *Catalog) Moduli(parent *Relation) (moduli []uint32) {
	for next := uint32(1); ; {
		before := len(moduli)
		for _, r := range c.bounds(parent.OID, hashBound(next, 0), false) {
			moduli, next = append(moduli, r.Partition.Modulus), r.Partition.Modulus+1
			break
		}
		if len(moduli) == before {
			return moduli
		}
	}
}

// Overlapping returns a partition of a table that accepts a key which p would accept too, or nil.
func (c *Catalog) Overlapping(parent *Relation, p *Partition) *Relation {
	switch {
	case p.Default:
		return c.DefaultPartition(parent)
	case p.Modulus != 0:
		for _, modulus := range c.Moduli(parent) {
			if modulus <= p.Modulus {
				if r := c.partitionAt(parent, hashBound(modulus, p.Remainder%modulus)); r != nil {
					return r
				}
				continue
			}
			for _, r := range c.bounds(parent.OID, hashBound(modulus, 0), false) {
				if r.Partition.Remainder%p.Modulus == p.Remainder {
					return r
				}
			}
			break
		}
	case p.From != nil:
		if found := c.PartitionsBetween(parent, p.From, p.To); len(found) > 0 && !found[0].Partition.Default {
			return found[0]
		}
	}
	for _, value := range p.In {
		if r := c.partitionAt(parent, value); r != nil {
			return r
		}
	}
	return nil
}

// Ancestors returns the tables of which a table is a partition, the nearest first.
func (c *Catalog) Ancestors(r *Relation) (out []*Relation) {
	for r.Partition != nil {
		parent, ok := c.relations.get(r.Partition.Parent)
		if !ok { // a definition is dropping both
			break
		}
		out, r = append(out, parent), parent
	}
	return out
}

// Descendants returns the partitions of a table at all levels, each before its own.
func (c *Catalog) Descendants(r *Relation) (out []*Relation) {
	for _, child := range c.Partitions(r) {
		out = append(append(out, child), c.Descendants(child)...)
	}
	return out
}

// PartitionsRunCode reports whether a write to one of a table's partitions may run a trigger, a
// user's function or the check of an exclusion constraint.
func (c *Catalog) PartitionsRunCode(parent *Relation) bool {
	return slices.ContainsFunc(c.find(searchKey{property: complexPartitionOf, number: uint32(parent.OID)}), func(r *Relation) bool {
		return r.CallsFunctions() || r.HasExclusions() || c.PartitionsRunCode(r)
	})
}

// ReferencesTo returns the foreign keys that point to a table's rows, also through its ancestors.
func (c *Catalog) ReferencesTo(r *Relation) []ForeignRef {
	refs := slices.Clip(r.Referenced)
	for _, ancestor := range c.Ancestors(r) {
		refs = append(refs, ancestor.Referenced...)
	}
	return refs
}

// ColumnsIn returns for each column of r the position of the matching column in another table of
// its partition tree, or -1. Columns match by name, since an attached table keeps its own order.
func (r *Relation) ColumnsIn(other *Relation) []int {
	out := make([]int, len(r.Columns))
	for i := range r.Columns {
		switch c := &r.Columns[i]; {
		case c.Dropped:
			out[i] = -1
		case i < len(other.Columns) && other.Columns[i].Name == c.Name:
			out[i] = i
		default:
			out[i] = slices.IndexFunc(other.Columns, func(o Column) bool { return o.Name == c.Name })
		}
	}
	return out
}

// Detach removes from a partition that is being edited all that ties it to its parent.
func (r *Relation) Detach() {
	r.Partition = nil
	r.Triggers = slices.DeleteFunc(r.Triggers, func(t Trigger) bool { return t.Parent != 0 })
	for _, x := range r.AllIndexes() {
		x.Parent = 0
	}
	for i := range r.Constraints {
		r.Constraints[i].Parent = 0
	}
}
