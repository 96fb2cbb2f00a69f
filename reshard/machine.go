package reshard

import (
	"github.com/heliosdb/helios/hlc"
)

// Kind identifies an event or an effect of a move's state machine.
type Kind string

// Events, which mostly report the answer of a shard or the control store.
const (
	Start     Kind = "start"     // a driver begins or resumes the move
	Copied    Kind = "copied"    // the target holds the snapshot and follows the log closely
	Equal     Kind = "equal"     // both digests agree
	Differ    Kind = "differ"    // the digests differ
	IsSealed  Kind = "sealed"    // the source blocks writes to the units
	IsDrained Kind = "drained"   // the units have no undecided transaction, the target has caught up, and the digests agree
	ReadsOff  Kind = "reads off" // the source has logged, at Time, that it serves no more fresh reads
	Lost      Kind = "lost"      // the seal is gone: the source has undone it, or failed over and back
	FlipDone  Kind = "flip done" // the control store made the target the owner
	FlipLost  Kind = "flip lost" // the source undid the move before the cutover
	Serving   Kind = "serving"   // the target serves the units
	Cleaned   Kind = "cleaned"   // the source (or, aborting, the target) dropped its rows
	Failed    Kind = "failed"    // the call failed and may be retried; Text has the cause
	Waiting   Kind = "waiting"   // a condition outside the job is not met, however long that lasts; Text names it
	Cancel    Kind = "cancel"    // an operator asked for an abort
)

// Effects: what the driver does next. Each is idempotent, because a new driver repeats
// the last one.
const (
	Copy     Kind = "copy"      // have the target copy and follow
	Compare  Kind = "compare"   // compare digests at one timestamp
	Seal     Kind = "seal"      // have the source seal, with a deadline
	Drain    Kind = "drain"     // wait for the drain, compare digests at the seal
	StopRead Kind = "stop read" // have the source log that it serves no more fresh reads
	Unseal   Kind = "unseal"    // confirm the source as owner under the next epoch, which ends the seal and reads-off
	Flip     Kind = "flip"      // the cutover: compare-and-set the owner, with Time as floor
	Await    Kind = "await"     // wait until the target serves
	Clean    Kind = "clean"     // drop the rows at the source
	Discard  Kind = "discard"   // unseal, then drop the copied rows at the target
	Retry    Kind = "retry"     // do Again after a pause
	Save     Kind = "save"      // store the job: the state has changed
)

// Event is an input of Step.
type Event struct {
	Kind   Kind
	Time   hlc.Timestamp
	Text   string
	Epochs []uint32 // with Equal, those of the units
}

// Effect is an output of Step.
type Effect struct {
	Kind  Kind
	Time  hlc.Timestamp
	Again Kind // with Retry, the effect to repeat
}

// maxRetries bounds the retries before a move is aborted. After the cutover it retries forever.
const maxRetries = 60

// canceled is the error text of a job or move that an operator has aborted.
const canceled = "canceled by an operator"

// Step advances the move's state machine by an event, and returns the effects to carry out. If the state
// changes, the first is Save.
func (m *Move) Step(e Event) []Effect {
	if m.State.Ended() {
		return nil
	}
	if e.Kind == Start {
		return m.resume()
	}
	if e.Kind == Cancel {
		if m.mayHaveCutOver() || m.State == Aborting {
			return nil
		}
		return m.abort(canceled)
	}
	switch m.State {
	case Planned, Copying:
		return m.stepCopying(e)
	case Verifying:
		return m.stepVerifying(e)
	case Sealed, Drained:
		return m.stepSealed(e)
	case Flipped, Cleaning:
		return m.stepFlipped(e)
	case Aborting:
		return m.stepAborting(e)
	}
	return nil
}

// mayHaveCutOver reports whether the commit point may have passed, so that the move can no longer be aborted.
// In state Drained the cutover may have been sent, so the control store has to be asked.
func (m *Move) mayHaveCutOver() bool {
	return m.State == Drained || m.State == Flipped || m.State == Cleaning
}

// resume returns the effects with which a driver begins or resumes the move in its stored state.
func (m *Move) resume() []Effect {
	switch m.State {
	case Planned, Copying, Verifying, Sealed:
		// A new driver restarts the copy from the target's cursors. It first lifts any seal, whose age it
		// does not know.
		sealed := m.State == Sealed
		m.State = Copying
		if sealed {
			return []Effect{{Kind: Save}, {Kind: Unseal}, {Kind: Copy}}
		}
		return []Effect{{Kind: Save}, {Kind: Copy}}
	case Drained:
		return []Effect{{Kind: Flip, Time: m.Floor}}
	case Flipped:
		return []Effect{{Kind: Await}}
	case Cleaning:
		return []Effect{{Kind: Clean}}
	case Aborting:
		return []Effect{{Kind: Discard}}
	}
	return nil
}

func (m *Move) to(s State, effects ...Effect) []Effect {
	m.State = s
	return append([]Effect{{Kind: Save}}, effects...)
}

func (m *Move) abort(why string) []Effect {
	m.Error = why
	return m.to(Aborting, Effect{Kind: Discard})
}

// retry counts a failure, records why, and returns the effect that repeats kind after a pause. After maxRetries it
// aborts the move instead, unless the cutover may have happened or the move is already being aborted. A move that
// is being aborted keeps its original error.
func (m *Move) retry(kind Kind, why string) []Effect {
	m.Retries++
	if m.State != Aborting {
		m.Error = why
	}
	if m.Retries > maxRetries && !m.mayHaveCutOver() && m.State != Aborting {
		return m.abort(why)
	}
	return []Effect{{Kind: Retry, Again: kind}}
}

// await is retry without counting a failure, so only an operator ends the wait.
func (m *Move) await(kind Kind, why string) []Effect {
	m.Error = why
	return []Effect{{Kind: Retry, Again: kind}}
}

func (m *Move) stepCopying(e Event) []Effect {
	switch e.Kind {
	case Copied:
		return m.to(Verifying, Effect{Kind: Compare})
	case Failed:
		return m.retry(Copy, e.Text)
	case Waiting:
		return m.await(Copy, e.Text)
	}
	return nil
}

func (m *Move) stepVerifying(e Event) []Effect {
	switch e.Kind {
	case Equal:
		// The epochs are stored before the seal, because a driver that resumes the move needs them to lift
		// it.
		m.Error, m.Epochs = "", e.Epochs
		return m.to(Sealed, Effect{Kind: Seal})
	case Differ:
		return m.abort("the copy differs from the source: " + e.Text)
	case Failed:
		return m.retry(Compare, e.Text)
	case Waiting:
		return m.await(Compare, e.Text)
	}
	return nil
}

// stepSealed handles the events from the seal to the cutover: seal, drain, reads off, cutover. A failure before the
// cutover lifts the seal and retries from the comparison, while the copy keeps following the source. A failed
// cutover is repeated, since it may have taken effect. Digests that differ abort the move.
func (m *Move) stepSealed(e Event) []Effect {
	switch e.Kind {
	case IsSealed:
		return []Effect{{Kind: Drain}}
	case IsDrained:
		return []Effect{{Kind: StopRead}}
	case ReadsOff:
		m.Floor = e.Time
		return m.to(Drained, Effect{Kind: Flip, Time: e.Time})
	case Differ:
		return m.abort("the copy differs from the source at the seal: " + e.Text)
	case FlipDone:
		m.Error = ""
		return m.to(Flipped, Effect{Kind: Await})
	case FlipLost:
		m.Retries++
		return m.to(Verifying, Effect{Kind: Retry, Again: Compare})
	case Failed, Lost, Waiting:
		if m.State == Drained { // the cutover's answer was lost, so ask again
			return m.retry(Flip, e.Text)
		}
		if m.Error = e.Text; e.Kind != Waiting {
			m.Retries++
		}
		if m.Retries > maxRetries {
			return m.abort(e.Text)
		}
		return m.to(Verifying, Effect{Kind: Unseal}, Effect{Kind: Retry, Again: Compare})
	}
	return nil
}

func (m *Move) stepFlipped(e Event) []Effect {
	switch e.Kind {
	case Serving:
		m.Error = ""
		return m.to(Cleaning, Effect{Kind: Clean})
	case Cleaned:
		m.Error = ""
		return m.to(Done)
	case Failed:
		if m.State == Flipped {
			return m.retry(Await, e.Text)
		}
		return m.retry(Clean, e.Text)
	}
	return nil
}

func (m *Move) stepAborting(e Event) []Effect {
	switch e.Kind {
	case Cleaned:
		return m.to(Aborted)
	case Failed:
		return m.retry(Discard, e.Text)
	}
	return nil
}
