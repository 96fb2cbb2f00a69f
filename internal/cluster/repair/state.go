package repair

import (
	"context"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
)

// Step is one part of a repair.
type Step string

// The steps, in their order.
const (
	Catalog       Step = "catalog"
	References    Step = "reference tables"
	Sequences     Step = "sequences"
	GlobalIndexes Step = "global indexes"
	Constraints   Step = "constraints"
)

// Steps lists the steps in their order.
var Steps = []Step{Catalog, References, Sequences, GlobalIndexes, Constraints}

// Result is what became of a Finding.
type Result string

// The results.
const (
	Equal     Result = "equal"        // nothing is wrong; only a check reports these
	Planned   Result = "to repair"    // a repair would mend it
	Repaired  Result = "repaired"     // it is mended
	Conflict  Result = "conflict"     // a person has to decide
	Unchecked Result = "not compared" // the Detail says why
)

// Finding is what a step has found of one object. It holds no value of a row, because it is stored
// outside that row's zone.
type Finding struct {
	Step     Step   `json:"step"`
	Result   Result `json:"result"`
	Database string `json:"database,omitempty"`
	Table    string `json:"table,omitempty"`
	Name     string `json:"name,omitempty"` // of an index, constraint, column or sequence
	Rows     int64  `json:"rows,omitempty"`
	Detail   string `json:"detail,omitempty"`
	Inspect  string `json:"inspect,omitempty"` // a query that shows the rows of a conflict

	// Once marks a conflict that no later repair can find again. It stays listed until an operator's repair.
	Once  bool      `json:"once,omitempty"`
	Found time.Time `json:"found,omitzero"`
}

// same reports whether two findings differ at most in their rows and time.
func (f Finding) same(other Finding) bool {
	f.Rows, f.Found = other.Rows, other.Found
	return f == other
}

// Loss names a lossy promotion. The founder tells a shard from a former one with its number.
type Loss struct {
	Shard   cluster.ShardID `json:"shard"`
	Founder uint64          `json:"founder"`
	Term    uint32          `json:"term"`
}

// State is the control store's document of repairs.
type State struct {
	Reconciled []Loss                     `json:"reconciled,omitempty"` // the last loss of each shard that a repair has covered
	Running    []Loss                     `json:"running,omitempty"`    // those that the unfinished repair covers
	Step       Step                       `json:"step,omitempty"`       // that it has reached
	Error      string                     `json:"error,omitempty"`      // of its last attempt
	Conflicts  []Finding                  `json:"conflicts,omitempty"`
	Restoring  map[cluster.ShardID]uint64 `json:"restoring,omitempty"` // the point of each unfinished restore
}

// conflictsMax bounds the listed conflicts, so that the State fits a document.
const conflictsMax = 500

func stateDoc(store consensus.Store) consensus.Doc[State] {
	return consensus.At[State](store, "repair")
}

// pending returns those of the losses that no repair has covered.
func (s *State) pending(losses []Loss) []Loss {
	return slices.DeleteFunc(slices.Clone(losses), func(l Loss) bool { return slices.Contains(s.Reconciled, l) })
}

// passed reports whether a step is done for all the losses.
func (s *State) passed(step Step, losses []Loss) bool {
	beyond := slices.Index(Steps, s.Step) > slices.Index(Steps, step)
	return !slices.ContainsFunc(s.pending(losses), func(l Loss) bool { return !beyond || !slices.Contains(s.Running, l) })
}

// list replaces the conflicts of a step by those among found. Those that cannot be found again stay.
func (s *State) list(step Step, found []Finding, now time.Time) {
	s.Conflicts = slices.DeleteFunc(s.Conflicts, func(c Finding) bool {
		return c.Step == step && (!c.Once || slices.ContainsFunc(found, c.same))
	})
	s.add(found, now)
}

// add lists the conflicts among found. It adds up those that differ only in their rows.
func (s *State) add(found []Finding, now time.Time) {
	for _, f := range found {
		i := slices.IndexFunc(s.Conflicts, f.same)
		switch f.Found = now; {
		case f.Result != Conflict:
		case i >= 0:
			s.Conflicts[i].Rows += f.Rows
		case len(s.Conflicts) < conflictsMax:
			s.Conflicts = append(s.Conflicts, f)
		}
	}
}

// lossesOf reads the last lossy promotion of each serving shard. A single shard loses whole
// transactions, and leaves nothing to reconcile.
func lossesOf(ctx context.Context, store consensus.Store, m *cluster.Map) (losses []Loss, err error) {
	if len(m.Shards) < 2 {
		return nil, nil
	}
	for _, s := range m.Shards {
		lease, _, err := consensus.Lease[ha.Lease](store, s.ID).Load(ctx)
		if err != nil {
			return nil, err
		}
		// A standby can mark a term as lossy before it begins. If a repair counted that as done, it would miss
		// the loss of the promotion that then begins the term.
		if s.Serves() && lease.Lossy != 0 && lease.Lossy <= lease.Term {
			losses = append(losses, Loss{s.ID, lease.Founder, lease.Lossy})
		}
	}
	return losses, nil
}

// Status is what operators see of repairs.
type Status struct {
	State
	Pending []Loss
}

// ReadStatus reads the Status of the cluster with map m.
func ReadStatus(ctx context.Context, store consensus.Store, m *cluster.Map) (Status, error) {
	losses, err := lossesOf(ctx, store, m)
	if err != nil {
		return Status{}, err
	}
	state, _, err := stateDoc(store).Load(ctx)
	return Status{state, state.pending(losses)}, err
}

// terms changes whenever a shard gets another primary, and so with every loss.
func terms(m *cluster.Map) (sum uint64) {
	for _, s := range m.Shards {
		sum += uint64(s.Term) + uint64(s.ID)<<32
	}
	return sum
}
