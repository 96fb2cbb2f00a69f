// Package ddl turns a definition statement and a catalog into the next catalog, and tells which tables
// and indexes have to be filled, checked or emptied for it.
//
// [Apply] is a pure function: the same statement on the same catalog gives the same edit, numbers of new
// objects included, wherever it runs. A router applies a statement, and then each shard applies it again.
//
// # Technique
//
// An applier holds the statement's edit of the catalog. It works in three steps:
//
//  1. The statement's own function checks privileges and names, and edits the objects that it names. Work on
//     rows becomes a [Fill], which the caller carries out.
//  2. What depends on those objects follows, by the graph of internal/sql/depend. No statement searches for
//     dependents itself. dropObjects computes one closure, and refuses it or removes it. renaming and
//     reshaping bind the texts that name an object, make the change, and rewrite these texts.
//  3. The passes of passes.go look at the whole edit. They let partitions and publications follow, derive
//     hidden indexes, and refuse an edit that leaves a text which cannot be bound.
//
// # Files
//
//   - Entry: ddl.go, passes.go. Dependents: drop.go, remove.go, rename.go, follow.go.
//   - Stored texts: text.go, view.go, routine_body.go, overload.go, relabel.go, readers.go.
//   - Tables: table.go, column.go, key.go, primary.go, foreign.go, exclusion.go, index*.go, sortindex.go,
//     alter*.go, retype.go, truncate.go, partition*.go, trigger.go, policy.go, sequence.go.
//   - Placement: place*.go, group.go, managed.go, global.go, ranges.go. Online changes: step.go, shadow.go,
//     yield.go.
//   - Types and routines: enum.go, rangetype.go, composite.go, domain.go, routine*.go, aggregate.go,
//     collation*.go, textsearch.go, extension.go.
//   - Roles and databases: role.go, member.go, grant.go, defaults.go, owned.go, revoke.go, database.go.
//   - Copies and followers: import.go, branch.go, region.go, publication*.go, subscription.go, replay.go.
//
// # Invariants
//
//   - A stored text names each object with its schema, so it means the same under every search path. Its
//     dates, times and intervals are written so that they mean the same under all settings.
//   - A statement leaves every text valid that was valid. A text that an earlier release has left invalid
//     blocks no statement, and can be dropped.
//   - What the previous release would apply differently is refused, or done its way, until [Env.Reached] says
//     that the cluster has left it.
//
// # Adding a kind of object
//
//  1. Store it in internal/sql/catalog, and describe its row in docs/format/catalog.md. List its SQL in the Texts
//     method of its relation, domain or routine, which parsing and the catalog's index follow.
//  2. In internal/sql/depend, give it a Kind, which Name and Describe know. Declare what it refers to by OID
//     in edgeList.declare, and the scope of its SQL in Bound.bind. If others can refer to it, say where to
//     look for them in Graph.candidates.
//  3. Here, write its statements in a file and a type of their own, and add them to [Is], apply and
//     [FixedTag]. Pass an expression through applier.expression before you store it. Refuse the statement
//     below a new protocol version.
//  4. Find it in dropTarget, and take it out of the catalog in remover.remove. Wrap a change of its name in
//     renaming.
//  5. Give it its class in internal/sql/pgcatalog's objectClasses, add it to catalogcopy.Objects, and add it to the
//     generated test TestDependents in internal/test/difftest.
//
// DROP … CASCADE, the renames of what it refers to, pg_depend and helios check then cover it.
//
// # Example
//
//	CREATE TYPE extent AS (width int, height int);
//	CREATE INDEX by_width ON photo (((ROW(w, h)::extent).width));
//	DROP TYPE extent CASCADE;
//
// dropTarget finds the type. Its closure has the index, whose text casts to it. The remover takes the index
// out of photo, with a Fill that deletes its entries, and then drops the type. checkTexts binds the remaining
// texts of photo.
package ddl
