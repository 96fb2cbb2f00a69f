package session

import (
	"container/list"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/heliosdb/helios/internal/monitor/sqltext"
	"github.com/heliosdb/helios/internal/monitor/workload"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
)

// planCache keeps what parsing and planning of a text gave, least recently used out first.
// No key finds a text over planTextMax (vectors written out). It is safe for concurrent
// use; what it holds is immutable.
type planCache struct {
	limit int

	mu struct {
		sync.Mutex
		entries map[planKey]*list.Element
		newest  map[planKey]*planEntry // the plan for the newest catalog, by key without version
		recent  list.List              // of *planEntry, newest first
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

// placeOfSettings returns knownValues.place. The other fields of k must be set.
func placeOfSettings(v *values, k *knownValues) string {
	path, _ := v.get("search_path")
	zone, _ := v.get("TimeZone")
	place := path + "\x00" + k.user + "\x00" + k.sessionUser + "\x00" + zone
	if style, _ := v.get("IntervalStyle"); style != "postgres" {
		place += "\x00" + style
	}
	if style, _ := v.get("DateStyle"); style != "ISO, MDY" {
		place += "\x00" + style
	}
	if io := k.printing; io.ByteaEscape || io.FloatDigits != 0 {
		place += fmt.Sprint("\x00", io.ByteaEscape, io.FloatDigits)
	}
	if k.avoid != (binder.Avoid{}) {
		place += fmt.Sprint("\x00", k.avoid)
	}
	if k.replica {
		place += "\x00replica"
	}
	if k.keyOrder {
		place += "\x00key order"
	}
	if !k.rowSecurity {
		place += "\x00without row security"
	}
	if k.backfill != "" {
		place += "\x00backfill " + k.backfill
	}
	return place
}

// planPlace is planKey.place of the settings in force.
func (s *Session) planPlace() string {
	if s.place == "" {
		s.place = catalog.Address(s.info.DatabaseOID) + s.values.often().place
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

	statistics []*catalog.Statistics // of query.Relations, when it was planned

	routines     *plpgsql.Cache // of one session, in an entry without a key or a query
	routineBytes int64

	element *list.Element // in the cache, whose lock guards it; nil outside
	bytes   atomic.Int64  // that the cache has counted; 0 outside
	used    atomic.Bool   // by a prepared statement, which does not ask the cache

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
	c.mu.entries, c.mu.newest = make(map[planKey]*list.Element), make(map[planKey]*planEntry)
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

// getEarlier returns the plan of a key for the newest other catalog, or nil.
func (c *planCache) getEarlier(key planKey) *planEntry {
	key.version = 0
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.newest[key]
}

// planWeight is roughly how much larger tree and plan are than the text, in bytes a byte, and
// planBase what each costs besides.
const (
	planWeight = 40
	planBase   = 4 << 10
)

func (e *planEntry) size() int64 {
	bytes := int64(planBase+planWeight*len(e.key.text)) + e.routineBytes
	if e.query != nil {
		bytes += e.query.Bytes()
	}
	return bytes
}

// put adds an entry under its key.
func (c *planCache) put(e *planEntry) {
	if len(e.key.text) > planTextMax {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if old, ok := c.mu.entries[e.key]; ok {
		c.drop(old.Value.(*planEntry))
	}
	if !c.add(e) {
		return
	}
	c.mu.entries[e.key] = e.element
	general := e.key
	general.version = 0
	if old := c.mu.newest[general]; e.query != nil && (old == nil || old.query.CatalogVersion <= e.query.CatalogVersion) {
		c.mu.newest[general] = e
	}
	c.trim()
}

// hold keeps an entry in memory for a prepared statement, although no key may find it.
func (c *planCache) hold(e *planEntry) {
	if e.bytes.Load() != 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.element == nil && c.add(e) {
		c.trim()
	}
}

// remove drops an entry that another has replaced.
func (c *planCache) remove(e *planEntry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.element != nil {
		c.drop(e)
	}
}

// resize counts the variants that executions have added to an entry.
func (c *planCache) resize(e *planEntry) {
	if counted := e.bytes.Load(); counted == 0 || counted == e.size() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if size := e.size(); e.element != nil {
		c.mu.bytes += int(size - e.bytes.Swap(size))
		c.trim()
	}
}

// add lists an entry, unless it alone exceeds the limit. It needs the lock.
func (c *planCache) add(e *planEntry) bool {
	size := e.size()
	if size > int64(c.limit) {
		return false
	}
	e.bytes.Store(size)
	e.element = c.mu.recent.PushFront(e)
	c.mu.bytes += int(size)
	return true
}

// trim drops the least recently used entries beyond the limit. It needs the lock.
func (c *planCache) trim() {
	for spared := 0; c.mu.bytes > c.limit; {
		if e := c.mu.recent.Back().Value.(*planEntry); e.used.Swap(false) && spared < c.mu.recent.Len() {
			c.mu.recent.MoveToFront(e.element)
			spared++
		} else {
			c.drop(e)
		}
	}
}

// drop needs the lock.
func (c *planCache) drop(e *planEntry) {
	if c.mu.entries[e.key] == e.element {
		delete(c.mu.entries, e.key)
	}
	general := e.key
	if general.version = 0; c.mu.newest[general] == e {
		delete(c.mu.newest, general)
	}
	c.mu.recent.Remove(e.element)
	c.mu.bytes -= int(e.bytes.Swap(0))
	e.element = nil
}

// statisticsOf returns the statistics that a plan was made with.
func statisticsOf(q *plan.Query, cat *catalog.Catalog) (list []*catalog.Statistics) {
	for _, rel := range q.Relations {
		list = append(list, cat.Statistics(rel.OID))
	}
	return list
}

// carriedTo returns the entry for the same statement in a later catalog, or nil if it must be planned again.
func (e *planEntry) carriedTo(key planKey, cat *catalog.Catalog) *planEntry {
	if e == nil || e.query == nil || e.draft != (weak.Pointer[catalog.Catalog]{}) || e.key.place != key.place {
		return nil
	}
	sameSizes := e.key.version^e.query.CatalogVersion == key.version^cat.Version()
	if !sameSizes && (e.query.Sketch() || !slices.Equal(e.statistics, statisticsOf(e.query, cat))) {
		return nil
	}
	query := e.query.CarriedTo(cat)
	if query == nil {
		return nil
	}
	next := &planEntry{key: key, parsed: e.parsed, query: query, statistics: e.statistics}
	next.normalized.Store(e.normalized.Load())
	return next
}
