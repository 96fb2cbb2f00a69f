package session

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/types"
)

// repetitions hides that a statement has run more than once. A rollback does not take back sequence
// values, notices or advisory locks, so those of an abandoned attempt count for the next one: it draws
// the same values, does not send the same notices, and finds its locks held.
type repetitions struct {
	advisory *advisoryLocks
	writers  *exec.Writers
	settings settingsHolder
	depth    int  // statements that may still run again, one inside the other
	exposed  bool // a drawn value may outlive its attempt, so none is handed on until the outermost one ends

	rerun *recheck.Rerun // for the run that is about to begin

	draws   []draw   // of the attempts under way
	notices []notice // likewise

	spare map[types.OID][]draw // of abandoned attempts, the next one last
	sent  map[notice]int       // by abandoned attempts

	// current overrides the engine's currval for the sequences whose last value was a spare one.
	current map[types.OID]int64
}

// settingsHolder has the settings that an abandoned attempt may have changed by set_config.
type settingsHolder struct {
	get func() *values
	set func(*values)
}

// draw is a value of a sequence. The sequence is nil once setval has made the value obsolete.
type draw struct {
	sequence *catalog.Relation
	value    int64
}

// notice identifies a notice of a routine.
type notice struct{ code, message, detail string }

// repeatedMax bounds the values, and the notices, that a statement records. Later ones leave a gap or
// are sent again.
const repeatedMax = 1 << 14

// attemptMark is the point at which an attempt has begun.
type attemptMark struct {
	draws, notices, changes int
	locks                   advisoryMark
	settings                *values
}

func (r *repetitions) mark() attemptMark {
	return attemptMark{len(r.draws), len(r.notices), r.writers.Mark(), r.advisory.mark(), r.settings.get()}
}

// enter begins a statement that may run again until leave is called.
func (r *repetitions) enter() attemptMark {
	r.depth++
	r.advisory.recording = true
	return r.mark()
}

// leave discards, at the end of the outermost statement, what its last attempt has not used.
func (r *repetitions) leave(ctx context.Context) {
	if r.depth--; r.depth > 0 {
		return
	}
	clear(r.draws)
	r.draws, r.notices, r.spare, r.sent, r.exposed = r.draws[:0], nil, nil, nil, false
	r.advisory.settle(ctx)
}

// abandon hands the effects since a mark to the next attempt.
func (r *repetitions) abandon(m attemptMark) {
	if r.spare == nil {
		r.spare, r.sent = map[types.OID][]draw{}, map[notice]int{}
	}
	for _, d := range slices.Backward(r.draws[m.draws:]) {
		if d.sequence != nil && !r.exposed {
			r.spare[d.sequence.OID] = append(r.spare[d.sequence.OID], d)
		}
	}
	for _, n := range r.notices[m.notices:] {
		r.sent[n]++
	}
	r.draws, r.notices = r.draws[:m.draws], r.notices[:m.notices]
	r.advisory.abandon(m.locks)
	r.writers.Undo(m.changes)
	if r.settings.get() != m.settings {
		r.settings.set(m.settings)
	}
}

// expose stops the reuse of sequence values for the statements under way. A cursor keeps the rows that
// it has produced, and DDL may restart a sequence, so a value could otherwise be issued twice.
func (r *repetitions) expose() {
	if r.depth > 0 {
		r.exposed = true
		clear(r.spare)
	}
}

// nextval returns a spare value of a sequence whose definition is unchanged, or else one from next.
func (r *repetitions) nextval(cat *catalog.Catalog, seq types.OID, next func(types.OID) (int64, error)) (value int64, err error) {
	rel, known := cat.ByOID(seq)
	if spare := r.spare[seq]; known && len(spare) > 0 && spare[len(spare)-1].sequence.Same(rel) {
		if r.current == nil {
			r.current = map[types.OID]int64{}
		}
		value = spare[len(spare)-1].value
		r.spare[seq], r.current[seq] = spare[:len(spare)-1], value
	} else if value, err = next(seq); err != nil {
		return 0, err
	} else {
		delete(r.current, seq)
	}
	if known && r.depth > 0 && len(r.draws) < repeatedMax {
		r.draws = append(r.draws, draw{rel, value})
	}
	return value, nil
}

// setval forgets the values of a sequence that has been set. With called, it has a new currval.
func (r *repetitions) setval(seq types.OID, called bool) {
	if delete(r.spare, seq); called {
		delete(r.current, seq)
	}
	for i, d := range r.draws {
		if d.sequence != nil && d.sequence.OID == seq {
			r.draws[i].sequence = nil
		}
	}
}

// isNew records a notice, and reports whether the client has yet to get it.
func (r *repetitions) isNew(e *types.Error) bool {
	n := notice{e.Code, e.Message, e.Detail}
	if r.depth > 0 && len(r.notices) < repeatedMax {
		r.notices = append(r.notices, n)
	}
	if r.sent[n] == 0 {
		return true
	}
	r.sent[n]--
	return false
}

// engineAttempts is the exec.Attempts of a statement, which an engine may run again by itself.
type engineAttempts struct {
	of    *repetitions
	first attemptMark
	begun bool
}

// Begin implements exec.Attempts.
func (a *engineAttempts) Begin() {
	if a.begun {
		a.of.abandon(a.first)
		return
	}
	a.first, a.begun = a.of.mark(), true
}

// DiscardDraws makes later attempts draw new sequence values. A router calls it when a failover may have lost
// the reservation of those drawn so far.
func (a *engineAttempts) DiscardDraws() { a.of.expose() }
