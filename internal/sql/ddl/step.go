package ddl

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Step is one catalog change of an online placement operation or a repair. A router sends it to all shards as
// JSON, after it has checked the user's privileges. No step takes longer for a larger table.
type Step struct {
	Kind  StepKind  `json:"kind"`
	Table types.OID `json:"table"`

	Options    []sql.Option `json:"options,omitempty"`    // BeginChange: as in ALTER TABLE … SET
	Reset      bool         `json:"reset,omitempty"`      // BeginChange: as in RESET instead
	SearchPath []string     `json:"searchPath,omitempty"` // BeginChange: resolves helios.colocate_with

	// State is the next state of a shadow or retired table (BeginChange, BeginRehash, SetTransition).
	State catalog.Transition `json:"state,omitzero"`

	Value     string    `json:"value,omitempty"`     // a value of the shard key, as text
	KeepUpper bool      `json:"keepUpper,omitempty"` // SplitRange, MergeRanges: the rows are above Value
	Bounds    [2]string `json:"bounds,omitzero"`     // DropRange: what the caller takes the range's bounds to be
	Unit      uint32    `json:"unit,omitempty"`      // ForgetRange
	Index     types.OID `json:"index,omitempty"`     // MarkDamaged, MarkSound

	Protocol protocol.Version `json:"protocol,omitempty"` // as in Env
}

// StepKind says what a Step does.
type StepKind string

// Kinds of Step.
const (
	BeginChange   StepKind = "begin"   // give Table a shadow with another placement
	BeginRehash   StepKind = "rehash"  // give Table a shadow with the same options, all slots and new key tables
	SetTransition StepKind = "set"     // store the state of the hidden Table
	OpenShadow    StepKind = "open"    // routers begin to write the idle shadow Table
	FinishChange  StepKind = "finish"  // the shadow Table replaces its source
	AbortChange   StepKind = "abort"   // retire the shadow Table
	DropRetired   StepKind = "retired" // drop the retired Table
	SplitRange    StepKind = "split"   // add the split point Value; one side must be empty
	MergeRanges   StepKind = "merge"   // remove the split point Value; one side must be empty
	DropRange     StepKind = "drop"    // remove the range that ends at Value, with its rows
	ForgetRange   StepKind = "forget"  // the rows of the dropped range Unit are deleted
	MarkDamaged   StepKind = "damaged" // reads stop relying on the global index of Index
	MarkSound     StepKind = "sound"   // they rely on it again
	MarkRebuilt   StepKind = "rebuilt" // the branch's Table can no longer be compared with its origin
)

// ApplyStep makes the next catalog. Like Apply, it is a pure function. It takes only Bind from env.
func ApplyStep(cat *catalog.Catalog, step Step, env Env) (Change, error) {
	rel, ok := cat.ByOID(step.Table)
	if !ok {
		return Change{}, types.Errorf("42P01", "table with OID %d does not exist", step.Table)
	}
	cat = cat.In(rel.Database)
	return yielding(cat, func(shadows []types.OID) (Change, error) {
		a := &applier{env: Env{SearchPath: step.SearchPath, Bind: env.Bind, Protocol: step.Protocol}, user: &catalog.Role{}, before: cat, edit: catalog.NewEdit(cat)}
		if err := (yielder{a}).abort(shadows); err != nil {
			return Change{}, err
		}
		rel, _ := a.before.ByOID(rel.OID)
		if err := a.step(rel, step); err != nil {
			return Change{}, err
		}
		if err := cmp.Or(a.checkPolicies(), a.checkInherited()); err != nil {
			return Change{}, err
		}
		a.change.Edit = a.edit
		return a.change, nil
	})
}

func (a *applier) step(rel *catalog.Relation, step Step) error {
	switch step.Kind {
	case BeginChange:
		return a.beginChange(rel, step)
	case BeginRehash:
		return a.beginRehash(rel, step)
	case SplitRange, MergeRanges, DropRange:
		return a.changeRanges(rel, step)
	case ForgetRange:
		next := rel.Clone()
		next.Placement.DroppedRanges = slices.DeleteFunc(next.Placement.DroppedRanges, func(n uint32) bool { return n == step.Unit })
		return a.edit.ReplaceRelation(next)
	case MarkRebuilt:
		a.edit.PutDatabase(withRebuilt(a.before.Database(), rel.OID))
		return nil
	case MarkDamaged, MarkSound:
		next := rel.Clone()
		if x, ok := next.IndexByOID(step.Index); ok && x.Global != 0 {
			x.GlobalDamaged = step.Kind == MarkDamaged
		}
		return a.edit.ReplaceRelation(next)
	}
	if rel.Transition == nil || rel.Transition.Source != step.State.Source {
		return types.Errorf("55000", "the placement change has already ended")
	}
	switch step.Kind {
	case SetTransition:
		next := rel.Clone()
		next.Transition = &step.State
		return a.edit.ReplaceRelation(next)
	case OpenShadow:
		source, _ := a.cat().ByOID(rel.Transition.Source)
		next := source.Clone()
		next.Placement.ShadowIdle = false
		a.fill(Fill{Kind: LockTable, Table: source.OID}) // later writers see that
		return a.edit.ReplaceRelation(next)
	case FinishChange:
		return a.finishChange(rel)
	case AbortChange:
		return a.abortChange(rel)
	case DropRetired:
		a.edit.DropRelation(rel.OID)
		a.fill(Fill{Kind: DropTable, Table: rel.OID})
		return nil
	}
	return types.Errorf("22023", "unknown placement step %q", step.Kind)
}

// protectChanges refuses a statement that alters or empties a table while it has a shadow, which
// would not follow. Privileges, comment and references are not the shadow's concern.
func (a *applier) protectChanges() error {
	for _, rel := range a.edit.Relations() {
		old, ok := a.before.ByOID(rel.OID)
		if !ok || old.Placement.Shadow == 0 {
			continue
		}
		same := rel.Clone()
		same.ACL, same.Comment, same.Referenced, same.Published = old.ACL, old.Comment, old.Referenced, old.Published
		if !same.Same(old) {
			return errChanging(old)
		}
	}
	for _, f := range a.change.Fills {
		if old, ok := a.before.ByOID(f.Table); ok && old.Placement.Shadow != 0 && f.Kind != DropTable && f.Kind != LockTable {
			return errChanging(old)
		}
	}
	return nil
}

func errChanging(rel *catalog.Relation) error {
	e := types.Errorf("55006", "the placement of table %q is being changed", rel.Name).
		WithHint("Wait until helios.placement_changes does not list it, or call helios.placement_abort.")
	e.Cause = inTheWay{rel.Placement.Shadow}
	return e
}
