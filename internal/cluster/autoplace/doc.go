// Package autoplace keeps the tables of a database on one shard while they are small, and spreads each
// when it has outgrown that.
//
// Tables with strategy auto begin in a group. That is a set of single tables in one slot, so their keys,
// joins and transactions stay on one shard, and resharding moves them like any slot. [PlaceGroup] chooses
// the slot of a new group, and [Groups] lists those of a catalog.
//
// One router of a cluster runs a [Keeper]. In each round it finds the tables that a [Policy] says must leave
// (due.go), asks package advisor where they and their relatives go, records that as a [Decision] in the
// control store, and begins the next online placement change. The routers' usual upkeep copies the rows.
//
// A table that has left carries the option helios.managed. The keeper places it anew if it has outgrown its
// copies, if its key has become skewed, or if another placement has long been cheaper (review.go).
//
// # Invariants
//
//   - Only a table with catalog.Placement.Auto or helios.managed is changed, and none returns to its group.
//   - The limits that end a placement lie well beyond those that permit it, and each move for cost doubles
//     the wait for the next one, so nothing oscillates.
//   - A change begins only while no other placement change or reshard job runs.
//   - The catalog says how far a decision has come (decision.go). A keeper may therefore die at any point,
//     and a user's DDL may abort a change without telling it.
package autoplace
