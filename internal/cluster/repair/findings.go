package repair

import (
	"context"
	"slices"
	"time"

	"github.com/heliosdb/helios/consensus"
)

// findingLog is the control store's document of what repairs have found and no later one can find again: what they
// have mended, and the conflicts that are listed once. It keeps them until an operator acknowledges them.
type findingLog struct {
	Findings []Finding `json:"findings,omitempty"` // oldest first
}

func findingsDoc(store consensus.Store) consensus.Doc[findingLog] {
	return consensus.At[findingLog](store, "repair-findings")
}

func (f Finding) isTransient() bool { return f.Result == Repaired || f.Result == Conflict && f.Once }

// add appends the transient findings that the log lacks. A full log gives up its oldest mended ones first, since only
// the conflicts ask for a decision.
func (l *findingLog) add(found []Finding, now time.Time) {
	for _, f := range found {
		if f.Found.IsZero() {
			f.Found = now
		}
		repeated := f.Result == Conflict && slices.ContainsFunc(l.Findings, f.same) // a step records its conflicts twice
		if !f.isTransient() || repeated {
			continue
		}
		if l.Findings = append(l.Findings, f); len(l.Findings) > conflictsMax {
			oldest := max(0, slices.IndexFunc(l.Findings, func(f Finding) bool { return f.Result == Repaired }))
			l.Findings = slices.Delete(l.Findings, oldest, oldest+1)
		}
	}
}

// keep stores the transient ones of some findings.
func (r *Repairer) keep(ctx context.Context, found []Finding) error {
	if !slices.ContainsFunc(found, Finding.isTransient) {
		return nil
	}
	_, err := findingsDoc(r.o.Store).Update(ctx, func(l *findingLog) error { l.add(found, time.Now().UTC()); return nil })
	return err
}

// ReadFindings returns the findings that no operator has acknowledged, oldest first.
func ReadFindings(ctx context.Context, store consensus.Store) ([]Finding, error) {
	l, _, err := findingsDoc(store).Load(ctx)
	return l.Findings, err
}

// Acknowledge forgets the stored findings, and returns them.
func (r *Repairer) Acknowledge(ctx context.Context) (forgotten []Finding, err error) {
	_, err = findingsDoc(r.o.Store).Update(ctx, func(l *findingLog) error {
		forgotten, l.Findings = l.Findings, nil
		return nil
	})
	return forgotten, err
}
