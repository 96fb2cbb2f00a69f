package exec

import (
	"cmp"
	"fmt"

	"github.com/heliosdb/helios/types"
)

// TableCheck is what a comparison of a table's rows with its indexes has found, on one shard
// or, added up, on several.
type TableCheck struct {
	Rows    int64
	Sum     uint64       // over the rows of a key table or reference table
	Indexes []IndexCheck // those with entries or a key table
	Copies  *CopyCheck   // nil: none count, or nobody has asked

	// SumToValues turns the Sum of a key table into that of SumValues. A shard of release 0.7.0 leaves it 0.
	SumToValues uint64 `json:",omitempty"`

	// Dangling counts the rows that refer to vectors which the store lacks, and FirstDangling is the key of one.
	Dangling      int64  `json:",omitempty"`
	FirstDangling string `json:",omitempty"`
}

// CopyCheck is what a comparison of the copies of border rows with these has found. A row may lack its copy.
type CopyCheck struct {
	Copies int64
	Extra  int64  // of them, those without a row
	Wrong  int64  // of them, those that are not as their row is
	First  string // key of the first such row
}

// Add takes what was found of other copies.
func (c *CopyCheck) Add(o CopyCheck) {
	c.Copies, c.Extra, c.Wrong, c.First = c.Copies+o.Copies, c.Extra+o.Extra, c.Wrong+o.Wrong, cmp.Or(c.First, o.First)
}

// Faults words in which ways the copies differ from their rows.
func (c *CopyCheck) Faults() (out []string) {
	if c.Wrong > 0 {
		out = append(out, fmt.Sprintf("%d of %d boundary replicas differ from their rows, such as %s", c.Wrong, c.Copies, c.First))
	}
	if c.Extra > 0 {
		out = append(out, fmt.Sprintf("%d of %d boundary replicas have no row", c.Extra, c.Copies))
	}
	return out
}

// IndexCheck is what it has found of one index.
type IndexCheck struct {
	OID     types.OID
	Filling bool   // it is not complete yet, and was passed over
	Rows    int64  // that should have an entry
	Missing int64  // of them, those without one
	Wrong   int64  // of them, those with another row's
	First   string // key of the first row without its own
	Extra   int64  // entries without a row
	Stale   bool   // what searches go by is not what is stored

	// What the index's key table should have.
	Keys           int64
	KeySum         uint64
	KeySumToValues uint64 `json:",omitempty"` // like TableCheck.SumToValues
}

// Faults words in which ways the index differs from its table. keys is what its key table has;
// nil: it has none, or nobody has asked.
func (x *IndexCheck) Faults(keys *TableCheck) (out []string) {
	add := func(n int64, format string, args ...any) {
		if n != 0 {
			out = append(out, fmt.Sprintf(format, args...))
		}
	}
	add(x.Missing, "%d of %d rows have no entry, such as %s", x.Missing, x.Rows, x.First)
	add(x.Wrong, "%d of %d rows have the entry of another vector, such as %s", x.Wrong, x.Rows, x.First)
	add(x.Extra, "%d entries have no row", x.Extra)
	if x.Stale {
		out = append(out, "the in-memory index differs from the stored entries")
	}
	switch {
	case keys == nil || x.Filling:
	case keys.Rows != x.Keys:
		out = append(out, fmt.Sprintf("the global index has %d keys where the table has %d", keys.Rows, x.Keys))
	case keys.Sum != x.KeySum && keys.Sum+keys.SumToValues != x.KeySum+x.KeySumToValues:
		out = append(out, "the global index has different keys than the table")
	}
	return out
}

// Add takes what was found on another shard.
func (c *TableCheck) Add(o TableCheck) {
	c.Rows += o.Rows
	c.Sum += o.Sum
	c.SumToValues += o.SumToValues
	c.Dangling, c.FirstDangling = c.Dangling+o.Dangling, cmp.Or(c.FirstDangling, o.FirstDangling)
	for _, x := range o.Indexes {
		*c.Index(x.OID) = c.Index(x.OID).plus(x)
	}
}

// Index finds what is known of an index, nothing at first.
func (c *TableCheck) Index(oid types.OID) *IndexCheck {
	for i := range c.Indexes {
		if c.Indexes[i].OID == oid {
			return &c.Indexes[i]
		}
	}
	c.Indexes = append(c.Indexes, IndexCheck{OID: oid})
	return &c.Indexes[len(c.Indexes)-1]
}

func (x IndexCheck) plus(o IndexCheck) IndexCheck {
	if x.First == "" {
		x.First = o.First
	}
	x.Filling, x.Stale = x.Filling || o.Filling, x.Stale || o.Stale
	x.Rows += o.Rows
	x.Missing += o.Missing
	x.Wrong += o.Wrong
	x.Extra += o.Extra
	x.Keys += o.Keys
	x.KeySum += o.KeySum
	x.KeySumToValues += o.KeySumToValues
	return x
}

// SumRow is one row's part of a sum over rows in any order, by its stored form.
func SumRow(stored []byte) uint64 { return types.HashValue(types.Bytes(stored)) }

// SumValues is SumRow for the entry of a global index. Equal values have equal sums however they are stored, as with the
// padding of character(n) or, by release 0.6.0, without it.
func SumValues(entry types.Row) uint64 { return SumRow(KeyID(entry)) }
