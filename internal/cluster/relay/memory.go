package relay

import (
	"maps"
	"sync"

	"github.com/heliosdb/helios/types"
)

// Key identifies statements that differ only in their constants, and so need the same of a shard.
type Key struct {
	Query int64     // as in pg_stat_statements
	Table types.OID // Statement.Table
}

// Memory is what a router has learned from the statements that it relayed. It only saves round trips:
// forgetting is harmless. The zero value is empty, and it is safe for concurrent use.
type Memory struct {
	mu      sync.Mutex
	lessons map[Key]*lesson
}

type lesson struct {
	wanted map[types.OID]int // nil until the statement has succeeded
	chosen int               // guess.chosen of the last success
	// A shard can run the deferred checks only of a statement that is all of its transaction.
	alone, inBlock refusals
}

type refusals struct {
	skip    int // executions that are not to be relayed
	backoff int // skip after the last refusal
}

func (l *lesson) refusals(c *Call) *refusals {
	if c.Alone {
		return &l.alone
	}
	return &l.inBlock
}

const (
	lessonsMax = 1 << 14
	// After each refusal in a row, skipGrowth times as many executions take the usual plan.
	skipGrowth = 8
	skipMax    = 4096
)

// Advise reports whether a call should be made, and sets how many sequence values it wants and what it guesses.
// It advises against some calls after one that was refused.
func (m *Memory) Advise(c *Call) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	l, wanted := m.lessons[c.Key], c.draws
	if l != nil && l.refusals(c).skip > 0 {
		l.refusals(c).skip--
		return false
	}
	if l != nil && l.wanted != nil {
		wanted, c.guess.chosen = l.wanted, l.chosen
	}
	c.Wanted = maps.Clone(wanted)
	return true
}

// Learn notes the outcome of a call. A loan follows a greater need at once, and a smaller one by halves.
func (m *Memory) Learn(c *Call, err error) {
	refused := IsRefusal(err) && !c.Report.Transient
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.lessons[c.Key]
	if !refused && (err != nil || l == nil && len(c.Wanted) == 0 && c.guess.chosen == 0) {
		return
	}
	if l == nil {
		if m.lessons == nil || len(m.lessons) >= lessonsMax {
			m.lessons = map[Key]*lesson{}
		}
		l = &lesson{}
		m.lessons[c.Key] = l
	}
	if r := l.refusals(c); refused {
		r.backoff = min(max(r.backoff, 1)*skipGrowth, skipMax)
		r.skip = r.backoff
		return
	}
	wanted := map[types.OID]int{}
	for seq := range c.Wanted {
		used := c.Report.Used(seq)
		if n := max(used, (used+l.wanted[seq])/2); n > 0 {
			wanted[seq] = n
		}
	}
	l.wanted, l.chosen, *l.refusals(c) = wanted, c.guess.chosen, refusals{}
}
