package session

import (
	"context"

	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// portalSet holds a session's named portals, those of the protocol and of DECLARE CURSOR alike. A
// portal reads from the engine's transaction, so the session calls closeResults or detach before the
// engine ends that or rolls it back to a savepoint.
type portalSet struct {
	byName map[string]*portal

	writers *exec.Writers // that locking queries observe
	marks   []int         // of writers, by the level of a savepoint

	finish   func(*portal, error) error           // closes a portal's query
	complete func(context.Context, *portal) error // spools its remaining rows
	grow     func(bytes int64) error              // waits for memory, which the session keeps until intake.Release
}

const (
	// portalBytes is the memory of a portal without its parameters and its statement.
	portalBytes = 2 << 10
	// A session's first freePortals are admitted with their messages, and it keeps freePortalBytes without a charge.
	freePortals, freePortalBytes = 8, 2 * admission.FreeBytes
)

// add lists a new portal, once its memory is granted.
func (p *portalSet) add(po *portal) error {
	if len(p.byName) >= freePortals {
		if err := p.grow(po.bytes()); err != nil {
			p.discard(po)
			return err
		}
	}
	p.byName[po.name] = po
	return nil
}

// bytes estimates the memory of a portal with its parameters, and with a statement that only it may keep in memory.
func (po *portal) bytes() int64 {
	st, bytes := po.statement, int64(portalBytes+2*po.bound)
	if st.name == "" || st.isLong() {
		bytes += admission.ByteCost * int64(len(st.parsed.Text))
	}
	if st.entry != nil && st.entry.query != nil && st.entry.bytes.Load() == 0 { // the plan cache does not count it
		bytes += st.entry.query.Bytes()
	}
	return bytes
}

// keptBytes returns what the session is charged for its portals between statements.
func (p *portalSet) keptBytes() (sum int64) {
	for _, po := range p.byName {
		sum += po.bytes()
	}
	if sum <= freePortalBytes {
		return 0
	}
	return sum
}

// discard ends a portal's query, if that still runs. The portal need not be in the set.
func (p *portalSet) discard(po *portal) {
	_ = p.finish(po, nil) // nobody is left to receive the error
	if c := po.cursor; c != nil && c.kept != nil {
		_ = c.kept.Close()
		c.kept = nil
	}
	po.done = true
}

// close removes a portal, if there is one of that name.
func (p *portalSet) close(name string) {
	if po, ok := p.byName[name]; ok {
		p.discard(po)
		delete(p.byName, name)
	}
}

func (p *portalSet) closeAll() { p.closeIf(func(*portal) bool { return true }) }

func (p *portalSet) closeIf(chosen func(*portal) bool) {
	for name, po := range p.byName {
		if chosen(po) {
			p.close(name)
		}
	}
}

// closeCursor is CLOSE, and CLOSE ALL if name is "". It returns the command tag.
func (p *portalSet) closeCursor(name string) (string, error) {
	if name == "" {
		p.closeIf(func(po *portal) bool {
			_, query := po.statement.parsed.Statement.(*sql.Select)
			return query || po.cursor != nil
		})
		return "CLOSE CURSOR ALL", nil
	}
	if _, ok := p.byName[name]; !ok {
		return "", types.Errorf("34000", "cursor \"%s\" does not exist", name)
	}
	p.close(name)
	return "CLOSE CURSOR", nil
}

// closeResults ends all running queries, because the transaction's snapshots are about to go.
func (p *portalSet) closeResults() {
	for _, po := range p.byName {
		if po.rows != nil {
			p.discard(po)
		}
	}
}

// detach ends the queries that began after a savepoint. Older ones go on, as in PostgreSQL, so it
// spools their remaining rows before the engine undoes what they could see.
func (p *portalSet) detach(ctx context.Context, sp savepointID) {
	for name, po := range p.byName {
		switch {
		case po.level > sp.level:
			p.discard(po)
		case po.rows != nil && !po.rows.busy:
			if err := p.complete(ctx, po); err != nil {
				p.discard(po)
				po.lost = types.Errorf("55000", "portal \"%s\" has lost its rows at ROLLBACK TO SAVEPOINT", name).
					WithDetail("%s", types.AsError(err).Message)
			}
		}
	}
}

// newlyHeld reports whether the running transaction has declared the portal WITH HOLD.
func (po *portal) newlyHeld() bool { return po.cursor != nil && po.cursor.hold && po.cursor.created }

// preCommit reads the new cursors WITH HOLD to their end, while their snapshots last.
func (p *portalSet) preCommit(ctx context.Context) error {
	for _, po := range p.byName {
		if !po.newlyHeld() {
			continue
		}
		was := po.cursor.scroll
		po.cursor.scroll = true // keeps the rows that are read
		_, err := po.cursorEnd(ctx)
		po.cursor.scroll = was
		if err == nil {
			err = p.finish(po, nil)
		}
		if err == nil && po.cursor.kept != nil {
			err = po.cursor.kept.Park()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *portalSet) prePrepare() error {
	for _, po := range p.byName {
		if po.newlyHeld() {
			return types.Errorf("0A000", "cannot PREPARE a transaction that has created a cursor WITH HOLD")
		}
	}
	return nil
}

// end removes all portals but the cursors WITH HOLD that this or an earlier transaction has committed.
func (p *portalSet) end(_ context.Context, how ending) {
	if how == aborted {
		return
	}
	p.writers.DismissAll() // a routine's loop may outlive the transaction
	for name, po := range p.byName {
		if c := po.cursor; c != nil && c.hold && (how == committed || !c.created) {
			c.created, po.level = false, 0
		} else {
			p.close(name)
		}
	}
}

// savepoint saves nothing of the portals: each records the level at which it was opened.
func (p *portalSet) savepoint(sp savepointID) { p.marks = append(p.marks[:sp.level], p.writers.Mark()) }

// release hands the portals that were opened since to the enclosing level.
func (p *portalSet) release(sp savepointID) {
	for _, po := range p.byName {
		po.level = min(po.level, sp.level)
	}
}

func (p *portalSet) rollbackTo(_ context.Context, sp savepointID) error {
	p.closeIf(func(po *portal) bool { return po.level > sp.level })
	p.writers.Undo(p.marks[sp.level])
	return nil
}
