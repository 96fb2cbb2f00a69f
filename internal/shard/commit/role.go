package commit

import (
	"context"

	"github.com/heliosdb/helios/types"
)

// NotPrimary returns the error of a statement that needs the primary. A router that receives it
// finds the new primary and retries.
func NotPrimary() *types.Error {
	return types.Errorf("57P03", "this node is not the shard's primary").
		WithHint("Connect to a router: it finds the primary.")
}

// Permit allows this node to lead in a term, until StepDownLocked.
func (p *Pipeline) Permit(term uint32) {
	p.o.Mu.Lock()
	defer p.o.Mu.Unlock()
	p.permitted = term
}

// PermittedLocked reports whether this node may lead in a term.
func (p *Pipeline) PermittedLocked(term uint32) bool { return p.permitted == term }

// LeadLocked starts to accept records of a term.
func (p *Pipeline) LeadLocked(term uint32) {
	p.leading, p.term = true, term
	p.AnnounceLocked()
}

// StepDownLocked withdraws the permission to lead, and reports whether the node was primary.
// Commits in flight get 40003, because the next primary may have their records.
func (p *Pipeline) StepDownLocked() (led bool) {
	defer p.AnnounceLocked()
	p.permitted = 0
	if !p.leading {
		return false
	}
	p.leading = false
	for end, w := range p.pending {
		delete(p.pending, end)
		w.done(types.Errorf("40003", "the outcome of the statement is unknown: the node stopped being primary").
			WithHint("The change was logged; the new primary has it if the standby had received it."))
	}
	p.inflight = nil
	return true
}

// WaitLeading returns when a node that is permitted to lead does so, and NotPrimary if it steps
// down first.
func (p *Pipeline) WaitLeading(ctx context.Context) error {
	return p.Wait(ctx, func() (bool, error) {
		if p.permitted == 0 {
			return false, NotPrimary()
		}
		return p.leading, nil
	})
}

// Leading reports whether this node is primary, and the term in which it leads or last led.
func (p *Pipeline) Leading() (term uint32, ok bool) {
	p.o.Mu.Lock()
	defer p.o.Mu.Unlock()
	return p.term, p.leading
}

// Term returns the term in which this node leads or last led.
func (p *Pipeline) Term() uint32 {
	term, _ := p.Leading()
	return term
}

// TermLocked is Term.
func (p *Pipeline) TermLocked() uint32 { return p.term }

// LeadingLocked reports whether this node is primary.
func (p *Pipeline) LeadingLocked() bool { return p.leading }

// LeadsInLocked reports whether this node is the primary of a term.
func (p *Pipeline) LeadsInLocked(term uint32) bool { return p.leading && p.term == term }

// Serving returns NotPrimary unless this node is primary and its lease holds. Readers call it after
// they have chosen a snapshot, so that a primary that was paused meanwhile does not answer.
func (p *Pipeline) Serving() error {
	_, leading := p.Leading()
	if !leading || p.o.Lease != nil && !p.o.Lease() && !seeded("T5 a primary looks at its lease") {
		return NotPrimary()
	}
	return nil
}

// AsPrimary runs read, and returns NotPrimary unless this node was the serving primary from before
// it began until after it ended. Every answer that another process takes as proof of absence is read
// this way: a node that has yet to apply its log, or that has a successor, lacks records that exist.
// read must be safe to repeat, because NotPrimary tells the caller that nothing took effect.
func (p *Pipeline) AsPrimary(read func() error) error {
	term, leading := p.Leading()
	if !leading {
		return NotPrimary()
	}
	err := read()
	if p.ServingIn(term) != nil {
		return NotPrimary()
	}
	return err
}

// ServingIn is Serving for a caller that has read its answer as the primary of term.
func (p *Pipeline) ServingIn(term uint32) error {
	if p.Serving() != nil || p.Term() != term {
		return NotPrimary()
	}
	return nil
}
