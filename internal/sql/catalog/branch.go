package catalog

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// Branch describes a database whose tables began as copy-on-write clones of another's. It is never
// changed in place. The maps go by the branch's OIDs, and keep objects that it has dropped.
type Branch struct {
	Parent      types.OID                 `json:"parent"`
	At          uint64                    `json:"at,omitempty"` // the branch point; 0 between a merge and the new start
	Tables      map[types.OID]BranchTable `json:"tables,omitempty"`
	Indexes     map[types.OID]types.OID   `json:"indexes,omitempty"`     // the storage ids of the parent's
	Sequences   map[types.OID]types.OID   `json:"sequences,omitempty"`   // those that draw from the parent's, with its storage id
	Definitions []BranchDefinition        `json:"definitions,omitempty"` // what a merge replays
	NextOID     types.OID                 `json:"nextOID,omitempty"`     // the parent's objects from it on are younger than the branch; 0 if unknown
	Replaceable map[string]uint64         `json:"replaceable,omitzero"`  // Catalog.ReplaceableFingerprints at the branch point; nil if unknown
}

// BranchTable is a table at the branch point.
type BranchTable struct {
	Base            types.OID `json:"base"`              // the parent's table
	Storage         StorageID `json:"storage,omitempty"` // of the parent's table at the branch point; 0 stands for Base
	Name            sql.Name  `json:"name"`
	Columns         []Column  `json:"columns,omitempty"` // absent for a hidden table
	Key             []int16   `json:"key,omitempty"`
	Fingerprint     uint64    `json:"fingerprint"`
	BaseFingerprint uint64    `json:"baseFingerprint"`
	Rebuilt         bool      `json:"rebuilt,omitempty"` // by a repair: some shard lacks its rows at the branch point
}

// BaseStorage returns the storage id of the inherited rows.
func (t BranchTable) BaseStorage() StorageID { return cmp.Or(t.Storage, StorageID(t.Base)) }

// BranchDefinition is a statement that changed a branch's schema.
type BranchDefinition struct {
	Statement  string            `json:"statement"`
	Role       string            `json:"role"`
	SearchPath []string          `json:"searchPath,omitempty"`
	Settings   map[string]string `json:"settings,omitempty"` // by which its constants were read
	Rest       string            `json:"rest,omitempty"`     // the part of an ALTER TABLE that is applied next, and not logged again
}

// Relation returns enough of the table's definition to decode inherited rows.
func (t BranchTable) Relation() (*Relation, error) {
	r := &Relation{Schema: t.Name[0], Name: t.Name[1], Kind: KindTable, Columns: slices.Clone(t.Columns), PrimaryKey: &Index{}}
	for _, num := range t.Key {
		r.PrimaryKey.Keys = append(r.PrimaryKey.Keys, IndexKey{Column: num})
	}
	return r, r.parse()
}

// Fingerprint summarizes a table's name, columns, constraints, indexes, triggers, policies and partition bound. It is stored.
func (r *Relation) Fingerprint() uint64 {
	h := xxhash.New()
	fmt.Fprintf(h, "%q %q", r.Schema, r.Name)
	for _, c := range r.Columns {
		fmt.Fprintf(h, " c%q %d %d %t %q", c.Name, c.Type.OID, c.Type.Mod, c.NotNull, c.Default)
	}
	for _, c := range r.Constraints {
		fmt.Fprintf(h, " k%q %q", c.Name, c.Expr)
	}
	for _, x := range r.Indexes {
		fmt.Fprintf(h, " i%q", x.Name)
	}
	for _, t := range r.Triggers {
		fmt.Fprintf(h, " t%q", t.Name)
	}
	for _, p := range r.Policies {
		fmt.Fprintf(h, " p%q %q %q", p.Name, p.Using, p.Check)
	}
	if p := r.Partition; p != nil {
		fmt.Fprintf(h, " b%t %x %x %x %d %d", p.Default, p.From, p.To, p.In, p.Modulus, p.Remainder)
	}
	return h.Sum64()
}

// ReplaceableFingerprints summarizes the database's functions and views by kind and name, without OIDs.
// The result is stored.
func (c *Catalog) ReplaceableFingerprints() map[string]uint64 {
	all := map[string]uint64{}
	for _, f := range c.Functions() {
		h := xxhash.New()
		fmt.Fprintf(h, "%q %q %q %t %c %t %t", f.Language, f.Source, c.TypeText(f.Result, nil), f.SetOf, f.Volatility, f.Strict, f.Definer)
		for _, p := range f.Params {
			fmt.Fprintf(h, " p%q %q", p.Name, p.Default)
		}
		for _, s := range f.Settings {
			fmt.Fprintf(h, " s%q %q", s.Name, s.Value)
		}
		all["function "+c.Signature(f, nil)] = h.Sum64()
	}
	for r := range c.Relations() {
		if r.Kind == KindView && r.OID >= types.FirstUserOID && !r.Local() {
			all["view "+sql.QuoteIdent(r.Schema)+"."+sql.QuoteIdent(r.Name)] = xxhash.Sum64String(r.View)
		}
	}
	return all
}

// BranchOf returns the branch that a relation belongs to, or nil.
func (c *Catalog) BranchOf(r *Relation) *Branch {
	if d, ok := c.DatabaseByOID(r.Database); ok {
		return d.Branch
	}
	return nil
}

// BaseOf returns the table from which a branch's table inherits rows, or 0.
func (c *Catalog) BaseOf(r *Relation) types.OID {
	if b := c.BranchOf(r); b != nil {
		return b.Tables[r.OID].Base
	}
	return 0
}

// CounterOf returns the sequence whose position a sequence advances: the parent's if a branch shares
// it, and otherwise itself. The OID of the result is the storage id under which the position is kept.
func (c *Catalog) CounterOf(r *Relation) *Relation {
	if c.sharesCounter(r) {
		if counter, ok := c.Counter(c.BranchOf(r).Sequences[r.OID]); ok {
			return counter
		}
	}
	if r.Storage == 0 {
		return r
	}
	counter := *r
	counter.OID, counter.Storage = types.OID(r.Storage), 0
	return &counter
}

// NewestCounterOf is CounterOf, unless another version of the catalog has restarted the sequence since.
func (c *Catalog) NewestCounterOf(r *Relation, other *Catalog) *Relation {
	counter := c.CounterOf(r)
	if now, ok := other.ByOID(r.OID); ok && other != c && now.Sequence != nil && other.Version() > c.Version() {
		if later := other.CounterOf(now); later.OID > counter.OID {
			return later
		}
	}
	return counter
}

func (c *Catalog) sharesCounter(r *Relation) bool {
	b := c.BranchOf(r)
	return b != nil && b.Sequences[r.OID] != 0
}

// Counter finds a result of CounterOf by its OID. It also finds a sequence that was dropped while
// branches draw from it, since its position stays stored.
func (c *Catalog) Counter(oid types.OID) (*Relation, bool) {
	if r, ok := c.ByStorage(StorageID(oid)); ok {
		if r.Storage != 0 {
			r = c.CounterOf(r)
		}
		return r, true
	}
	for _, r := range c.Sharers(oid) {
		counter := *r
		counter.OID, counter.Database = oid, numberOf(c.BranchOf(r).Parent)
		return &counter, true
	}
	return nil, false
}

// MaySetSequence refuses setval in a branch if it would move the parent's sequence.
func (c *Catalog) MaySetSequence(oid types.OID) error {
	if r, ok := c.ByOID(oid); ok && c.sharesCounter(r) {
		return types.Errorf("0A000", "setval is not supported for sequence %q, which the branch shares with its parent", r.Name).
			WithHint("ALTER SEQUENCE … RESTART WITH ends the sharing.")
	}
	return nil
}

// Sharers returns the sequences of branches that draw from a sequence.
func (c *Catalog) Sharers(counter types.OID) (out []*Relation) {
	for _, s := range c.spaces {
		if s.database.Branch == nil {
			continue
		}
		for own, base := range s.database.Branch.Sequences {
			if base != counter {
				continue
			}
			if r, ok := c.ByOID(own); ok {
				out = append(out, r)
			}
		}
	}
	return out
}

// DatabaseKey is the first byte of the keys of databases.
const DatabaseKey = databaseRow

// ParseBranch returns the branch that a stored row describes, or nil.
func ParseBranch(key, value []byte) (*Branch, error) {
	r, err := parseRow(key, value)
	if err != nil || r.Database == nil {
		return nil, err
	}
	return r.Database.Branch, nil
}
