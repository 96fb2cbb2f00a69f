package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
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

// declare makes a statement that sets helios.managed wait for the protocol version that has it.
func (m manager) declare(options []sql.Option) {
	if slices.ContainsFunc(options, isManagedOption) {
		m.needs(protocol.ManagedPlacement)
	}
}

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

// beforeRetype places a managed table by its primary key if a command gives its shard key a type that cannot
// place rows in the same way. It reports whether it did; the command must then wait until the rows have moved.
func (m manager) beforeRetype(c *sql.AlterCmd) (moved bool, err error) {
	col, ok := m.rel.Column(c.Name)
	if c.Kind != "alter type" || !ok {
		return false, nil
	}
	to, _, err := m.columnType(*c.Type)
	hashed := !types.IsVector(to.OID) && to.OID != types.SparsevecOID && types.Comparable(to.OID) && checkOrdered(to) == nil
	if err != nil || hashed && !types.IsVector(col.Type.OID) || types.IsVector(to.OID) && types.IsVector(col.Type.OID) {
		return false, nil // the command reports the error
	}
	for _, rel := range append(m.cat().Descendants(m.rel), m.rel) {
		if own, ok := rel.Column(c.Name); ok && isManagedKey(rel, own) {
			if err := (manager{&builder{applier: m.applier, rel: rel.Clone()}}).placeByPrimaryKey(); err != nil {
				return false, err
			}
			moved = true
		}
	}
	return moved, nil
}
