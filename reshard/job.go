// Package reshard moves slots and cells between shards while clients work: the plan, the
// job document, and the state machine of one move as a step function. It does no I/O: a
// driver turns effects into calls on shards and the control store, and answers into
// events.
//
// # A move
//
//	planned → copying → verifying → sealed → drained → flipped → cleaning → done
//	   └─────────┴──────────┴──────────┴─────────┴──→ aborting → aborted
//
// The target copies all versions of the moving units above the garbage horizon, and follows the source's log.
// When both digests agree, the source seals the units: new writes to them wait, and reads continue. When the
// target has applied everything up to the seal, and the digests of the changes since also agree, the source
// logs that it serves no more fresh reads. Then comes the cutover (state flipped): one compare-and-set in the
// control store makes the target the owner. That is the commit point, after which a move cannot be aborted. A
// seal that outlasts its deadline is lifted, and tried again later.
//
// # Files
//
// job.go has the stored job, and goal.go what it is to achieve. plan.go plans moves by weight, balance.go by
// measured size or load, and split.go divides large ones. machine.go is the state machine of a move, and
// manager.go runs it for each move of a job. schedule.go chooses the moves that run side by side, and
// estimate.go derives the time left.
package reshard

import (
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
)

// Unit is the smallest part of the data that moves. If Space is 0, it is hash slot N. Otherwise it is range or cell
// N of the table that Space identifies.
type Unit struct {
	Space uint32 `json:"space,omitempty"`
	N     uint32 `json:"n"`
}

// State is the stage that a move or job has reached.
type State string

// States of a move, and of a job: a job is copying until all its moves have ended.
const (
	Planned   State = "planned"
	Copying   State = "copying"
	Verifying State = "verifying"
	Sealed    State = "sealed"
	Drained   State = "drained"
	Flipped   State = "flipped"
	Cleaning  State = "cleaning"
	Done      State = "done"
	Aborting  State = "aborting"
	Aborted   State = "aborted"
)

// Ended reports whether the state is final.
func (s State) Ended() bool { return s == Done || s == Aborted }

// Job is one resharding operation with its moves. The driver saves it before acting on a new state, so that
// another driver can resume it.
type Job struct {
	ID       uint64            `json:"id"`
	Target   int               `json:"target"` // shards afterwards
	Streams  int               `json:"streams"`
	State    State             `json:"state"`
	Abort    bool              `json:"abort,omitempty"` // an operator has asked for an abort
	Error    string            `json:"error,omitempty"`
	Started  time.Time         `json:"started"`
	Finished time.Time         `json:"finished,omitzero"`
	Shards   []cluster.ShardID `json:"shards"` // all shards afterwards
	Moves    []Move            `json:"moves"`

	Goal   Goal `json:"goal,omitzero"`
	Paused bool `json:"paused,omitempty"` // set by operators, like Abort and Limit
	Limit  Rate `json:"limit,omitempty"`

	// Parallel lets moves run side by side. It needs protocol version 15, because an earlier driver would
	// resume only one of them.
	Parallel bool `json:"parallel,omitempty"`

	// A Parallel job notes when its current pause began, and how long the earlier ones took.
	PausedAt time.Time `json:"paused_at,omitzero"`
	PausedMS int64     `json:"paused_ms,omitempty"`
}

// Adaptive reports whether the job adapts its copy rate to the latency of each shard's clients. A Parallel job does
// so unless the operator has set a limit.
func (j *Job) Adaptive() bool { return j.Parallel && j.Limit == 0 }

// Move is a batch of units that is transferred from one shard to another, with one cutover.
type Move struct {
	ID      int             `json:"id"`
	From    cluster.ShardID `json:"from"`
	To      cluster.ShardID `json:"to"`
	Units   []Unit          `json:"units"`
	Epochs  []uint32        `json:"epochs,omitempty"` // of Units, before they were sealed
	State   State           `json:"state"`
	Floor   hlc.Timestamp   `json:"floor,omitempty"` // when the source logged that it serves no more fresh reads
	Rows    int64           `json:"rows"`
	Bytes   int64           `json:"bytes"`
	Size    int64           `json:"size,omitempty"`     // of the units on disk when planned, in a Parallel job
	CopyMS  int64           `json:"copy_ms,omitempty"`  // until the target had logged all versions; 0 before
	PauseMS int64           `json:"pause_ms"`           // from the seal to the cutover; 0 before that
	Sealed  time.Time       `json:"sealed_at,omitzero"` // when the source was last asked to seal
	Retries int             `json:"retries"`
	Error   string          `json:"error,omitempty"`
}

// begun reports whether any move is in a state other than Planned or Aborted.
func (j *Job) begun() bool {
	return slices.ContainsFunc(j.Moves, func(m Move) bool { return m.State != Planned && m.State != Aborted })
}

// Progress returns the number of completed moves and of all moves, and the rows and bytes copied. Aborted
// moves do not count as completed.
func (j *Job) Progress() (done, total int, rows, bytes int64) {
	for _, m := range j.Moves {
		if m.State == Done {
			done++
		}
		rows, bytes = rows+m.Rows, bytes+m.Bytes
	}
	return done, len(j.Moves), rows, bytes
}
