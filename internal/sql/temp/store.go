// Package temp holds the temporary tables of one session: in its memory or in files, with the
// transactions and savepoints of the session.
package temp

import (
	"cmp"
	"maps"
	"slices"

	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/resource/spillmap"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// Store is a session's temporary objects with their rows. One goroutine uses it at a time;
// what a Statement reads may meanwhile be read by others.
//
// Rows and index entries lie in maps that are copied on write. So every point to go back
// to (the transaction's start, a savepoint, a statement's snapshot) is a state of its own
// that costs next to nothing: going back takes that state again.
type Store struct {
	// Share, if not nil, is charged with the bytes of rows and entries, as they grow and when a transaction ends.
	// If its gate has files, what exceeds the share or the store's limit moves to them.
	Share *admission.Temporary

	files spillmap.Files
	limit int64 // bytes of rows and entries in memory
	now   state
	gen   uint64 // tables of an older generation belong to some other state, too
	begun *state // the state before the transaction's first change, nil outside
	saved []savepoint
	rowID int64
}

// state is the objects and their rows at one moment.
type state struct {
	// sequences is replaced, never changed. The positions change in place, so ROLLBACK undoes only RESTART.
	sequences map[types.OID]*sequence
	objects   *catalog.Temporary
	definedIn *catalog.Catalog // in which the texts of objects mean what they should
	tables    map[types.OID]*table
	bytes     int64
}

func (s state) clone() state {
	s.tables = maps.Clone(s.tables)
	return s
}

type savepoint struct {
	name string
	was  state
}

// table is a table's rows by key, and the entries of its indexes by theirs.
type table struct {
	*shape
	gen     uint64
	rows    *spillmap.Map   // an entry's stamp is the generation that wrote it
	indexes []*spillmap.Map // in order of shape.indexes; an entry's stamp is where the row's key begins in its own
}

// shape is a table's definition, compiled.
type shape struct {
	rel     *catalog.Relation
	indexes []*exec.Index // without the primary key
}

func newTable(s *shape, gen uint64) *table {
	t := &table{shape: s, gen: gen, rows: spillmap.New(exec.RowSize)}
	for range s.indexes {
		t.indexes = append(t.indexes, spillmap.New(exec.RowSize))
	}
	return t
}

func (t *table) clone(gen uint64) *table {
	c := &table{shape: t.shape, gen: gen, rows: t.rows.Clone()}
	for _, x := range t.indexes {
		c.indexes = append(c.indexes, x.Clone())
	}
	return c
}

// New makes an empty store that holds at most limit bytes in memory.
func New(objects *catalog.Temporary, limit int64) *Store {
	return &Store{
		limit: limit,
		now:   state{objects: objects, tables: make(map[types.OID]*table)},
	}
}

// Objects are the temporary objects as they are now.
func (s *Store) Objects() *catalog.Temporary { return s.now.objects }

// DefinedIn returns the catalog in which the objects were last defined, or nil if there has been none.
func (s *Store) DefinedIn() *catalog.Catalog { return s.now.definedIn }

// Changed tells whether the running transaction has touched temporary objects.
func (s *Store) Changed() bool { return s.begun != nil }

// snapshot gives the present state; what is written from now on is not in it.
func (s *Store) snapshot() state {
	s.gen++
	return s.now.clone()
}

// back takes an earlier state again, which stays as it is.
func (s *Store) back(to state) {
	s.gen++
	s.now = to.clone()
}

// writable gives a table that may be changed: it belongs to the present state alone.
func (s *Store) writable(oid types.OID) *table {
	t := s.now.tables[oid]
	if t.gen < s.gen {
		t = t.clone(s.gen)
		s.now.tables[oid] = t
	}
	return t
}

// fit charges the memory of the present state, and moves the largest tables to files while that is refused. Without
// files it returns 53200 then.
func (s *Store) fit() error {
	err := s.charge()
	if err == nil || s.Share == nil || !s.Share.Gate.HasFiles() {
		return err
	}
	if s.files.Gate == nil {
		s.files.Gate = s.Share.Gate
	}
	largest := slices.SortedFunc(maps.Keys(s.now.tables), func(a, b types.OID) int {
		return cmp.Or(cmp.Compare(s.now.tables[b].size(), s.now.tables[a].size()), cmp.Compare(a, b))
	})
	for _, oid := range largest {
		if err := s.spill(s.writable(oid)); err != nil {
			return err
		}
		if err = s.charge(); err == nil {
			break
		}
	}
	return err
}

func (s *Store) charge() error {
	if s.now.bytes > s.limit {
		return types.Errorf("53200", "out of memory").
			WithDetail("The temporary tables of a session can hold %d bytes.", s.limit).
			WithHint("Use an ordinary table and drop it when done.")
	}
	return s.Share.Resize(s.now.bytes)
}

func (s *Store) spill(t *table) error {
	before := t.size()
	err := t.rows.Spill(&s.files)
	for i := 0; i < len(t.indexes) && err == nil; i++ {
		err = t.indexes[i].Spill(&s.files)
	}
	s.now.bytes += t.size() - before
	return err
}

// recharge follows the end of a transaction. If a rollback has brought back more than fits, and the files fail, the next
// write reports that.
func (s *Store) recharge() { _ = s.fit() }

// Close closes the store's files. It must not be used afterwards.
func (s *Store) Close() { s.files.Close() }

// touch remembers, before the transaction's first change, what ROLLBACK goes back to.
func (s *Store) touch() {
	if s.begun == nil {
		was := s.snapshot()
		s.begun = &was
	}
}

// Savepoint marks a point to go back to.
func (s *Store) Savepoint(name string) {
	s.saved = append(s.saved, savepoint{name, s.snapshot()})
}

// RollbackTo goes back to the newest savepoint of a name; to the transaction's start when
// the savepoint is older than the store.
func (s *Store) RollbackTo(name string) {
	for i := len(s.saved) - 1; i >= 0; i-- {
		if s.saved[i].name == name {
			s.back(s.saved[i].was)
			s.saved = s.saved[:i+1]
			return
		}
	}
	if s.begun != nil {
		s.back(*s.begun)
		s.saved = nil
	}
}

// Release forgets the newest savepoint of a name and those after it.
func (s *Store) Release(name string) {
	for i := len(s.saved) - 1; i >= 0; i-- {
		if s.saved[i].name == name {
			s.saved = s.saved[:i]
			return
		}
	}
}

// Rollback goes back to before the transaction.
func (s *Store) Rollback() {
	defer s.recharge()
	if s.begun != nil {
		s.back(*s.begun)
	}
	s.begun, s.saved = nil, nil
}

// Commit ends the transaction: tables ON COMMIT DELETE ROWS are emptied. Those ON COMMIT DROP
// the caller has dropped before.
func (s *Store) Commit() {
	defer s.recharge()
	s.begun, s.saved = nil, nil
	for _, r := range s.now.objects.Relations() {
		if r.OnCommit == "delete rows" {
			s.empty(r.OID)
		}
	}
}

// adopt takes changed objects: tables that are gone lose their rows.
func (s *Store) adopt(objects *catalog.Temporary) {
	s.now.objects = objects
	kept, sequences := make(map[types.OID]bool), make(map[types.OID]*sequence)
	for _, r := range objects.Relations() {
		if kept[r.OID] = true; r.Sequence != nil {
			sequences[r.OID] = cmp.Or(s.now.sequences[r.OID], &sequence{value: r.Sequence.Start})
		}
	}
	s.now.sequences = sequences
	for oid := range s.now.tables {
		if !kept[oid] {
			s.now.bytes -= s.now.tables[oid].size()
			delete(s.now.tables, oid)
		}
	}
}

// empty removes all rows of a table.
func (s *Store) empty(oid types.OID) {
	t := s.now.tables[oid]
	if t == nil {
		return
	}
	s.now.bytes -= t.size()
	s.now.tables[oid] = newTable(t.shape, s.gen)
}

// size returns what a table holds in memory.
func (t *table) size() int64 {
	bytes := t.rows.Bytes()
	for _, x := range t.indexes {
		bytes += x.Bytes()
	}
	return bytes
}

// each calls f with all rows, until it fails.
func (t *table) each(f func(types.Row) error) (err error) {
	unread := t.rows.Ascend("", "", func(_ string, e spillmap.Entry) bool {
		err = f(e.Row)
		return err == nil
	})
	return cmp.Or(err, unread)
}

// nextRowID draws the hidden key of a row of a table without a primary key.
func (s *Store) nextRowID() int64 {
	s.rowID++
	return s.rowID
}

// sequence is where a temporary sequence stands.
type sequence struct {
	value  int64
	called bool
}

// Owns tells whether a number is that of a temporary sequence.
func (s *Store) Owns(oid types.OID) bool {
	_, ok := s.find(oid)
	return ok
}

func (s *Store) find(oid types.OID) (*catalog.Relation, bool) {
	for _, r := range s.now.objects.Relations() {
		if r.OID == oid && r.Sequence != nil {
			return r, true
		}
	}
	return nil, false
}

// Nextval draws the next value: 2200H at the end of a sequence that does not cycle.
func (s *Store) Nextval(oid types.OID) (int64, error) {
	rel, _ := s.find(oid)
	at := s.now.sequences[oid]
	value, _, err := rel.SequenceBlock(at.value, at.called, 1)
	if err == nil {
		*at = sequence{value, true}
	}
	return value, err
}

// Currval is the value that was drawn last: 55000 if none was.
func (s *Store) Currval(oid types.OID) (int64, error) {
	rel, _ := s.find(oid)
	at := s.now.sequences[oid]
	if !at.called {
		return 0, types.Errorf("55000", "currval of sequence %q is not yet defined in this session", rel.Name)
	}
	return at.value, nil
}

// Setval makes a sequence go on after value, or with it when it was not called.
func (s *Store) Setval(oid types.OID, value int64, called bool) error {
	rel, _ := s.find(oid)
	if q := rel.Sequence; value < q.Min || value > q.Max {
		return types.Errorf("22003", "setval: value %d is out of bounds for sequence %q (%d..%d)", value, rel.Name, q.Min, q.Max)
	}
	*s.now.sequences[oid] = sequence{value, called}
	return nil
}

// StateOf tells where a sequence stands.
func (s *Store) StateOf(oid types.OID) (value int64, called bool) {
	at := s.now.sequences[oid]
	return at.value, at.called
}
