package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// The option helios.managed says that Helios has chosen a table's placement. The user does not know that
// choice, so it must not make a statement fail: a table that loses its shard key is placed by its primary key.

// manager applies the rules of helios.managed to a table.
type manager struct{ *builder }

// placing are the options that say where the rows of a managed table lie.
var placing = []string{"strategy", "shard_key", "colocate_with", "metric", "num_centroids"}

func isManagedOption(o sql.Option) bool { return o.Namespace == "helios" && o.Name == "managed" }

func isPlacing(o sql.Option) bool { return o.Namespace == "helios" && slices.Contains(placing, o.Name) }

// handOver returns what remains of a table's other options when a statement sets or resets those in said.
// Whoever names a placement without helios.managed takes the table over. A strategy beside helios.managed is
// a whole new choice, which keeps nothing of the former one.
func handOver(options, said []sql.Option, sets bool) []sql.Option {
	switch managed := slices.ContainsFunc(said, isManagedOption); {
	case !managed && slices.ContainsFunc(said, isPlacing):
		return slices.DeleteFunc(options, isManagedOption)
	case managed && sets && slices.ContainsFunc(said, func(o sql.Option) bool { return o.Name == "strategy" }):
		return slices.DeleteFunc(options, isPlacing)
	}
	return options
}

// isManagedKey reports whether Helios has named a column as the shard key of a table, or of its new partitions.
func isManagedKey(rel *catalog.Relation, col *catalog.Column) bool {
	if !rel.Managed() {
		return false
	}
	o, _ := catalog.ParsePlacement(rel.Options) // they were valid when they were set
	return slices.Contains(o.ShardKey, col.Name) || placesByVector(rel, col)
}

// placeByPrimaryKey gives a managed table the placement that needs no other column.
func (m manager) placeByPrimaryKey() error {
	return m.tableOptions(&sql.AlterCmd{Kind: "set options", Options: []sql.Option{
		{Namespace: "helios", Name: "strategy", Value: new(string(catalog.Hash))},
		{Namespace: "helios", Name: "managed", Value: new("true")},
	}})
}

// releaseKey takes a column that is being dropped out of a managed table's shard key. If the column is also in
// the key under which the rows are stored, the change of that key moves them, so they are rewritten only once.
func (m manager) releaseKey(col *catalog.Column) error {
	rel := m.rel
	switch {
	case !isManagedKey(rel, col):
		return nil
	case rel.Placement.Strategy != catalog.Hash || !keyedBy(rel, col) && !inHiddenKey(rel, col):
		return m.placeByPrimaryKey()
	}
	rel.Options = slices.DeleteFunc(rel.Options, func(o sql.Option) bool { return isPlacing(o) && o.Name != "strategy" })
	if keyedBy(rel, col) {
		return m.edit.ReplaceRelation(rel) // dropPrimaryKey follows
	}
	class := rel.KeyClass()
	m.dropKeyTables(rel)
	rel.Placement.KeyColumns = nil
	m.hideKey()
	return m.rekeyed(class)
}

// keyRelease says whether an ALTER TABLE gives up the shard key that Helios has chosen for its table.
type keyRelease byte

const (
	releaseIfRefused keyRelease = iota
	releaseFirst                // the table is placed by its primary key, and all commands wait for that
	releaseNever
)

// withoutManagedKey calls apply. If that refuses an ALTER TABLE which would be accepted once the table is placed
// by its primary key, it returns the change that places it so, with the statement as its Rest.
func withoutManagedKey(stmt sql.Statement, env Env, apply func(Env) (Change, error)) (Change, error) {
	change, refusal := apply(env)
	if _, alters := stmt.(*sql.AlterTable); !alters || types.CodeOf(refusal) != "0A000" || env.managedKey != releaseIfRefused {
		return change, refusal
	}
	env.managedKey = releaseFirst
	released, err := apply(env)
	if err != nil || released.Rest == nil {
		return change, refusal
	}
	env.managedKey = releaseNever
	if _, err := Apply(released.Edit.Catalog(), released.Rest, env); err != nil {
		return change, refusal // the key was not the cause, so no row is moved in vain
	}
	return released, nil
}

// beforeCommand places a managed table by its primary key if its statement has asked for that, or if a command gives
// its shard key a type that cannot place rows in the same way. It reports whether it did; the command must then
// wait until the rows have moved.
func (m manager) beforeCommand(c *sql.AlterCmd) (moved bool, err error) {
	all := m.env.managedKey == releaseFirst
	if !all && !m.retypesPastPlacing(c) {
		return false, nil
	}
	for _, rel := range append(m.cat().Descendants(m.rel), m.rel) {
		if slices.ContainsFunc(rel.Columns, func(col catalog.Column) bool { return (all || col.Name == c.Name) && isManagedKey(rel, &col) }) {
			if err := (manager{&builder{applier: m.applier, rel: rel.Clone()}}).placeByPrimaryKey(); err != nil {
				return false, err
			}
			moved = true
		}
	}
	return moved, nil
}

// retypesPastPlacing reports whether a command gives a column a type that cannot place rows as its present one does.
func (m manager) retypesPastPlacing(c *sql.AlterCmd) bool {
	col, ok := m.rel.Column(c.Name)
	if c.Kind != "alter type" || !ok {
		return false
	}
	to, _, err := m.columnType(*c.Type)
	if err != nil { // the command reports it
		return false
	}
	if types.IsVector(col.Type.OID) {
		return !types.IsVector(to.OID)
	}
	hashed := !types.IsVector(to.OID) && to.OID != types.SparsevecOID && types.Comparable(to.OID)
	return !hashed || checkOrdered(to) != nil
}
