package router

import (
	"slices"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// claims remembers the latest rows that the router's sessions have locked with SKIP LOCKED under a LIMIT. The
// workers of a job queue read the same candidates at about the same time. Later workers skip the rows of the
// first without asking the shards. That is a valid result of SKIP LOCKED, because those rows were locked at
// some time during the later worker's statement.
type claims struct {
	answered atomic.Uint64 // counts the claims that the shards have answered

	mu     syncutil.Mutex
	latest [claimsKept]*claim
	next   int
}

// claimsKept is how many recent claims are remembered. A worker asks the shards about the rows of a forgotten
// claim.
const claimsKept = 64

// claim is the set of rows that one SKIP LOCKED request tries to lock, or has locked. claims.mu guards it.
type claim struct {
	owner    *sessionState
	table    types.OID
	keys     map[string]struct{}
	answered uint64 // claims.answered after the shards' reply; 0 before that
}

// claimable reports whether a Lock may use claims: it is SKIP LOCKED under a LIMIT, and exclusive, so no two
// such Locks get the same row.
func claimable(n *ir.Lock) bool {
	return n.Wait == "skip locked" && (n.Strength == "update" || n.Strength == "no key update") && n.Refills != nil
}

func claimKey(n *ir.Lock, row types.Row) string {
	var key []byte
	for _, at := range n.Targets[0].Key {
		key = types.AppendKey(key, row[at], false, false)
	}
	return string(key)
}

// bars reports whether a session's statement must skip the claim's rows of a table. since is as for claims.take. c may be nil.
func (c *claim) bars(owner *sessionState, table types.OID, since uint64) bool {
	if c == nil || c.owner == owner || c.table != table {
		return false
	}
	return c.answered == 0 || c.answered > since
}

var _ exec.ClaimSource = (*statement)(nil)

// usesClaims reports whether the statement skips the claimed rows of a Lock. A fixed snapshot fails on a changed row instead.
func (s *statement) usesClaims(n *ir.Lock) bool {
	return claimable(n) && s.t.o.Isolation == session.ReadCommitted
}

// IsClaimed implements exec.ClaimSource.
func (s *statement) IsClaimed(n *ir.Lock, row types.Row) bool {
	if !s.usesClaims(n) {
		return false
	}
	c, key, table := &s.r.claims, claimKey(n, row), n.Targets[0].Rel.OID
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.latest[:], func(other *claim) bool {
		if !other.bars(s.t.s, table, s.claimsBefore) {
			return false
		}
		_, has := other.keys[key]
		return has
	})
}

// take claims for owner those of the rows that no other session has claimed, and returns them as free. It
// ignores claims that the shards answered before the statement began, when the counter c.answered had the value
// since. The caller must pass own to confirm. own is nil if no row is free.
func (c *claims) take(owner *sessionState, n *ir.Lock, rows []types.Row, since uint64) (free []types.Row, own *claim) {
	own = &claim{owner: owner, table: n.Targets[0].Rel.OID, keys: make(map[string]struct{}, len(rows))}
	keys := make([]string, len(rows))
	for i, row := range rows {
		keys[i] = claimKey(n, row)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var rivals []*claim
	for _, other := range c.latest {
		if other.bars(owner, own.table, since) {
			rivals = append(rivals, other)
		}
	}
	for i, key := range keys {
		if !slices.ContainsFunc(rivals, func(other *claim) bool { _, has := other.keys[key]; return has }) {
			free, own.keys[key] = append(free, rows[i]), struct{}{}
		}
	}
	if free == nil {
		return nil, nil
	}
	c.latest[c.next], c.next = own, (c.next+1)%claimsKept
	return free, own
}

// confirm reduces a claim to the rows that the shards have actually locked, and marks it as answered.
func (c *claims) confirm(own *claim, n *ir.Lock, locked []types.Row) {
	keys := own.keys // others only read it
	if len(locked) < len(keys) {
		keys = make(map[string]struct{}, len(locked))
		for _, row := range locked {
			keys[claimKey(n, row)] = struct{}{}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	own.keys, own.answered = keys, c.answered.Add(1)
}
