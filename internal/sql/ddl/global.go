package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// A unique key whose columns do not say where a row lies is held up by a hidden table of its
// own, its key table: hashed by the key, so that rows with equal keys meet on one shard. Its
// columns are the key's, then those of the row's primary key that are not among them, then
// the slot or cell in which the row lies. So it also leads from a key to its row. Routers
// write it in the transaction that writes the row (router/globalindex.go). That of a deferrable
// key has room for equal keys, of different rows: its shard lets one transaction at a time
// write a key, and the router's session looks for equal ones when it is time.
//
// While one shard has all rows its own index says all, and there are no key tables: they come
// with the second shard.

// covered tells whether rows with equal values in a unique index are on one shard anyway.
func (a *applier) covered(rel *catalog.Relation, x *catalog.Index) bool {
	p := rel.Placement
	if !x.Unique || x.Hidden && x.Sorts == "" || a.env.Alone || a.cat().OneShard() || rel.Temp || p.Strategy == catalog.Reference || p.Strategy == catalog.Single {
		return true
	}
	return !slices.ContainsFunc(placeColumns(rel), func(num int16) bool {
		return !slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Column == num })
	})
}

// addKeyTables gives each unique index of the table that needs one its key table.
func (b *builder) addKeyTables() error {
	for _, x := range b.rel.AllIndexes() {
		if x.Global == 0 && !b.covered(b.rel, x) {
			if err := b.addKeyTable(x); err != nil {
				return err
			}
		}
	}
	return nil
}

// dropKeyTables takes the key tables off a table that is placed anew, or goes.
func (a *applier) dropKeyTables(rel *catalog.Relation) {
	for _, x := range rel.AllIndexes() {
		a.dropKeyTable(x)
	}
}

func (a *applier) dropKeyTable(x *catalog.Index) {
	if x.Global != 0 {
		a.edit.DropRelation(x.Global)
		a.fill(Fill{Kind: DropTable, Table: x.Global})
		x.Global, x.GlobalFilling, x.GlobalDamaged = 0, false, false
	}
}

// SpreadKeys readies the catalog of a cluster of one shard for a second one: every unique index that
// needs one gets its key table. They are written from then on, and read once they are filled.
func SpreadKeys(cat *catalog.Catalog, env Env) (Change, error) {
	a, err := newApplier(cat.In(catalog.DatabaseOID), env)
	if err != nil {
		return Change{}, err
	}
	a.edit.SetOneShard(false)
	for _, d := range cat.Databases() {
		a.edit.Within(d.OID, func() {
			for rel := range a.cat().Relations() {
				if err == nil && rel.Kind == catalog.KindTable && !rel.Virtual && !rel.Hidden {
					err = a.spreadKeys(rel)
				}
			}
		})
	}
	a.change.Edit = a.edit
	return a.change, err
}

func (a *applier) spreadKeys(rel *catalog.Relation) error {
	if rel.Placement.Shadow != 0 { // the shadow would lack its key tables
		return errChanging(rel)
	}
	b := &builder{applier: a, rel: rel.Clone()}
	for _, x := range b.rel.AllIndexes() {
		if x.Global != 0 || b.covered(b.rel, x) {
			continue
		}
		if x.Filling {
			return types.Errorf("55000", "unique index %q is not built yet", x.Name).
				WithHint("Wait for CREATE INDEX CONCURRENTLY, or drop the index if that has failed.")
		}
		if err := b.addKeyTable(x); err != nil {
			return err
		}
		x.GlobalFilling = true
	}
	return b.edit.ReplaceRelation(b.rel)
}

// fillKeyTable gives a new index of a table that may have rows its key table, if it needs one.
func (b *builder) fillKeyTable(x *catalog.Index) error {
	if b.covered(b.rel, x) {
		return nil
	}
	b.fill(Fill{Kind: FillKeys, Table: b.rel.OID, Index: x.OID})
	return b.addKeyTable(x)
}

// renewKeys has the unique keys that read a converted column hold for its new values. Key tables
// that have them, as a part of the primary key at least, are made anew.
func (b *builder) renewKeys(col *catalog.Column) error {
	primary, _ := b.rel.PrimaryKey.Columns()
	for _, x := range b.rel.AllIndexes() {
		reads := usesColumn(b.rel, x, col)
		if reads {
			b.checkDeferrable(x)
		}
		if x.Global == 0 || !reads && !slices.Contains(primary, col.Num) {
			continue
		}
		b.dropKeyTable(x)
		if err := b.addKeyTable(x); err != nil {
			return err
		}
		again := Fill{Kind: FillKeys, Table: b.rel.OID, Index: x.OID}
		if !slices.ContainsFunc(b.change.Fills, func(f Fill) bool { return f.Kind == again.Kind && f.Index == again.Index }) {
			b.fill(again)
		}
	}
	return nil
}

func (b *builder) addKeyTable(x *catalog.Index) error {
	keys := &catalog.Relation{
		OID: b.edit.NextOID(), Schema: "helios", Name: "key_" + itoa(int(x.StorageID())), Kind: catalog.KindTable,
		Owner: b.rel.Owner, Parent: b.rel.OID, Hidden: true, Placement: catalog.Placement{Strategy: catalog.Hash},
	}
	keys.PrimaryKey = &catalog.Index{
		OID: b.edit.NextOID(), Name: keys.Name + "_pkey", Unique: true, Primary: true, Hidden: true, Method: "btree",
	}
	if b.rel.Placement.Strategy == catalog.Geo {
		keys.DigestKey = b.cat().NewDigestKey(keys.OID)
		addDigestColumns(keys, x)
	} else if err := b.addValueColumns(keys, x); err != nil {
		return err
	}
	if x.Deferrable {
		keys.Indexes = []*catalog.Index{{
			OID: b.edit.NextOID(), Name: keys.Name + "_key", Unique: true, Deferrable: true, Hidden: true, Method: "btree",
			Keys: slices.Clone(keys.PrimaryKey.Keys[:len(keys.Placement.KeyColumns)]), NullsNotDistinct: x.NullsNotDistinct,
		}}
	}
	addKeyColumn(keys, "helios_cell", types.T(types.Int4OID))
	twin := &builder{applier: b.applier, rel: keys}
	if err := twin.colocate(nil); err != nil {
		return err
	}
	x.Global, x.GlobalDamaged = keys.OID, false
	return b.edit.AddRelation(keys)
}

func addKeyColumn(keys *catalog.Relation, name string, t types.Type) int16 {
	num := int16(len(keys.Columns) + 1)
	keys.Columns = append(keys.Columns, catalog.Column{Num: num, Name: name, Type: types.T(t.OID), NotNull: true})
	return num
}

// addValueColumns gives a key table the columns of the key, and those of the rest of the primary key.
func (b *builder) addValueColumns(keys *catalog.Relation, x *catalog.Index) error {
	columns := make([]int16, len(x.Keys))
	for i, k := range x.Keys {
		t, err := b.keyType(k)
		if err != nil {
			return err
		}
		columns[i] = k.Column
		num := addKeyColumn(keys, "helios_key"+itoa(i+1), t)
		keys.Columns[num-1].NotNull = !x.NullsNotDistinct
		keys.PrimaryKey.Keys = append(keys.PrimaryKey.Keys, catalog.IndexKey{Column: num})
		keys.Placement.KeyColumns = append(keys.Placement.KeyColumns, num)
	}
	for _, k := range b.rel.PrimaryKey.Keys {
		if !slices.Contains(columns, k.Column) {
			num := addKeyColumn(keys, "helios_row"+itoa(int(k.Column)), b.rel.Columns[k.Column-1].Type)
			keys.Columns[num-1].NotNull = b.rel.Columns[k.Column-1].NotNull // a hidden key includes the shard key, which may be NULL
			if x.Deferrable {
				keys.PrimaryKey.Keys = append(keys.PrimaryKey.Keys, catalog.IndexKey{Column: num})
			}
		}
	}
	return nil
}

// addDigestColumns is addValueColumns for a table that is placed by zone. Its key table is spread over
// all zones, so it holds two digests and no value.
func addDigestColumns(keys *catalog.Relation, x *catalog.Index) {
	key, row := addKeyColumn(keys, "helios_key1", types.T(types.ByteaOID)), addKeyColumn(keys, "helios_row", types.T(types.ByteaOID))
	keys.PrimaryKey.Keys, keys.Placement.KeyColumns = []catalog.IndexKey{{Column: key}}, []int16{key}
	if x.Deferrable {
		keys.PrimaryKey.Keys = append(keys.PrimaryKey.Keys, catalog.IndexKey{Column: row})
	}
}

// keyType is the type of an index key's values.
func (b *builder) keyType(k catalog.IndexKey) (types.Type, error) {
	if k.Column != 0 {
		return b.rel.Columns[k.Column-1].Type, nil
	}
	e, err := sql.ParseExpr(k.Expr)
	if err != nil {
		return types.Type{}, err
	}
	bound, err := binder.BindExpr(e, b.rel, types.Type{}, b.bindKept())
	if err != nil {
		return types.Type{}, err
	}
	return bound.Type(), nil
}
