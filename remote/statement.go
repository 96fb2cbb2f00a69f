package remote

import (
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/types"
)

// prepared is a statement that one connection's session holds, or soon will.
type prepared struct {
	key, name string
	ready     bool     // the node has confirmed it
	columns   []Column // of its result, then
	version   uint64   // of the definitions it was prepared for
	used      uint64

	sql    string // the parts of key
	params []types.OID
}

// is reports whether s has the statement's text and parameter types. p may be nil. A text that comes from the
// same plan is the same string, which takes no look at its bytes to compare.
func (p *prepared) is(s *Statement) bool {
	return p != nil && p.sql == s.SQL && slices.EqualFunc(p.params, s.Params, func(t types.OID, x Param) bool { return t == x.Type })
}

// statementCache knows the prepared statements of one connection; the least recently used
// one goes first. Names are never used twice, so a statement whose Close was lost cannot
// be mistaken for another.
type statementCache struct {
	max   int
	bytes int // of the keys
	clock uint64
	byKey map[string]*prepared
	stale []string // names to be closed with the next flight
	key   []byte   // scratch

	recent [2]*prepared // found last: a flight mostly repeats a statement and its context
}

// cacheBytesMax bounds the texts of one connection's statements, which the node keeps too. The last cacheLeast stay
// whatever their length, so that a long statement that is repeated is planned once.
const cacheBytesMax, cacheLeast = 256 << 10, 8

func newStatementCache(most int) *statementCache {
	return &statementCache{max: most, byKey: make(map[string]*prepared)}
}

// find gives the statement for a text and its parameter types, nil if there is none.
func (c *statementCache) find(s *Statement) *prepared {
	c.clock++
	for _, p := range c.recent {
		if p.is(s) && p.version == s.Version {
			p.used = c.clock
			return p
		}
	}
	c.key = append(c.key[:0], s.SQL...)
	for _, param := range s.Params {
		c.key = strconv.AppendUint(append(c.key, 0), uint64(param.Type), 36)
	}
	p := c.byKey[string(c.key)]
	if p == nil {
		return nil
	}
	if p.version != s.Version {
		c.forget([]*prepared{p})
		return nil
	}
	p.used, p.sql, c.recent = c.clock, s.SQL, [2]*prepared{p, c.recent[0]}
	return p
}

// add makes the statement that find, called just before, did not find. The caller must send it.
func (c *statementCache) add(s *Statement) *prepared {
	for len(c.byKey) >= c.max || len(c.byKey) >= cacheLeast && c.bytes+len(c.key) > cacheBytesMax {
		if !c.evictOldest() {
			break
		}
	}
	p := &prepared{key: string(c.key), name: "h" + strconv.FormatUint(c.clock, 36), used: c.clock, version: s.Version}
	for _, param := range s.Params {
		p.params = append(p.params, param.Type)
	}
	c.byKey[p.key], c.bytes = p, c.bytes+len(p.key)
	return p
}

// evictOldest drops the least recently used statement that the node has confirmed; those
// of the running flight stay. It reports whether there was one.
func (c *statementCache) evictOldest() bool {
	var oldest *prepared
	for _, p := range c.byKey {
		if p.ready && (oldest == nil || p.used < oldest.used) {
			oldest = p
		}
	}
	if oldest != nil {
		c.forget([]*prepared{oldest})
	}
	return oldest != nil
}

// forget drops statements; their names are closed later (closing an unknown one is no error).
func (c *statementCache) forget(statements []*prepared) {
	for _, p := range statements {
		if c.byKey[p.key] == p {
			delete(c.byKey, p.key)
			c.bytes -= len(p.key)
			clear(c.recent[:])
			c.stale = append(c.stale, p.name)
		}
	}
}

// takeStale gives the names to close.
func (c *statementCache) takeStale() []string {
	names := c.stale
	c.stale = nil
	return names
}

// putBack keeps names whose Close was not confirmed.
func (c *statementCache) putBack(names []string) { c.stale = slices.Concat(names, c.stale) }

// Outdated tells the errors of a node after which a prepared statement is made anew: the node does
// not know it, or its result type has changed.
func Outdated(err error) bool {
	e := types.AsError(err)
	return e.Code == "26000" || e.Code == "0A000" && strings.Contains(e.Message, "cached plan")
}
