// Package relay sends a client's statement whole to the one shard that can answer it, instead of splitting it into
// fragments. The shard runs it as a standalone server would, with its CTEs, triggers, functions, policies
// and cascades, so it takes one round trip.
//
// A router's connection is a superuser's, and a shard has only a part of the cluster's state. These rules
// make up for that:
//
//   - The shard's session takes on the client's role and settings from a [Request], for one statement.
//   - It refuses at run time whatever no shard can do alone: [Scope] says what a plan needs. It then
//     undoes the statement, and the router runs it by its usual plan. No exception handler sees a refusal.
//   - It refuses a plan unless it owns the units of all rows that the plan depends on, by plan.Query.Confinement.
//     It also refuses to write a row of another unit, or one whose entry in a global index would change.
//   - What the router's session must learn comes back in a [Report].
//
// The router chooses the shard by the confinement of its own plan. For a statement that only calls functions, and for
// a [Command], it guesses, and the shard corrects it with [Elsewhere]. Only the number of round trips depends on that choice.
//
// Sequences stay with the router, which holds blocks of their values. It lends some with the request, and
// takes back those that were not used, so a session's values ascend whichever way its statements go.
// [Memory] learns how many a statement needs, and which statements are refused.
//
// session/relay.go has the client's side. session/relayed.go and shard/engine_relayed.go have the shard's.
// router/tx_relay_target.go chooses the shard, and router/tx_relay.go lends and sends.
package relay

import (
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/types"
)

// ReportParameter is the parameter in which a shard sends a Report that is not empty.
const ReportParameter = "helios.relayed"

// Request is what a shard needs of the client's session.
type Request struct {
	ID       uint64    `json:"id"`             // the Report repeats it
	Home     types.OID `json:"home,omitempty"` // ignored; routers of release 0.7.0 send it
	PID      uint32    `json:"pid"`
	TxnStart int64     `json:"txn"` // microseconds since 1970, like Now
	Now      int64     `json:"now"`
	ReadOnly bool      `json:"readOnly,omitempty"`
	// Reads says that the router sends the statement as a read: outside the transaction, and perhaps twice.
	Reads bool `json:"reads,omitempty"`
	// Fixed says that the transaction has one snapshot, at which the statements of routines read too.
	Fixed bool `json:"fixed,omitempty"`
	// OutsideBlock says that the statement is a Command, and that its client is in no transaction block.
	OutsideBlock bool `json:"outsideBlock,omitempty"`
	// Gated are the tables whose users must first queue behind a LOCK TABLE, on the router.
	Gated []types.OID `json:"gated,omitempty"`
	Loans []Loan      `json:"loans,omitempty"`
	// Temporary names the session's temporary relations, if the statement has Statement.LooksUpNames.
	Temporary []string `json:"temporary,omitempty"`

	Settings string `json:"-"` // the session's, as a JSON object
}

// Loan is the next values of a sequence.
type Loan struct {
	Sequence types.OID `json:"sequence"`
	Values   []int64   `json:"values"`
}

// String returns the request as shardproto.Context.Relay has it. The settings follow on their own line,
// because they rarely change and both sides cache them.
func (r *Request) String() string {
	head, _ := json.Marshal(r) // it has only numbers and strings
	return string(head) + "\n" + r.Settings
}

// ParseRequest reads what String wrote.
func ParseRequest(text string) (r Request, err error) {
	head, settings, _ := strings.Cut(text, "\n")
	if err := jsonv2.Unmarshal([]byte(head), &r, jsonv2.RejectUnknownMembers(true)); err != nil {
		return r, types.Errorf("22023", "invalid request to relay a statement: %w", err)
	}
	r.Settings = settings
	return r, nil
}

// Report is what a relayed statement has done beside its result. It is also sent after an error.
type Report struct {
	ID uint64 `json:"id"`
	// Draws are the loans that were used, the one of lastval last.
	Draws []Draw `json:"draws,omitempty"`
	// Lacks is the sequence whose loan was too small, if the statement was refused for that.
	Lacks types.OID `json:"lacks,omitempty"`
	// Transient says that the reason of a refusal is not in the statement, and may be gone next time.
	Transient bool `json:"transient,omitempty"`
	// Locks are the table locks that routines have taken in a transaction block.
	Locks []Lock `json:"locks,omitempty"`
	// Changes count the rows that routines have changed, and those of partitions.
	Changes []Change `json:"changes,omitempty"`
}

// Draw says how many values of a loan were used, and the sequence's currval.
type Draw struct {
	Sequence types.OID `json:"sequence"`
	Count    int       `json:"count"`
	Current  int64     `json:"current"`
}

// Lock is a table lock that the client's session now holds.
type Lock struct {
	Table types.OID      `json:"table"`
	Mode  tablelock.Mode `json:"mode"`
}

// Change counts rows for a table's statistics.
type Change struct {
	Table types.OID `json:"table"`
	Kind  string    `json:"kind"` // as plan.Query.Kind
	Rows  int64     `json:"rows"`
}

// Empty reports whether there is nothing to send.
func (r *Report) Empty() bool {
	return len(r.Draws)+len(r.Locks)+len(r.Changes) == 0 && r.Lacks == 0 && !r.Transient
}

func (r *Report) String() string {
	text, _ := json.Marshal(r) // it has only numbers and words
	return string(text)
}

// Used returns how many values of a sequence were drawn.
func (r *Report) Used(sequence types.OID) int {
	for _, d := range r.Draws {
		if d.Sequence == sequence {
			return d.Count
		}
	}
	return 0
}

// ParseReport reads the value of ReportParameter. One that answers another request gives an empty report.
func ParseReport(text string, request uint64) (r Report, err error) {
	if !strings.HasPrefix(text, (&Report{ID: request}).head()) {
		return r, nil
	}
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		return Report{}, types.Errorf("08P01", "invalid report of a relayed statement: %w", err)
	}
	return r, nil
}

// head is how the text of a report that is not empty begins.
func (r *Report) head() string { return `{"id":` + strconv.FormatUint(r.ID, 10) + "," }

// Refusal returns the error by which a shard hands a statement back.
func Refusal(why string) *types.Error {
	return types.Errorf(shardproto.NotRelayed, "the statement cannot run on one shard: it %s", why)
}

// IsRefusal reports whether err is a Refusal.
func IsRefusal(err error) bool { return err != nil && types.CodeOf(err) == shardproto.NotRelayed }

// Anywhere is the unit that leaves the choice of the shard to the router, which prefers one that the transaction has
// written on.
var Anywhere = placement.Unit{N: math.MaxUint32}

const (
	whyElsewhere = "needs a unit of another shard"
	unitFormat   = "%d/%d"
)

// Elsewhere returns the Refusal of a statement that needs a unit which the shard does not own.
func Elsewhere(u placement.Unit) *types.Error {
	return Refusal(whyElsewhere).WithDetail(unitFormat, u.Space, u.N)
}

// UnitOf returns the unit that an error of Elsewhere names; ok is false for any other.
func UnitOf(err error) (u placement.Unit, ok bool) {
	if !IsRefusal(err) || !strings.HasSuffix(types.AsError(err).Message, whyElsewhere) {
		return u, false
	}
	_, err = fmt.Sscanf(types.AsError(err).Detail, unitFormat, &u.Space, &u.N)
	return u, err == nil
}

// Call is one execution of a relayed statement on the router. The session fills the first fields, and
// the router the others.
type Call struct {
	*Statement
	Key     Key
	Alone   bool // the statement is all of its transaction
	Request Request
	// Wanted is how many values of each sequence to lend. The router raises it when the shard lacks some.
	Wanted map[types.OID]int
	// Unit is one of the shard to ask. It begins as the unit of the session's last statement.
	Unit placement.Unit

	guess guess

	Heard   bool // the shard has answered the last attempt, perhaps with an error
	Rows    int64
	Report  Report
	Notices []*types.Error
}

// IsHeld is Statement.Held for this attempt. Beside temporary relations, a lookup for any row may cause a refusal.
func (c *Call) IsHeld() bool { return c.Held || c.Request.Temporary != nil }

// HandBack returns the Refusal of a router that does not send the statement, for a reason that may pass.
func (c *Call) HandBack(why string) error {
	c.Heard, c.Report.Transient = true, true
	return Refusal(why)
}

// guess is how a Call without routes has found its unit.
type guess struct {
	candidates []placement.Unit
	chosen     int  // the position of the candidate that is tried; beyond them, Call.Unit stays as it began
	open       bool // a shard may still correct it
}

// Guess sets c.Unit to the candidate that was right the last time, or else to the first.
func (c *Call) Guess(candidates []placement.Unit) {
	c.guess.candidates, c.guess.open = candidates, true
	if c.guess.chosen < len(candidates) {
		c.Unit = candidates[c.guess.chosen]
	}
}

// Redirect corrects a guess by the unit that a shard has missed, and reports whether the statement is to be sent there.
func (c *Call) Redirect(u placement.Unit) bool {
	if !c.guess.open {
		return false
	}
	if c.guess.chosen = slices.Index(c.guess.candidates, u); c.guess.chosen < 0 {
		c.guess.chosen = len(c.guess.candidates)
	}
	c.Unit, c.guess.open = u, false
	return true
}
