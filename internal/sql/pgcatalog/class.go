package pgcatalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// relations calls f for every relation that users see, system relations included.
func (v *View) relations(f func(*catalog.Relation)) {
	all := v.cat.Relations()
	if v.only != nil {
		all = slices.Values(v.only)
	}
	for r := range all {
		if !r.Hidden && !(v.forDump && r.Schema == ownSchema) {
			f(r)
		}
	}
}

// eachIndex calls f for every index of every visible table.
func (v *View) eachIndex(f func(*catalog.Relation, *catalog.Index)) {
	v.relations(func(r *catalog.Relation) {
		for _, x := range r.AllIndexes() {
			if !x.Hidden {
				f(r, x)
			}
		}
	})
}

// namespaceOID gives the number of a schema, 0 if there is none.
func (v *View) namespaceOID(schema string) types.OID {
	if s, ok := v.cat.Schema(schema); ok {
		return s.OID
	}
	return 0
}

func (v *View) classes(emit func(fields)) {
	v.relations(func(r *catalog.Relation) {
		if r.Kind == catalog.KindIndex {
			return
		}
		class := v.class(r)
		if v.forDump {
			if toast := toastClass(r, class); toast != nil {
				emit(toast)
			}
		}
		emit(class)
	})
	v.eachIndex(func(r *catalog.Relation, x *catalog.Index) {
		emit(fields{
			"oid": x.OID, "relname": x.Name, "relnamespace": v.namespaceOID(r.Schema), "relowner": r.Owner,
			"relam": accessMethodOID(x.DeclaredMethod()), "relfilenode": types.OID(x.StorageID()), "relkind": indexKind(r), "relispartition": x.Parent != 0,
			"relpersistence": persistence(r), "relnatts": len(x.Keys) + len(x.Include), "relispopulated": true,
			"relreplident": byte('n'), "reloptions": optionList(x.Options),
		})
	})
}

// relationACL is the list that pg_class shows: an index has none, a system relation its own.
func relationACL(cat *catalog.Catalog, r *catalog.Relation) []catalog.Grant {
	if r.Virtual && r.Kind != catalog.KindIndex {
		return cat.Access(r).ACL
	}
	return r.ACL
}

func (v *View) class(r *catalog.Relation) fields {
	f := fields{
		"oid": r.OID, "relname": r.Name, "relnamespace": v.namespaceOID(r.Schema), "reltype": r.RowType,
		"relowner": r.Owner, "relkind": kindOf(r), "relnatts": len(userColumns(r)), "relpersistence": persistence(r),
		"relispopulated": !r.Unfilled, "relreplident": byte('n'), "reloptions": optionList(r.Options),
		"relacl": v.aclItems(relationACL(v.cat, r)), "relrowsecurity": r.RowSecurity, "relforcerowsecurity": r.ForceRowSecurity,
	}
	switch kindOf(r) {
	case catalog.KindTable, 'm':
		f["relam"], f["relfilenode"], f["reltuples"] = types.OID(heapOID), types.OID(r.StorageID()), -1.0
		if s := v.cat.Statistics(r.OID); s != nil {
			f["reltuples"], f["relpages"] = s.Rows, (s.Bytes+pageBytes-1)/pageBytes
		}
		f["relhasindex"] = hasIndex(r)
		if !r.Virtual {
			f["relreplident"] = cmp.Or(r.ReplicaIdentity, catalog.IdentityDefault)
		}
	case catalog.KindSequence:
		f["relnatts"], f["relpages"], f["reltuples"], f["relfilenode"] = len(sequenceColumns), 1, 1.0, r.OID
	}
	checks := 0
	for _, c := range r.Constraints {
		if c.Kind == 'c' {
			checks++
		}
	}
	f["relchecks"], f["relhasrules"], f["relhastriggers"] = checks, kindOf(r) == catalog.KindView || r.Materialized(), v.hasTriggers(r)
	return v.withPartitioning(f, r)
}

// hasTriggers tells whether PostgreSQL would keep triggers for a table: those of foreign
// keys, on both sides. psql asks for foreign keys only where there are triggers.
func (v *View) hasTriggers(r *catalog.Relation) bool {
	return len(r.Triggers) > 0 || v.foreignKeyed()[r.OID] ||
		slices.ContainsFunc(v.cat.Ancestors(r), func(parent *catalog.Relation) bool { return v.foreignKeyed()[parent.OID] })
}

// foreignKeyTables returns the tables on either side of a foreign key.
func (v *View) foreignKeyTables() map[types.OID]bool {
	tables := map[types.OID]bool{}
	for r := range v.cat.Relations() {
		for _, c := range r.Constraints {
			if c.Kind == 'f' {
				tables[r.OID], tables[c.RefTable] = true, true
			}
		}
	}
	return tables
}

func hasIndex(r *catalog.Relation) bool {
	for _, x := range r.AllIndexes() {
		if !x.Hidden {
			return true
		}
	}
	return false
}

func persistence(r *catalog.Relation) byte {
	switch {
	case r.Temp:
		return 't'
	case r.Unlogged:
		return 'u'
	}
	return 'p'
}

// optionList gives reloptions, name=value; nil when there are none.
func optionList(options []sql.Option) any {
	if len(options) == 0 {
		return nil
	}
	var out []string
	for _, o := range options {
		name, value := o.Name, "true"
		if o.Namespace != "" {
			name = o.Namespace + "." + name
		}
		if o.Value != nil {
			value = *o.Value
		} else if len(o.List) > 0 {
			value = strings.Join(o.List, ",")
		}
		out = append(out, name+"="+value)
	}
	return out
}

// userColumns returns the columns that have a row in pg_attribute, dropped ones included. A
// hidden row id that has an attnum appears as a dropped column when others follow it, because
// clients rely on attnum having no gaps.
func userColumns(r *catalog.Relation) []*catalog.Column {
	var out []*catalog.Column
	for i := range r.Columns {
		switch c := &r.Columns[i]; {
		case c.Unnumbered:
		case c.Dropped && r.AttNum(c.Num) != c.Num:
			out = append(out, droppedColumn(r, c))
		case !c.Hidden:
			out = append(out, c)
		case i < len(r.Columns)-1:
			out = append(out, droppedColumn(r, c))
		}
	}
	return out
}

func droppedColumn(r *catalog.Relation, c *catalog.Column) *catalog.Column {
	return &catalog.Column{Num: c.Num, Name: "........pg.dropped." + text(int64(r.AttNum(c.Num))) + "........", Type: c.Type, Dropped: true}
}

// systemColumns are the columns that every table has in PostgreSQL; of them Helios can
// read tableoid alone.
var sequenceColumns = []catalog.Column{
	{Num: 1, Name: "last_value", Type: types.T(types.Int8OID), NotNull: true},
	{Num: 2, Name: "log_cnt", Type: types.T(types.Int8OID), NotNull: true},
	{Num: 3, Name: "is_called", Type: types.T(types.BoolOID), NotNull: true},
}

func (v *View) attributes(emit func(fields)) {
	v.relations(func(r *catalog.Relation) { v.attributesOf(r, emit) })
	v.eachIndex(func(r *catalog.Relation, x *catalog.Index) { v.attributesOfIndex(r, x, emit) })
}

func (v *View) attributesOf(r *catalog.Relation, emit func(fields)) {
	switch kindOf(r) {
	case catalog.KindIndex:
		return
	case catalog.KindSequence:
		for i := range sequenceColumns {
			emit(v.attribute(r.OID, &sequenceColumns[i]))
		}
		return
	case catalog.KindTable:
		emit(v.attribute(r.OID, &catalog.Column{Num: -6, Name: "tableoid", Type: types.T(types.OIDOID), NotNull: true}))
	}
	for _, c := range userColumns(v.withDomains(r)) {
		row := v.attribute(r.OID, c)
		if r.Partition != nil && !c.Dropped {
			row["attislocal"], row["attinhcount"] = false, 1
		}
		emit(row)
	}
}

func (v *View) attributesOfIndex(r *catalog.Relation, x *catalog.Index, emit func(fields)) {
	for _, c := range v.indexColumns(r, x) {
		emit(v.attribute(x.OID, &c))
	}
}

// indexColumns gives an index's columns as pg_attribute shows them.
func (v *View) indexColumns(r *catalog.Relation, x *catalog.Index) []catalog.Column {
	var out []catalog.Column
	add := func(num int16) {
		c := r.Columns[num-1]
		out = append(out, catalog.Column{Num: int16(len(out) + 1), Name: c.Name, Type: c.Type, Dims: c.Dims, Collation: c.Collation})
	}
	taken := make(map[string]bool)
	for i := range x.Keys {
		k := &x.Keys[i]
		if k.Column != 0 {
			add(k.Column)
			continue
		}
		e := k.ParsedExpr()
		out = append(out, catalog.Column{
			Num: int16(len(out) + 1), Name: unusedName(taken, sql.KeyName(e)), Type: v.expressionType(e),
		})
	}
	for _, num := range x.Include {
		add(num)
	}
	for _, c := range out {
		taken[c.Name] = true
	}
	return out
}

func unusedName(taken map[string]bool, name string) string {
	for n := 0; ; n++ {
		try := name
		if n > 0 {
			try += string(rune('0' + n%10))
		}
		if !taken[try] || n > 9 {
			taken[try] = true
			return try
		}
	}
}

func (v *View) attribute(rel types.OID, c *catalog.Column) fields {
	f := fields{
		"attrelid": rel, "attname": c.Name, "attnum": c.Num, "attstattarget": -1, "attndims": c.Dims,
		"attcacheoff": -1, "atttypmod": c.Type.Mod, "attnotnull": c.NotNull, "attisdropped": c.Dropped,
		"atthasdef": c.Default != "", "atthasmissing": c.Missing != "", "attislocal": true,
		"attidentity": c.Identity, "attgenerated": c.Generated, "attacl": v.aclItems(c.ACL),
	}
	if c.Num < 0 {
		f["attstattarget"] = 0
	}
	info := types.Lookup(c.Type.OID)
	if c.Dropped || info == nil {
		f["attname"], f["attlen"], f["attalign"], f["attstorage"] = c.Name, -1, byte('i'), byte('p')
		return f
	}
	f["atttypid"], f["attlen"], f["attbyval"] = c.Type.OID, info.Len, info.ByVal
	f["attalign"], f["attstorage"] = info.Align, info.Storage
	if c.Domain != 0 {
		f["atttypid"], f["atttypmod"] = c.Domain, -1
	}
	f["attcollation"] = v.columnCollation(c, info)
	return f
}

func (v *View) columnCollation(c *catalog.Column, info *types.Info) types.OID {
	if c.Collation != "" && info.Collation != 0 {
		return v.collationOID(c.Collation)
	}
	return info.Collation
}

// derivedOID makes the OID of a column's default or, for column 0, of a view's rule or a
// table's TOAST table. These OIDs are above all stored ones.
func derivedOID(rel types.OID, column int16) types.OID {
	return 1<<31 | (rel-types.FirstUserOID)<<11 | types.OID(column)
}

func (v *View) defaults(emit func(fields)) {
	v.relations(func(r *catalog.Relation) {
		for _, c := range userColumns(r) {
			if c.Default != "" && !c.Dropped {
				emit(fields{"oid": derivedOID(r.OID, c.Num), "adrelid": r.OID, "adnum": c.Num, "adbin": defaultText(v.cat, c)})
			}
		}
	})
}

func (v *View) indexes(emit func(fields)) {
	v.eachIndex(func(r *catalog.Relation, x *catalog.Index) {
		f := fields{
			"indexrelid": x.OID, "indrelid": r.OID, "indnatts": len(x.Keys) + len(x.Include), "indnkeyatts": len(x.Keys),
			"indisunique": x.Unique, "indnullsnotdistinct": x.NullsNotDistinct, "indisprimary": x.Primary, "indisexclusion": x.Excludes != nil,
			"indimmediate": !x.Deferrable, "indisvalid": !x.Filling && !x.Incomplete, "indisready": true, "indislive": true,
		}
		var key, option []int16
		var class, coll []types.OID
		var exprs []string
		columns := v.indexColumns(r, x)
		for i, k := range x.Keys {
			key = append(key, k.Column)
			option = append(option, keyOption(k))
			class = append(class, opclassOID(x.Method, k.OpClass, columns[i].Type.OID))
			coll = append(coll, v.keyCollation(k, &columns[i]))
			if k.Column == 0 {
				exprs = append(exprs, k.Expr)
			}
		}
		f["indkey"], f["indoption"] = append(key, x.Include...), option
		f["indclass"], f["indcollation"], f["indisreplident"] = class, coll, x.ReplicaIdentity
		if exprs != nil {
			f["indexprs"] = strings.Join(exprs, ", ")
		}
		if x.Where != "" {
			f["indpred"] = x.Where
		}
		emit(f)
	})
}

// keyOption gives the bits of indoption: 1 descending, 2 nulls first.
func keyOption(k catalog.IndexKey) int16 {
	var bits int16
	if k.Desc {
		bits |= 1
	}
	if k.NullsFirst {
		bits |= 2
	}
	return bits
}

func (v *View) keyCollation(k catalog.IndexKey, c *catalog.Column) types.OID {
	if k.Collation != "" {
		return v.collationOID(k.CollationName())
	}
	if info := types.Lookup(c.Type.OID); info != nil {
		return v.columnCollation(c, info)
	}
	return 0
}

func (v *View) sequences(emit func(fields)) {
	v.relations(func(r *catalog.Relation) {
		if s := r.Sequence; s != nil {
			emit(fields{
				"seqrelid": r.OID, "seqtypid": s.Type, "seqstart": s.Start, "seqincrement": s.Increment,
				"seqmax": s.Max, "seqmin": s.Min, "seqcache": s.Cache, "seqcycle": s.Cycle,
			})
		}
	})
}
