package session

import (
	"cmp"
	"slices"
	"weak"

	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// statementSet holds a session's prepared statements. An idle one is parked: only the plan cache keeps its plan and its
// tree in memory, and a long text may move to a file. The next use makes again whatever is gone. Those that do not fit
// their share are stored in files, and are in memory only while they are used.
type statementSet struct {
	session *Session
	byName  map[string]*prepared
	active  []*prepared // those that are not parked
	stored  storedStatements
}

// parking is the part of a prepared statement that belongs to its statementSet.
type parking struct {
	parked    bool
	dropsTree bool                    // while it is parked, its tree is that of its plan, or is made again of its text
	entry     weak.Pointer[planEntry] // while it is parked
	text      *admission.Text         // in place of a long text, while it is parked
	charged   int64                   // by Gate.Keep
	stored    bool                    // it is in statementSet.stored, and leaves byName when it is parked
}

// What an idle statement takes beside its text: itself, each column and parameter, and each byte of the SQL of a tree that stays.
const (
	statementBytes = 512
	fieldBytes     = 64
	treeWeight     = 20
)

func (st *prepared) isLong() bool { return len(st.text) > admission.FreeBytes }

// idleBytes estimates the memory of a parked statement, whose own SQL has a length.
func (st *prepared) idleBytes(length int) int64 {
	bytes := statementBytes + fieldBytes*len(st.columns)
	switch {
	case st.lifted != nil:
		bytes += treeWeight*length + 2*len(st.lifted.sent)
	case !st.idle.dropsTree:
		bytes += treeWeight * length
	case !st.isLong():
		bytes += length
	}
	return int64(bytes + 4*len(st.params))
}

// add takes a new statement, whose own SQL is given. Unnamed statements and those of routers need no share, because each
// connection has a bounded number. If the share is full and there are no files, add returns 53200.
func (set *statementSet) add(st *prepared, own string) error {
	st.idle.dropsTree = st.sole && st.lifted == nil && (st.isLong() || st.entry != nil && st.entry.query != nil)
	if s := set.session; st.name != "" && s.info.Login != RouterRole {
		gate, bytes := s.intake.Gate(), st.idleBytes(len(own))
		err := gate.Keep(bytes)
		if err == nil {
			st.idle.charged = bytes
		} else if gate.HasFiles() {
			st.idle.stored, err = true, set.stored.put(gate, st, own)
		}
		if err != nil {
			return err
		}
	}
	set.byName[st.name], set.active = st, append(set.active, st)
	return nil
}

// remove forgets a statement, if there is one of that name. Its portals keep it.
func (set *statementSet) remove(name string) {
	st, ok := set.byName[name]
	if name != "" && (!ok || st.idle.stored) {
		set.stored.remove(name)
	}
	if !ok {
		return
	}
	delete(set.byName, name)
	if st.idle.text != nil {
		st.idle.text.Close()
	}
	if st.idle.charged > 0 {
		set.session.intake.Gate().Forget(st.idle.charged)
	}
}

func (set *statementSet) clear() {
	set.stored.clear()
	for name := range set.byName {
		set.remove(name)
	}
}

// has reports whether there is a statement of a name.
func (set *statementSet) has(name string) (bool, error) {
	if _, ok := set.byName[name]; ok {
		return true, nil
	}
	row, err := set.stored.get(name)
	return row != nil, err
}

// checkUnused returns 42P05 if there is a statement of a name.
func (set *statementSet) checkUnused(name string) error {
	used, err := set.has(name)
	if used {
		return types.Errorf("42P05", "prepared statement \"%s\" already exists", name)
	}
	return err
}

func errNoStatement(name string) error {
	if name == "" {
		return types.Errorf("26000", "unnamed prepared statement does not exist")
	}
	return types.Errorf("26000", "prepared statement \"%s\" does not exist", name)
}

// load brings a stored statement into memory until it is parked: 26000 if there is none.
func (set *statementSet) load(name string) (*prepared, error) {
	row, err := set.stored.get(name)
	if row == nil {
		return nil, cmp.Or(err, errNoStatement(name))
	}
	s, st := set.session, storedStatement(name, row)
	if st.isLong() {
		if err := s.intake.grow(s.info.Context(), admission.CostOf(st.text)); err != nil {
			return nil, err
		}
	}
	var entry *planEntry
	if st.sole {
		entry, _ = s.cached(s.keyOf(st))
	}
	if err := set.restoreTree(st, entry); err != nil {
		return nil, err
	}
	if p, ok := st.parsed.Statement.(*sql.Prepare); ok && st.fromSQL {
		st.parsed = sql.Parsed{Statement: p.Statement, Text: st.text}
	}
	st.entry, st.idle.stored = entry, true
	set.byName[name], set.active = st, append(set.active, st)
	return st, nil
}

// each calls f with all named statements, which may lack their trees.
func (set *statementSet) each(f func(*prepared)) {
	for name, st := range set.byName {
		if name != "" && !st.idle.stored {
			f(st)
		}
	}
	set.stored.each(f)
}

// use returns a statement with its text and tree: 26000 if there is none. For a long one it waits for memory.
func (set *statementSet) use(name string) (*prepared, error) {
	st, ok := set.byName[name]
	if !ok {
		return set.load(name)
	}
	if !st.idle.parked {
		return st, nil
	}
	entry := st.idle.entry.Value()
	if st.idle.dropsTree {
		if err := set.restoreTree(st, entry); err != nil {
			return nil, err
		}
	}
	if entry != nil && !entry.used.Load() {
		entry.used.Store(true)
	}
	st.entry, st.idle.parked, set.active = entry, false, append(set.active, st)
	return st, nil
}

// restoreTree gives a parked statement its text and its tree. entry is its plan, or nil if that is gone.
func (set *statementSet) restoreTree(st *prepared, entry *planEntry) (err error) {
	s, text := set.session, st.text
	if st.idle.text != nil {
		if err := s.intake.grow(s.info.Context(), st.cost); err != nil {
			return err
		}
		if text, err = st.idle.text.Load(); err != nil {
			return err
		}
	}
	if entry == nil && st.idle.text == nil && st.sole {
		entry, _ = s.cached(s.keyOf(st))
	}
	var parsed []sql.Parsed
	if entry != nil {
		parsed = entry.parsed
	} else if parsed, err = sql.Parse(text); err != nil {
		return err
	}
	if st.text = text; len(parsed) > 0 {
		st.parsed = parsed[0]
	}
	if st.idle.text != nil {
		st.idle.text.Close()
		st.idle.text = nil
	}
	return nil
}

// textOf returns a statement as the client has sent it, without using it.
func (set *statementSet) textOf(st *prepared) string {
	if st.idle.text == nil {
		return st.clientText()
	}
	text, _ := st.idle.text.Load() // the next use reports the error
	return text
}

// park parks the statements that no portal needs. No statement of the session may be running.
func (set *statementSet) park() {
	if len(set.active) == 0 {
		return
	}
	portals := set.session.portals.byName
	for name, po := range portals {
		if po.done && po.isLarge() {
			portals[name] = po.remains()
		}
	}
	set.active = slices.DeleteFunc(set.active, func(st *prepared) bool {
		for _, po := range portals {
			if po.statement == st {
				return false
			}
		}
		return set.byName[st.name] != st || set.parkOne(st)
	})
}

// parkOne reports false if the statement's text cannot be kept elsewhere.
func (set *statementSet) parkOne(st *prepared) bool {
	s := set.session
	if st.idle.stored {
		delete(set.byName, st.name)
		return true
	}
	if st.idle.dropsTree && st.isLong() {
		text, err := s.intake.Gate().KeepText(st.text)
		if err != nil {
			return false
		}
		if st.cost == 0 {
			st.cost = admission.CostOf(st.text)
		}
		st.idle.text, st.text, st.parsed, st.normalized = text, "", sql.Parsed{}, nil
	}
	if e := st.entry; e == nil {
		st.idle.entry = weak.Pointer[planEntry]{}
	} else if st.idle.entry.Value() != e {
		st.idle.entry = weak.Make(e)
	}
	if st.entry != nil && st.name != "" {
		s.host.plans.hold(st.entry)
	}
	if st.idle.dropsTree {
		st.parsed.Statement = nil
	}
	st.entry, st.idle.parked = nil, true
	return true
}

// isLarge reports whether a portal has run a query with a long text or large parameters.
func (po *portal) isLarge() bool {
	st := po.statement
	return po.cursor == nil && po.rows == nil && st.entry != nil && st.entry.query != nil && (st.isLong() || po.bound > admission.FreeBytes)
}

// remains returns what is needed of a finished query's portal until its transaction ends: another Execute gives no rows.
func (po *portal) remains() *portal {
	text := abridged(po.statement.clientText())
	st := &prepared{
		text: text, parsed: sql.Parsed{Statement: &sql.Select{}, Text: text},
		entry: &planEntry{query: &plan.Query{Kind: po.statement.entry.query.Kind}},
	}
	return &portal{name: po.name, statement: st, columns: po.columns, done: true, level: po.level, made: po.made, lost: po.lost}
}
