// Package ddllock applies a definition beside those of other open transactions (rule T22 of
// docs/internals/transactions.md). What a statement must lock is known only once it is applied, and
// what it gives is certain only under those locks, so the two alternate until they agree.
package ddllock

import (
	"context"
	"maps"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/types"
)

// Transaction is what a definition runs in, on a router or a shard.
type Transaction interface {
	// Apply applies the statement to a catalog.
	Apply(cat *catalog.Catalog) (ddl.Change, error)
	// Lock takes the locks of a footprint until the transaction ends, and returns the first of the
	// numbers that it has reserved for it.
	Lock(ctx context.Context, f catalog.Footprint) (first types.OID, err error)
	// Newest returns the transaction's catalog, with all that others had committed when Lock last
	// returned or, before any Lock, when the statement began.
	Newest(ctx context.Context) (*catalog.Catalog, error)
}

// Deferrer is a Transaction for which each Lock costs a round trip.
type Deferrer interface {
	// Defer is offered the first change and its footprint. If it accepts, Apply returns that change without a
	// lock. The caller must then take the locks, and discard the change unless before is still the newest
	// catalog and the drawn numbers are free.
	Defer(before *catalog.Catalog, change ddl.Change, f catalog.Footprint) bool
}

// Apply returns a statement's change and the catalog that it is an edit of. cat may be outdated. A
// statement that fails or changes nothing takes no lock.
func Apply(ctx context.Context, tx Transaction, cat *catalog.Catalog, stmt sql.Statement) (*catalog.Catalog, ddl.Change, error) {
	held, first, checked := catalog.Footprint{Locks: map[string]bool{}}, cat.NextOID(), false
	for ; ; checked = true {
		before, reads := cat.Drawing(first).Traced()
		change, err := tx.Apply(before)
		var needed catalog.Footprint
		if err == nil {
			needed, err = footprint(stmt, change, reads)
		} else if types.CodeOf(err) == "XX000" && held.OIDs > 0 && cat.Given(first) { // the shard that held the locks has restarted or failed over
			err = types.Errorf("40001", "could not serialize access: another transaction has taken the object numbers of this definition")
		}
		missing, lacks := without(needed, held)
		if checked && !lacks {
			return before, change, err
		}
		if d, ok := tx.(Deferrer); ok && !checked && lacks && d.Defer(before, change, needed) {
			return before, change, nil
		}
		if lacks {
			reserved, err := tx.Lock(ctx, missing)
			if err != nil {
				return nil, ddl.Change{}, err
			}
			if add(&held, missing); missing.OIDs > 0 {
				first = reserved
			}
		}
		newest, late := tx.Newest(ctx)
		if late != nil && err == nil {
			return nil, ddl.Change{}, late
		}
		if late != nil || newest.Version() == cat.Version() && missing.OIDs == 0 {
			return before, change, err
		}
		if cat = newest; held.OIDs == 0 {
			first = cat.NextOID()
		}
	}
}

// footprint returns what a change must lock; nothing if it does nothing.
func footprint(stmt sql.Statement, change ddl.Change, reads *catalog.Reads) (catalog.Footprint, error) {
	rows, err := change.Edit.Rows()
	var filled []types.OID
	for _, f := range change.Fills {
		filled = append(filled, f.Table)
	}
	f := reads.Footprint(change.Edit, rows, filled, isNarrow(stmt))
	if err != nil || len(rows) == 0 && len(filled) == 0 && change.Then == nil {
		return catalog.Footprint{}, err
	}
	switch stmt.(type) {
	case *sql.ImportCatalog, *sql.DropOwned, *sql.ReassignOwned: // they depend on objects of every kind
		f.All = true
	}
	if f.All {
		f.Locks = nil
	}
	return f, nil
}

// isNarrow reports whether a statement concerns only those definitions that name its object, or a
// relation or function that depends on it.
func isNarrow(stmt sql.Statement) bool {
	switch s := stmt.(type) {
	case *sql.Drop, *sql.DropRoutine:
		return true
	case *sql.AlterEnum:
		return s.Old == "" // a renamed label may stand in any text
	}
	return false
}

// without returns the part of a footprint that is not held, and whether there is any. A footprint
// that draws more numbers than are reserved needs all of them anew, since they must be consecutive.
// Its objects wait for the next round: their keys and some names are made of those numbers.
func without(needed, held catalog.Footprint) (missing catalog.Footprint, lacks bool) {
	missing = catalog.Footprint{All: needed.All && !held.All, Locks: map[string]bool{}}
	for key, exclusive := range needed.Locks {
		if has, ok := held.Locks[key]; !held.All && (!ok || exclusive && !has) {
			missing.Locks[key] = exclusive
		}
	}
	if needed.OIDs > held.OIDs {
		missing.OIDs = needed.OIDs
		maps.DeleteFunc(missing.Locks, func(key string, _ bool) bool { return !catalog.IsDatabaseLock(key) })
	}
	return missing, missing.All || len(missing.Locks) > 0 || missing.OIDs > 0
}

func add(held *catalog.Footprint, more catalog.Footprint) {
	held.All, held.OIDs = held.All || more.All, max(held.OIDs, more.OIDs)
	maps.Copy(held.Locks, more.Locks)
}
