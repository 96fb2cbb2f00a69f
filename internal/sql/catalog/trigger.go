package catalog

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// TriggerType holds the bits of pg_trigger.tgtype.
type TriggerType int16

// Bits of a TriggerType. A trigger that is neither BEFORE nor INSTEAD OF is AFTER.
const (
	TriggerRow TriggerType = 1 << iota
	TriggerBefore
	TriggerInsert
	TriggerDelete
	TriggerUpdate
	TriggerTruncate
	TriggerInstead
)

// Has reports whether one of the bits is set.
func (t TriggerType) Has(bits TriggerType) bool { return t&bits != 0 }

// Timing is "BEFORE", "AFTER" or "INSTEAD OF".
func (t TriggerType) Timing() string {
	switch {
	case t.Has(TriggerBefore):
		return "BEFORE"
	case t.Has(TriggerInstead):
		return "INSTEAD OF"
	}
	return "AFTER"
}

// Level is "ROW" or "STATEMENT".
func (t TriggerType) Level() string {
	if t.Has(TriggerRow) {
		return "ROW"
	}
	return "STATEMENT"
}

// TriggerEvents are the names of the events in the order of their bits.
var TriggerEvents = []string{"INSERT", "DELETE", "UPDATE", "TRUNCATE"}

// Events names the events that are set.
func (t TriggerType) Events() []string {
	var out []string
	for i, name := range TriggerEvents {
		if t.Has(TriggerInsert << i) {
			out = append(out, name)
		}
	}
	return out
}

// Trigger is a trigger of a table or view.
type Trigger struct {
	OID      types.OID   `json:"oid"`
	Name     string      `json:"name"`
	Type     TriggerType `json:"type"`
	Enabled  byte        `json:"enabled"` // as in pg_trigger.tgenabled
	Function types.OID   `json:"function"`
	Args     []string    `json:"args,omitempty"`
	Columns  []int16     `json:"columns,omitempty"` // of UPDATE OF
	When     string      `json:"when,omitempty"`    // SQL text over old and new
	OldTable string      `json:"oldTable,omitempty"`
	NewTable string      `json:"newTable,omitempty"`
	Comment  string      `json:"comment,omitempty"`

	// Constraint is the OID of a constraint trigger's row in pg_constraint.
	Constraint        types.OID `json:"constraint,omitempty"`
	From              types.OID `json:"from,omitempty"`
	Deferrable        bool      `json:"deferrable,omitempty"`
	InitiallyDeferred bool      `json:"initiallyDeferred,omitempty"`

	Parent types.OID `json:"parent,omitempty"` // the row trigger of a partitioned table that this one copies

	when sql.Expr
}

// WhenExpr is the parsed When, nil if there is none.
func (t *Trigger) WhenExpr() sql.Expr { return t.when }

// Fires reports whether the trigger is enabled for a session, which replica says to have that
// session_replication_role.
func (t *Trigger) Fires(replica bool) bool {
	return t.Enabled == 'A' || t.Enabled == 'R' && replica || t.Enabled == 'O' && !replica
}

// AsConstraint returns the constraint that a constraint trigger is.
func (t *Trigger) AsConstraint() *Constraint {
	return &Constraint{OID: t.Constraint, Name: t.Name, Kind: 't', Valid: true, Deferrable: t.Deferrable, InitiallyDeferred: t.InitiallyDeferred}
}

// Trigger finds one of the relation's triggers by name.
func (r *Relation) Trigger(name string) (*Trigger, bool) {
	i := slices.IndexFunc(r.Triggers, func(t Trigger) bool { return t.Name == name })
	if i < 0 {
		return nil, false
	}
	return &r.Triggers[i], true
}

// CallsFunctions reports whether one of the relation's SQL texts calls a user's function.
func (r *Relation) CallsFunctions() bool {
	return slices.ContainsFunc(r.searchKeys(), func(k searchKey) bool { return k.property == calls })
}
