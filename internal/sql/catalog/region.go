package catalog

import (
	"math/bits"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// Region describes a database that other regions write too. It is never changed in place.
type Region struct {
	Number int    `json:"number"`           // from 0
	Stride int    `json:"stride"`           // the greatest number of regions
	Trunk  bool   `json:"trunk,omitempty"`  // only the trunk changes the schema by itself
	Tables uint64 `json:"tables,omitempty"` // how many tables have been given an identity
}

// MaxRegions bounds Region.Stride: hidden row ids have four bits to spare.
const MaxRegions = 16

// RegionTable identifies a table in all regions, whose OIDs differ.
type RegionTable struct {
	ID         uint64 `json:"id"`
	Generation int    `json:"generation,omitempty"` // counts conversions of columns and changes of the primary key
}

// RegionOf returns the region that a relation belongs to, or nil.
func (c *Catalog) RegionOf(r *Relation) *Region {
	if d, ok := c.DatabaseByOID(r.Database); ok {
		return d.Region
	}
	return nil
}

// Stripes returns among how many regions the values of sequences are divided. r may be nil.
func (r *Region) Stripes() int64 {
	if r == nil {
		return 1
	}
	return int64(r.Stride)
}

// Owns reports whether a value of a sequence is for this region to hand out. r may be nil.
func (r *Region) Owns(s *Sequence, value int64) bool {
	if r == nil {
		return true
	}
	n := r.Stripes()
	return (value/s.Increment%n+n)%n == int64(r.Number)
}

// Draw calls next until it returns a value that the region owns. r may be nil.
func (r *Region) Draw(sequence *Relation, next func() (int64, error)) (int64, error) {
	for range 1024 * r.Stripes() { // concurrent callers take values in between
		if v, err := next(); err != nil || r.Owns(sequence.Sequence, v) {
			return v, err
		}
	}
	return 0, types.Errorf("2200H", "nextval: sequence %q has fewer values than there can be regions", sequence.Name)
}

// RowID makes a hidden row id unique among regions. r may be nil.
func (r *Region) RowID(local int64) int64 {
	if r == nil {
		return local
	}
	return local ^ int64(bits.Reverse64(uint64(r.Number)))
}

// RegionState reports whether a relation is one of the tables in which a region keeps its state.
func (r *Relation) RegionState() bool { return r.Schema == "helios" && !r.Virtual && !r.Hidden }

// ConflictOptions are the table options that say how concurrent changes of a row are merged.
type ConflictOptions struct {
	Strategy             string   // "" for the default
	Home, Counters, Sets []string // columns; at most one is Home
	Resolve              string   // a SET list, or the name of a Go function
}

// IsConflictOption reports whether an option is one of them.
func IsConflictOption(o sql.Option) bool {
	return o.Namespace == "helios" && slices.Contains([]string{"conflict", "home_column", "counters", "sets", "resolve"}, o.Name)
}

// ParseConflictOptions reads them from a table's options. An option of one strategy implies it.
func ParseConflictOptions(options []sql.Option) (c ConflictOptions, err error) {
	for _, o := range options {
		if !IsConflictOption(o) {
			continue
		}
		if o.Value == nil {
			return c, types.Errorf("22023", "parameter %q needs a value", "helios."+o.Name)
		}
		strategy := "merge"
		switch value := strings.TrimSpace(*o.Value); o.Name {
		case "conflict":
			if strategy = strings.ToLower(value); !slices.Contains([]string{"last_write_wins", "branch_wins", "merge", "custom"}, strategy) {
				err = wish("last_write_wins, branch_wins, merge or custom")
			}
		case "home_column":
			strategy = "branch_wins"
			if c.Home, err = splitIdents(value); len(c.Home) != 1 {
				err = wish("the name of one column")
			}
		case "counters":
			c.Counters, err = splitIdents(value)
		case "sets":
			c.Sets, err = splitIdents(value)
		case "resolve":
			strategy, c.Resolve = "custom", value
		}
		if err != nil {
			return c, badValue(o, err.Error())
		}
		if c.Strategy != "" && c.Strategy != strategy {
			return c, types.Errorf("22023", "options of the conflict strategies %s and %s cannot be combined", c.Strategy, strategy).
				WithHint("RESET the options of the former strategy first.")
		}
		c.Strategy = strategy
	}
	if c.Strategy == "custom" && c.Resolve == "" {
		return c, types.Errorf("22023", "the conflict strategy custom needs helios.resolve")
	}
	return c, nil
}
