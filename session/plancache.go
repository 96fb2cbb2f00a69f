package session

import (
	"container/list"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/heliosdb/helios/internal/monitor/sqltext"
	"github.com/heliosdb/helios/internal/monitor/workload"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/plan"
)

// planCache keeps what parsing and planning of a text gave, least recently used out first.
// Texts over planTextMax (vectors written out) are never kept. It is safe for concurrent
// use; what it holds is immutable.
type planCache struct {
	limit int

	mu struct {
		sync.Mutex
		entries map[planKey]*list.Element
		recent  list.List // of *planEntry, newest first
		bytes   int
	}
}

const planTextMax = 64 << 10

// planKey is everything that a plan depends on.
type planKey struct {
	engine  Engine
	text    string
	params  string // OIDs declared by the client
	place   string // search path, user and settings that literals are read by
	version uint64 // of the catalog and its statistics
}

// planPlace is planKey.place of the settings in force.
func (s *Session) planPlace() string {
	if s.place == "" {
		path, _ := s.values.get("search_path")
		zone, _ := s.values.get("TimeZone")
		s.place = catalog.Address(s.info.DatabaseOID) + path + "\x00" + s.info.User() + "\x00" + s.info.SessionUser() + "\x00" + zone
		if style, _ := s.values.get("IntervalStyle"); style != "postgres" {
			s.place += "\x00" + style
		}
		if style, _ := s.values.get("DateStyle"); style != "ISO, MDY" {
			s.place += "\x00" + style
		}
		if avoid := s.values.often().avoid; avoid != (plan.Avoid{}) {
			s.place += fmt.Sprint("\x00", avoid)
		}
		if s.values.often().replica {
			s.place += "\x00replica"
		}
		if s.values.often().keyOrder {
			s.place += "\x00key order"
		}
		if !s.values.often().rowSecurity {
			s.place += "\x00without row security"
		}
		if table := s.values.often().backfill; table != "" {
			s.place += "\x00backfill " + table
		}
		if s.standIn.active {
			s.place += "\x00relayed"
		}
		if s.temp.store != nil {
			s.place += "\x00" + strconv.FormatUint(s.temp.version, 10)
		}
	}
	place := s.place
	if s.restrictor.waives() {
		place += "\x00for the owner " + strconv.FormatBool(s.info.own)
	}
	if s.info.own && !s.routines.running() {
		place += "\x00own"
	}
	for _, table := range s.routines.writers.Tables() {
		place += "\x00changing " + strconv.Itoa(int(table))
	}
	return place
}

type planEntry struct {
	key    planKey
	parsed []sql.Parsed
	query  *plan.Query                   // of the only statement, nil if it is not a query
	draft  weak.Pointer[catalog.Catalog] // the transaction's own catalog that it was made of, whose version tells nothing

	permitted atomic.Bool // key's user may run it
	relayed   relayedPlan
	bytes     int

	normalized atomic.Pointer[sqltext.Fingerprint] // of the only statement; nil until it has run
	recorded   atomic.Pointer[workload.Entry]      // that counted its last execution
}

// isOf reports whether the plan was made of a catalog, which may be a transaction's draft.
func (e *planEntry) isOf(cat *catalog.Catalog, draft bool) bool {
	if draft {
		return e.draft.Value() == cat
	}
	return e.draft == weak.Pointer[catalog.Catalog]{} && e.key.version == cat.PlanVersion()
}

func newPlanCache(limit int) *planCache {
	c := &planCache{limit: limit}
	c.mu.entries = make(map[planKey]*list.Element)
	return c
}

func (c *planCache) get(key planKey) (*planEntry, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	el, ok := c.mu.entries[key]
	if !ok {
		return nil, false
	}
	c.mu.recent.MoveToFront(el)
	return el.Value.(*planEntry), true
}

// planWeight is roughly how much larger tree and plan are than the text, in bytes a byte,
// planBase what each costs besides, and planRelation what each scan of a partition adds.
const (
	planWeight   = 40
	planBase     = 4 << 10
	planRelation = 1 << 10
)

func (c *planCache) put(e *planEntry) {
	if len(e.key.text) > planTextMax {
		return
	}
	e.bytes = planBase + planWeight*len(e.key.text)
	if e.query != nil {
		e.bytes += planRelation * len(e.query.Relations)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if old, ok := c.mu.entries[e.key]; ok {
		c.drop(old)
	}
	c.mu.entries[e.key] = c.mu.recent.PushFront(e)
	c.mu.bytes += e.bytes
	for c.mu.bytes > c.limit {
		c.drop(c.mu.recent.Back())
	}
}

// drop needs the lock.
func (c *planCache) drop(el *list.Element) {
	e := c.mu.recent.Remove(el).(*planEntry)
	delete(c.mu.entries, e.key)
	c.mu.bytes -= e.bytes
}
