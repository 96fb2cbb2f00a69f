package session

import (
	"cmp"
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddllock"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/types"
)

// tableUsers keeps a definition apart from the queries and deferred checks that use its tables.
type tableUsers struct{ session *Session }

// notInUse gives 55006 when a definition would change a table that an open query of the session
// reads, or that has rows whose deferred checks are still to be made.
func (u tableUsers) notInUse(ctx context.Context, stmt sql.Statement) error {
	s := u.session
	if s.inner() || s.deferred.empty() && len(s.portals.byName) == 0 { // a router has looked, or there is nothing
		return nil
	}
	command, tables := u.redefined(stmt)
	for _, rel := range tables {
		if err := u.unused(ctx, command, rel); err != nil {
			return err
		}
	}
	return nil
}

// awaitReaders implements helios.ddl_waits_for_readers: a definition first locks its tables as LOCK
// TABLE does.
func (u tableUsers) awaitReaders(ctx context.Context, tx Tx, stmt sql.Statement) error {
	s := u.session
	if mode, _ := ddllock.TableMode(stmt); mode != tablelock.AccessExclusive || s.inner() || !s.values.on("helios.ddl_waits_for_readers") {
		return nil
	}
	const words = "access exclusive"
	_, tables := u.redefined(stmt)
	for _, rel := range tables {
		if rel.Kind != catalog.KindTable || rel.Virtual || rel.Temp || s.mayLock(&binder.Permission{Rel: rel}, words) != nil {
			continue // the definition reports what is wrong
		}
		if err := s.tables.lock(ctx, tx, rel, words, false); err != nil {
			return err
		}
	}
	return nil
}

// redefined gives the tables that a definition names and changes.
func (u tableUsers) redefined(stmt sql.Statement) (command string, out []*catalog.Relation) {
	s := u.session
	add := func(names ...sql.Name) {
		for _, name := range names {
			if rel, err := s.relation(s.catalog(), name); err == nil {
				out = append(out, rel)
			}
		}
	}
	switch x := stmt.(type) {
	case *sql.AlterTable:
		if x.Kind == "table" && !slices.ContainsFunc(x.Cmds, func(c sql.AlterCmd) bool { return c.Kind == "set schema" }) {
			add(x.Name)
		}
		for _, rel := range slices.Clone(out) {
			out = append(out, u.unlinked(rel, x.Cmds)...)
		}
		return "ALTER TABLE", out
	case *sql.Drop:
		if x.Kind == "table" {
			add(x.Names...)
		}
		return "DROP TABLE", out
	case *sql.CreateIndex:
		add(x.Table)
		return "CREATE INDEX", out
	case *sql.Truncate:
		add(x.Tables...)
		return "TRUNCATE", truncatedTables(s.catalog(), out, x.Cascade)
	}
	return "", nil
}

// truncatedTables returns the tables that TRUNCATE empties, in the order in which PostgreSQL fires their
// triggers: each table is followed by its partitions, level by level, and those of CASCADE come last.
func truncatedTables(cat *catalog.Catalog, named []*catalog.Relation, cascade bool) (out []*catalog.Relation) {
	seen := map[types.OID]bool{}
	add := func(rel *catalog.Relation) {
		for queue := []*catalog.Relation{rel}; len(queue) > 0; queue = queue[1:] {
			if next := queue[0]; !seen[next.OID] {
				seen[next.OID], out = true, append(out, next)
				queue = append(queue, slices.SortedFunc(slices.Values(cat.Partitions(next)), func(a, b *catalog.Relation) int { return cmp.Compare(a.OID, b.OID) })...)
			}
		}
	}
	for _, rel := range named {
		add(rel)
	}
	for i := 0; cascade && i < len(out); i++ {
		for _, ref := range cat.ReferencesTo(out[i]) {
			if child, ok := cat.ByOID(ref.Table); ok {
				add(child)
			}
		}
	}
	return out
}

// unlinked gives the tables that the foreign keys of a table point to which an ALTER TABLE drops.
func (u tableUsers) unlinked(rel *catalog.Relation, cmds []sql.AlterCmd) (out []*catalog.Relation) {
	s := u.session
	for i := range rel.Constraints {
		k := &rel.Constraints[i]
		dropped := func(c sql.AlterCmd) bool { return c.Kind == "drop constraint" && c.Name == k.Name }
		if k.Kind != 'f' || !slices.ContainsFunc(cmds, dropped) {
			continue
		}
		if parent, ok := s.catalog().ByOID(k.RefTable); ok {
			out = append(out, parent)
		}
	}
	return out
}

// dropInUse is notInUse for the tables that a definition has dropped together with others.
// Deferred checks of keys that are gone are forgotten.
func (u tableUsers) dropInUse() error {
	s := u.session
	if s.inner() || s.deferred.empty() && len(s.portals.byName) == 0 {
		return nil
	}
	gone := func(rel *catalog.Relation) bool {
		_, there := s.catalog().ByOID(rel.OID)
		return !there && rel.Kind == catalog.KindTable && !rel.Virtual
	}
	for _, po := range s.portals.byName {
		if i := slices.IndexFunc(po.reading(), gone); i >= 0 {
			return errBeingRead("DROP TABLE", po.reading()[i])
		}
	}
	for _, w := range s.deferred.keys {
		if rel := w.written(); gone(rel) && !w.key.OwnsIndex() {
			return errPending("DROP TABLE", rel)
		}
	}
	if rel := s.deferred.firesOn(gone); rel != nil {
		return errPending("DROP TABLE", rel)
	}
	s.deferred.dropKeys(func(w keyWork) bool { return gone(w.key.Child) || gone(w.key.Parent) })
	return nil
}

// unused gives 55006 for a table that is in use.
func (u tableUsers) unused(ctx context.Context, command string, rel *catalog.Relation) error {
	s := u.session
	same := func(r *catalog.Relation) bool { return r.OID == rel.OID }
	for _, po := range s.portals.byName {
		if slices.ContainsFunc(po.reading(), same) {
			return errBeingRead(command, rel)
		}
	}
	if s.deferred.firesOn(func(r *catalog.Relation) bool {
		return same(r) || slices.ContainsFunc(s.catalog().Ancestors(r), same)
	}) != nil {
		return errPending(command, rel)
	}
	for _, w := range s.deferred.keys {
		if !same(w.written()) {
			continue
		}
		// PostgreSQL has nothing pending for a unique key that no other row has.
		if w.key.OwnsIndex() && (!s.renewKey(&w) || s.verifyKeys(ctx, w) == nil) {
			continue
		}
		return errPending(command, rel)
	}
	return nil
}

func errBeingRead(command string, rel *catalog.Relation) error {
	return types.Errorf("55006", "cannot %s %q because it is being used by active queries in this session", command, rel.Name)
}

func errPending(command string, rel *catalog.Relation) error {
	return types.Errorf("55006", "cannot %s %q because it has pending trigger events", command, rel.Name)
}

// reading gives the relations that a portal's query still reads.
func (po *portal) reading() []*catalog.Relation {
	if po.rows == nil || po.locked == nil {
		return nil
	}
	return po.locked.Relations
}

// written is the table whose rows the work is about.
func (w *keyWork) written() *catalog.Relation {
	if w.side == ir.ParentSide {
		return w.key.Parent
	}
	return w.key.Child
}
