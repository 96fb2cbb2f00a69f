// Package depend derives the graph of dependencies between the objects of a database from its catalog.
// DROP, RENAME, pg_depend, a table's restore and helios check all read it.
//
// The catalog refers to some objects by OID, such as a column's type, and stores expressions as text. A
// [Graph] turns both into edges, as PostgreSQL records them in pg_depend. Nothing of it is stored.
//
// # Technique
//
// An [Object] is a definition, which has a row in the catalog, or a part of one: a column, default,
// constraint, index, trigger or policy. [Graph.Edges] lists what a definition and its parts depend on.
// It reads the references by OID, and binds each [Text] to learn what its names resolve to.
//
// The opposite direction asks the catalog's index for the definitions that may name an object, and
// keeps those of their edges that lead to it. So a statement binds only the neighbours of what it
// changes. Only schemas, collations, text search objects and extensions need a scan.
//
//   - To drop, [Graph.Closure] finds all that cannot stay.
//   - To rename or to change columns, [Graph.Users] binds the texts before the change, and
//     [Users.Follow] writes them so that they mean the same afterwards.
//   - [Graph.Broken] finds a text that a change has made invalid nevertheless.
//
// # Files
//
//   - object.go: the kinds of objects, their names and descriptions.
//   - edges.go: what each kind refers to by OID. graph.go: the opposite direction, and closures.
//   - text.go: the scope in which each kind of text is bound. references.go, columns.go and constants.go:
//     what its names refer to.
//   - follow.go and spell.go: rewriting. check.go: texts that do not bind. readers.go: texts whose value
//     would depend on their reader.
//   - temporary.go: rewriting the texts of temporary relations after the change, in their own session.
//
// # Invariants
//
//   - The answers depend on the catalog alone, so a router and its shards agree.
//   - A text that does not bind has the edges that its names still suggest. A catalog with such a text
//     can be repaired by DROP.
//   - A Graph keeps what it has derived. After a change of the catalog, make a new one.
//
// # Example
//
//	CREATE FUNCTION price_of(wanted int) RETURNS int
//	BEGIN ATOMIC SELECT price FROM product WHERE id = wanted; END
//
// The routine has edges to product and to its columns price and id, so the closure of price has the
// routine. After RENAME price TO wanted, the plain rewrite would compare id with the column. Follow
// notices that a name resolves differently, and stores product.id = price_of.wanted instead.
package depend
