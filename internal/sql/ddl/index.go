package ddl

import (
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/types"
)

func (a *applier) createIndex(s *sql.CreateIndex) error {
	table, err := a.resolve(s.Table)
	if err != nil {
		return err
	}
	if table.Kind != catalog.KindTable {
		return types.Errorf("42809", "cannot create index on relation %q", table.Name).
			WithDetail("This operation is not supported for %ss.", words[table.Kind])
	}
	if table.Virtual || table.Hidden {
		return types.Errorf("42501", "permission denied: %q is a system catalog", table.Name)
	}
	if err := a.owns(table.Owner, "table", table.Name); err != nil {
		return err
	}
	name := types.TruncateName(s.Name)
	if name == "" {
		name = chooseName(table.Name, indexWords(s.Keys, s.Include), "idx", relationTaken(a.cat(), table.Schema))
	} else if _, ok := a.cat().Relation(table.Schema, name); ok {
		if s.IfNotExists {
			a.notice("42P07", "relation %q already exists, skipping", name)
			return nil
		}
		return types.Errorf("42P07", "relation %q already exists", name)
	}
	next := table.Clone()
	x, err := a.newIndex(next, name, s)
	if err != nil {
		return err
	}
	next.Indexes = append(next.Indexes, x)
	online := s.Concurrently && !table.Temp
	b := &builder{applier: a, rel: next}
	global := x.Method == "btree" && !b.covered(next, x)
	switch {
	case !x.Backfilled():
		if _, ok := x.Nearest(); ok && (x.Keys[0].Column == 0 || x.Where != "") { // which may fail for a row
			a.fill(Fill{Kind: FillIndex, Table: table.OID, Index: x.OID})
		}
	case online:
		x.Filling = true
		a.change.Online = append(a.change.Online, x.OID)
		if global { // a router fills it after the entries
			if err := b.addKeyTable(x); err != nil {
				return err
			}
		}
	default:
		a.fill(Fill{Kind: FillIndex, Table: table.OID, Index: x.OID})
		if err := b.fillKeyTable(x); err != nil {
			return err
		}
	}
	return a.edit.ReplaceRelation(next)
}

// indexWords makes the middle of an index's name from its keys and the columns it includes.
func indexWords(keys []sql.IndexKey, include []string) string {
	var out []string
	for _, k := range keys {
		out = append(out, keyWord(k.Column, k.Expr))
	}
	return sqlJoin(numbered(append(out, include...)))
}

// keyWord is what a key, of a column or an expression, gives to the name of its index.
func keyWord(column string, e sql.Expr) string {
	if e == nil {
		return column
	}
	return sql.KeyName(e)
}

// numbered tells equal words apart: expr, expr1, expr2.
func numbered(words []string) []string {
	var out []string
	for _, word := range words {
		next := word
		for n := 1; slices.Contains(out, next); n++ {
			next = word + itoa(n)
		}
		out = append(out, next)
	}
	return out
}

// methods are the index methods taken, and what is built for them.
var methods = map[string]string{"btree": "btree", "hash": "btree", "hnsw": "hnsw", "ivfflat": "ivfflat"}

func (a *applier) newIndex(table *catalog.Relation, name string, s *sql.CreateIndex) (*catalog.Index, error) {
	method, ok := methods[s.Method]
	switch {
	case inverted.IsMethod(s.Method):
		method = s.Method
	case !ok && alternatives[s.Method] != "":
		return nil, notYet("access method "+strconv.Quote(s.Method), alternatives[s.Method])
	case !ok:
		return nil, types.Errorf("42704", "access method %q does not exist", s.Method)
	case s.Method == "hash":
		a.notice("00000", "index %q is built as btree, which answers the same conditions", name)
	}
	if len(s.Keys)+len(s.Include) > indexKeysMax {
		return nil, types.Errorf("54011", "cannot use more than %d columns in an index", indexKeysMax)
	}
	x := &catalog.Index{
		OID: a.edit.NextOID(), Name: name, Unique: s.Unique, Method: method, NullsNotDistinct: s.NullsNotDistinct,
		Options: s.Options,
	}
	var err error
	if x.Include, err = includeColumns(table, s.Include); err != nil {
		return nil, err
	}
	var keyTypes []types.Type
	for i := range s.Keys {
		k, t, err := a.indexKey(table, &s.Keys[i])
		if err != nil {
			return nil, err
		}
		if err := a.checkClassSchema(s.Keys[i].OpClass, s.Method); err != nil {
			return nil, err
		}
		if err := checkKeyOf(method, t, k, &s.Keys[i]); err != nil {
			return nil, err
		}
		x.Keys, keyTypes = append(x.Keys, k), append(keyTypes, t)
	}
	if s.Where != nil {
		if x.Where, err = a.predicate(s.Where, table); err != nil {
			return nil, err
		}
	}
	if err := (storedValues{a}).admitIndex(table, x); err != nil {
		return nil, err
	}
	if method == "btree" {
		// PostgreSQL refuses any other hash index, so that stays a B-tree in dumps too.
		plain := len(x.Keys) == 1 && !x.Unique && x.Include == nil && !x.Keys[0].Desc && !x.Keys[0].NullsFirst && x.Keys[0].OpClass == ""
		x.Hash = s.Method == "hash" && plain
		return x, checkIndexOptions(s.Options, btreeOptions)
	}
	if inverted.IsMethod(method) {
		return x, a.checkInvertedIndex(s, table, x, keyTypes)
	}
	return x, a.checkVectorIndex(s, table, x)
}

// checkKeyOf applies the rules of an access method to a key, in its stored and its written form.
func checkKeyOf(method string, t types.Type, k catalog.IndexKey, written *sql.IndexKey) error {
	switch {
	case method == "btree":
		return checkBtreeKey(t, k)
	case inverted.IsMethod(method):
		return checkInvertedKey(method, t, written)
	}
	return checkVectorKey(method, t, written)
}

// predicate keeps the condition of a partial index, which must be immutable.
func (a *applier) predicate(e sql.Expr, table *catalog.Relation) (string, error) {
	text, err := a.condition(e, table, "index predicate", "WHERE")
	if err != nil {
		return "", err
	}
	_, bound, err := a.expression(e, table, types.T(types.BoolOID), "index predicate")
	if err == nil {
		err = storedValues{a}.requireImmutable(bound, "functions in index predicate must be marked IMMUTABLE")
	}
	return text, err
}

// indexKey reads one key and gives the type of its values.
func (a *applier) indexKey(table *catalog.Relation, k *sql.IndexKey) (catalog.IndexKey, types.Type, error) {
	out, t, err := collationDefiner{a}.uncollatedKey(table, k)
	if err == nil && k.Collation != nil {
		_, err = collationDefiner{a}.declared(k.Collation, t)
		out.Collation = k.Collation[len(k.Collation)-1]
	}
	return out, t, err
}

func (d collationDefiner) uncollatedKey(table *catalog.Relation, k *sql.IndexKey) (catalog.IndexKey, types.Type, error) {
	out := catalog.IndexKey{
		OpClass: strings.Join(k.OpClass, "."), Desc: k.Desc,
		NullsFirst: k.NullsFirst || k.Desc && !k.NullsLast,
	}
	if k.Expr == nil {
		c, ok := table.Column(k.Column)
		if !ok || c.Hidden {
			if err := refuseColumn(k.Column, table, "index"); err != nil {
				return out, types.Type{}, err
			}
			return out, types.Type{}, types.Errorf("42703", "column %q does not exist", k.Column)
		}
		out.Column = c.Num
		return out, c.Type, nil
	}
	text, bound, err := d.expression(k.Expr, table, types.Type{}, "index expression")
	if err != nil {
		return out, types.Type{}, err
	}
	if err := storedValues(d).requireImmutable(bound, "functions in index expression must be marked IMMUTABLE"); err != nil {
		return out, types.Type{}, err
	}
	out.Expr = text
	return out, bound.Type(), checkStored(keyWord("", k.Expr), bound.Type())
}

// checkBtreeKey refuses types without order, and operator classes that are not there.
func checkBtreeKey(t types.Type, k catalog.IndexKey) error {
	if err := checkOrdered(t); err != nil {
		return err
	}
	if last := k.OpClass[strings.LastIndexByte(k.OpClass, '.')+1:]; last != "" && !slices.Contains(btreeClasses, last) {
		return types.Errorf("42704", "operator class %q does not exist for access method \"btree\"", last)
	}
	return nil
}

// checkIndexes holds that the indexes over a column may be over its new type, as if they were
// created again.
func (b *builder) checkIndexes(col *catalog.Column) error {
	defer b.ofCatalog()()
	reads := func(text string) bool { return text != "" && slices.Contains(columnNums(b.rel, text), col.Num) }
	for _, x := range b.rel.AllIndexes() {
		for _, k := range x.Keys {
			if k.Column == col.Num || reads(k.Expr) {
				if err := b.checkKey(x.Method, k); err != nil {
					return err
				}
			}
		}
		if reads(x.Where) {
			e, err := sql.ParseExpr(x.Where)
			if err == nil {
				_, err = b.predicate(e, b.rel)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// checkKey holds that an index may have a key that it has.
func (b *builder) checkKey(method string, k catalog.IndexKey) error {
	t, err := b.keyType(k)
	if err != nil {
		return err
	}
	if _, err := (collationDefiner{b.applier}).declared(keyCollation(k), t); err != nil {
		return err
	}
	return checkKeyOf(method, t, k, &sql.IndexKey{OpClass: sqlName(k.OpClass)})
}

// keyCollation returns the COLLATE clause of a key, or nil.
func keyCollation(k catalog.IndexKey) sql.Name {
	if k.Collation == "" {
		return nil
	}
	return sql.Name{k.CollationName()}
}

func sqlName(dotted string) sql.Name {
	if dotted == "" {
		return nil
	}
	return strings.Split(dotted, ".")
}

// btreeClasses order as the type does; the pattern ones are the same where text is
// ordered by its bytes.
var btreeClasses = strings.Fields(`
	bool_ops bpchar_ops bpchar_pattern_ops bytea_ops char_ops date_ops float4_ops float8_ops int2_ops int4_ops
	cidr_ops inet_ops int8_ops interval_ops jsonb_ops name_ops numeric_ops oid_ops text_ops text_pattern_ops time_ops timestamp_ops
	timestamptz_ops timetz_ops uuid_ops range_ops macaddr_ops macaddr8_ops varchar_ops varchar_pattern_ops array_ops record_ops
	bit_ops varbit_ops vector_ops halfvec_ops sparsevec_ops tsvector_ops tsquery_ops citext_ops citext_pattern_ops btree_hstore_ops
	ltree_ops cube_ops multirange_ops`)

// bounds are the least and greatest value of a numeric option.
type bounds struct{ least, greatest int }

var btreeOptions = map[string]bounds{"fillfactor": {10, 100}, "deduplicate_items": {}}

func checkIndexOptions(options []sql.Option, known map[string]bounds) error {
	for _, o := range options {
		b, ok := known[o.Name]
		if !ok || o.Namespace != "" {
			return types.Errorf("22023", "unrecognized parameter %q", o.Name)
		}
		if b == (bounds{}) || o.Value == nil {
			continue
		}
		n, err := strconv.Atoi(*o.Value)
		if err != nil {
			return types.Errorf("22023", "invalid value for integer option %q: %s", o.Name, *o.Value)
		}
		if n < b.least || n > b.greatest {
			return types.Errorf("22023", "value %s out of bounds for option %q", *o.Value, o.Name).
				WithDetail("Valid values are between \"%d\" and \"%d\".", b.least, b.greatest)
		}
	}
	return nil
}

// optionOr gives the value of a numeric option that checkIndexOptions let pass.
func optionOr(options []sql.Option, name string, otherwise int) int {
	for _, o := range options {
		if o.Name == name && o.Value != nil {
			otherwise, _ = strconv.Atoi(*o.Value)
		}
	}
	return otherwise
}

func usesColumn(rel *catalog.Relation, x *catalog.Index, col *catalog.Column) bool {
	reads := func(e sql.Expr) bool { return e != nil && slices.Contains(columnsOf(e), col.Name) }
	return slices.Contains(x.Include, col.Num) || reads(x.WhereExpr()) ||
		slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Column == col.Num || reads(k.ParsedExpr()) })
}
