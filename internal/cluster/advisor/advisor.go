package advisor

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/monitor/workload"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Input is what the advice rests on.
type Input struct {
	Catalog    *catalog.Catalog // of one database, with its statistics
	Statements []workload.Statement
	// CountsChanges says that Statements has the changes of all columns. Otherwise a key that a statement
	// sets is assumed to change.
	CountsChanges bool
	// Shards is the size of the cluster. Below two the advice is for assumedShards.
	Shards int
	// ReferenceBytes lowers the size up to which a table may become a reference table; 0 leaves it.
	ReferenceBytes int64
	// Reserve is builtin.Context.Reserve: planning takes from the memory that all statements share.
	Reserve func(bytes int64) error
}

// assumedShards is the least size of a cluster for which statements are priced. A key outlasts the cluster that it
// was chosen in, and a statement that asks all shards gets dearer with each that is added.
const assumedShards = 4

// Advisor judges the tables of one database. It is for one goroutine, and its results are void once Err
// returns an error.
type Advisor struct {
	planner
	referenceBytes float64
	countsChanges  bool

	tables  []*table             // the largest first
	byOID   map[types.OID]*table // also by those of their partitions
	linked  sets[column]         // columns that hold the same kind of value
	settled layout               // the moves that have been accepted
}

// New analyzes the statements of a database. It leaves out those that no longer bind.
func New(ctx context.Context, in Input) (*Advisor, error) {
	a := &Advisor{byOID: map[types.OID]*table{}, linked: sets[column]{}, settled: layout{}, referenceBytes: referenceBytes}
	a.countsChanges = in.CountsChanges
	if in.ReferenceBytes > 0 {
		a.referenceBytes = min(a.referenceBytes, float64(in.ReferenceBytes))
	}
	var err error
	if a.planner, err = newPlanner(ctx, in.Catalog, in.Shards, in.Reserve); err != nil {
		return nil, err
	}
	a.addTables()
	a.addStatements(workload.Merge(in.Statements))
	return a, a.Err()
}

// Err returns why planning has stopped, if it has: the context is done, or memory was refused.
func (a *Advisor) Err() error { return context.Cause(a.ctx) }

// Move gives a table another placement.
type Move struct {
	Table    *catalog.Relation // a partitioned table stands for its partitions
	Strategy catalog.Strategy
	Options  string // as helios.alter_placement takes them
	Reason   string
	// Candidates are the placements that were compared, the chosen one first. A table that moves for the sake
	// of another has none.
	Candidates []Candidate

	table  *table
	option *option
}

// Candidate is a placement of a table with its predicted effects, if related tables are placed to suit it.
type Candidate struct {
	Options string `json:"options"`
	// RoundTrips and Shards are means over the calls of the table's statements; 0 if there are none. Shards
	// counts a shard once for each request.
	RoundTrips float64 `json:"round_trips"`
	Shards     float64 `json:"shards_asked"`
	// Skew is the rows of the fullest shard over the mean; 0 if unknown or if the rows are not divided.
	Skew float64 `json:"skew"`
	Veto string  `json:"veto,omitempty"`
	// Present marks the placement that the table has. Decisions do not store it.
	Present bool `json:"-"`
}

// Larger returns the tables that have at least so many bytes, the largest first.
func (a *Advisor) Larger(bytes int64) (oids []types.OID) {
	for _, t := range a.tables {
		if t.bytes >= float64(bytes) {
			oids = append(oids, t.rel.OID)
		}
	}
	return oids
}

// Read reports whether a recorded statement that writes nothing uses a table.
func (a *Advisor) Read(oid types.OID) bool { return a.byOID[oid] != nil && a.byOID[oid].read }

// Used reports whether a recorded statement uses a table other than by plainly inserting into it, as a load does.
func (a *Advisor) Used(oid types.OID) bool { return a.byOID[oid] != nil && a.byOID[oid].used }

// Spread returns the moves that spread a table which cannot stay as it is, with those of the related tables for
// which mayMove is true, in the order in which to make them. Later calls take these moves for granted, and
// move none of their tables again.
func (a *Advisor) Spread(oid types.OID, mayMove func(*catalog.Relation) bool) []Move {
	t := a.byOID[oid]
	if t == nil || a.settled[t] != nil {
		return nil
	}
	moves, _ := a.newSearch(t, automatic, mayMove).run(true)
	a.accept(moves)
	return moves
}

// Improve is Spread for a table that may stay. It returns moves only if they are clearly cheaper and repay
// their copies. It takes nothing for granted.
func (a *Advisor) Improve(oid types.OID, mayMove func(*catalog.Relation) bool) []Move {
	t := a.byOID[oid]
	if t == nil || a.settled[t] != nil {
		return nil
	}
	moves, _ := a.newSearch(t, automatic, mayMove).run(false)
	return moves
}

func (a *Advisor) accept(moves []Move) {
	for _, m := range moves {
		a.settled[m.table] = m.option
	}
}

// Proposal is a better placement for a table that its user has placed, or for one of its partitions.
type Proposal struct {
	Table   string // qualified and quoted
	Options string
	Reason  string
	// Calls counts the recent executions of statements that use the table. Now and Then are the shares of
	// them that ask one shard: as placed today, and after all proposals.
	Calls     float64
	Now, Then float64
}

// SQL returns the statement that carries out the proposal online.
func (p Proposal) SQL() string {
	return "CALL helios.alter_placement(" + sql.QuoteLiteral(p.Table) + ", " + sql.QuoteLiteral(p.Options) + ")"
}

// Comparison is the candidates of a table, the best first.
type Comparison struct {
	Table      string // qualified and quoted
	Candidates []Candidate
}

// Advise returns the proposals for the tables that users have placed, and the candidates of every table that
// recorded statements use. It has none for placement by range or zone, whose reasons statements do not show.
func (a *Advisor) Advise() (proposals []Proposal, compared []Comparison) {
	var all []Move
	for _, t := range a.tables {
		if s := t.present.strategy; len(t.calls) == 0 || s == catalog.Range || s == catalog.Geo {
			continue
		}
		s := a.newSearch(t, advised, func(rel *catalog.Relation) bool { return a.byOID[rel.OID].isUsers() })
		moves, candidates := s.run(false)
		if compared = append(compared, Comparison{qualified(t.rel), candidates}); t.isUsers() && a.settled[t] == nil {
			a.accept(moves)
			all = append(all, moves...)
		}
	}
	for _, m := range all {
		now, then := a.costOf(m.table.calls, layout{}), a.costOf(m.table.calls, a.settled)
		for _, leaf := range m.table.leaves {
			proposals = append(proposals, Proposal{
				Table: qualified(leaf), Options: m.Options, Reason: m.Reason,
				Calls: now.calls, Now: now.perCall(now.oneShard), Then: then.perCall(then.oneShard),
			})
		}
	}
	slices.SortFunc(proposals, func(x, y Proposal) int { return cmp.Compare(x.Table, y.Table) })
	return proposals, compared
}

func qualified(rel *catalog.Relation) string { return sql.Name{rel.Schema, rel.Name}.String() }

// describe compares the predicted costs of the statements of a table.
func describe(chosen, other cost, otherName string) string {
	return fmt.Sprintf("On average its statements then take %.2f round trips and ask %.2f shards, against %.2f and %.2f %s.",
		chosen.perCall(chosen.trips), chosen.perCall(chosen.requests), other.perCall(other.trips), other.perCall(other.requests), otherName)
}
