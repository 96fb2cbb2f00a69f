package ddl

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// pass is a step that runs once a statement has edited the catalog. It derives what follows from the
// edit, or refuses it, whichever statement has caused it.
type pass func(a *applier, stmt sql.Statement) error

// passes run in this order, and the first error ends the statement.
var passes = []pass{
	// What follows from the edit.
	func(a *applier, stmt sql.Statement) error { return partitioner{a}.syncAll(stmt) },
	func(a *applier, _ sql.Statement) error { return pinner{applier: a}.pinTemporary() },
	func(a *applier, stmt sql.Statement) error { collationVersions{a}.markFirstUses(stmt); return nil },
	func(a *applier, _ sql.Statement) error { return storedValues{a}.fixRetyped() },
	(*applier).checkTexts,
	func(a *applier, stmt sql.Statement) error { return storedValues{a}.checkExecute(stmt) },
	// What other features require of it.
	ofEdit((*applier).protectChanges),
	ofEdit((*applier).checkPolicies),
	ofEdit((*applier).followPublications),
	(*applier).checkReplayed,
	ofEdit((*applier).checkInherited),
	ofEdit((*applier).checkConflictOptions),
	ofEdit((*applier).checkPlacedLabels),
	ofEdit((*applier).identifyTables),
	// Hidden tables and indexes.
	func(a *applier, _ sql.Statement) error { return excluder{a}.settle() },
	func(a *applier, _ sql.Statement) error { return collationDefiner{a}.settleOrders() },
}

// ofEdit makes a pass of a step that does not ask for the statement.
func ofEdit(step func(*applier) error) pass {
	return func(a *applier, _ sql.Statement) error { return step(a) }
}

// storagePasses run after the passes. They record in the catalog what the fills do to stored rows.
var storagePasses = []func(before *catalog.Catalog, edit *catalog.Edit, fills []Fill) error{
	recordConversions, renewCounters, renewEmptied, recordRewrites,
}
