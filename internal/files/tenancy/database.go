package tenancy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
)

// ForeignKey is a foreign key between two tables or partitions.
type ForeignKey struct {
	Name     string
	From, To KeyEnd
	Valid    bool
}

// KeyEnd is one side of a foreign key.
type KeyEnd struct {
	Table   pgclient.Name
	Root    pgclient.Name // Table, or the partitioned table that it is part of
	Columns []string
}

// Referencing returns the column that references one of the other table, or "".
func (k ForeignKey) Referencing(column string) string {
	if i := slices.Index(k.To.Columns, column); i >= 0 {
		return k.From.Columns[i]
	}
	return ""
}

// database is what the catalog says of all tables.
type database struct {
	roots  []*root // by name
	byOID  map[int64]*relation
	byName map[pgclient.Name]*root
	keys   []ForeignKey
}

// relation is a table or a partition, as the fields of relationsQuery.
type relation struct {
	OID, Parent  int64
	Schema, Name string
	Options      []string
	Columns      []string
	Numbers      []int64 // of Columns
	Types        []int64 // likewise
	PrimaryKey   []int64
	PartitionKey string // the numbers of its columns, with spaces between them
}

const relationsQuery = `SELECT c.oid::int8, coalesce((SELECT inhparent::int8 FROM pg_catalog.pg_inherits WHERE inhrelid = c.oid), 0),
		nspname::text, relname::text, reloptions::text[],
		a.names, a.numbers, a.types, k.conkey::int8[], coalesce(p.partattrs::text, '')
	FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
	JOIN (SELECT attrelid, array_agg(attname::text ORDER BY attnum) AS names, array_agg(attnum::int8 ORDER BY attnum) AS numbers,
			array_agg(atttypid::int8 ORDER BY attnum) AS types
		FROM pg_catalog.pg_attribute WHERE attnum > 0 AND NOT attisdropped GROUP BY attrelid) a ON attrelid = c.oid
	LEFT JOIN pg_catalog.pg_constraint k ON conrelid = c.oid AND contype::text = 'p'
	LEFT JOIN pg_catalog.pg_partitioned_table p ON partrelid = c.oid
	WHERE relkind::text IN ('r', 'p') AND relpersistence::text <> 't' AND ` + pgclient.UserSchema + ` ORDER BY 3, 4`

func (r *relation) name() pgclient.Name { return pgclient.Name{Schema: r.Schema, Name: r.Name} }

// named returns the names of some columns.
func (r *relation) named(numbers []int64) (names []string) {
	for _, number := range numbers {
		if i := slices.Index(r.Numbers, number); i >= 0 {
			names = append(names, r.Columns[i])
		}
	}
	return names
}

// option returns the value of a placement option, or "".
func (r *relation) option(name string) string {
	for _, o := range r.Options {
		if value, ok := strings.CutPrefix(strings.TrimPrefix(o, "helios."), name+"="); ok {
			return value
		}
	}
	return ""
}

// root is a table that is no partition.
type root struct {
	name       pgclient.Name
	columns    []string
	key        string // the one column by which it is hashed, or ""
	keyType    int64
	group      int64 // 0 until one is found
	wholeKey   bool  // that column is its primary key
	incidental bool  // and the shard key only by default
	ambiguous  bool  // its partitions are hashed by different columns
}

func (r *root) isColocated(other *root) bool { return r.group == other.group }

// hashed is a row of helios.tables.
type hashed struct {
	Table, Key string
	Group      int64
}

// oneSlotBit marks the group of tables that a standalone server has stored, which join that of their type later.
const oneSlotBit = 1 << 31

func readDatabase(ctx context.Context, c *pgclient.Conn) (*database, error) {
	relations, err := pgclient.Rows[relation](ctx, c, relationsQuery, true)
	if err != nil {
		return nil, err
	}
	placed, err := pgclient.Rows[hashed](ctx, c, `SELECT table_name, shard_key, colocation FROM helios.tables
		WHERE strategy = 'hash' AND shard_key IS NOT NULL AND colocation IS NOT NULL`)
	if err != nil {
		return nil, err
	}
	d := &database{byOID: map[int64]*relation{}, byName: map[pgclient.Name]*root{}}
	byListed := map[string]*relation{}
	for i := range relations {
		r := &relations[i]
		d.byOID[r.OID], byListed[r.Schema+"."+r.Name] = r, r
	}
	leaves := map[*relation][]hashed{}
	for _, h := range placed {
		if r := cmp.Or(byListed[h.Table], byListed["public."+h.Table]); r != nil {
			leaves[d.top(r)] = append(leaves[d.top(r)], h)
		}
	}
	for i := range relations {
		if r := &relations[i]; d.top(r) == r {
			d.byName[r.name()] = newRoot(r, leaves[r])
			d.roots = append(d.roots, d.byName[r.name()])
		}
	}
	for _, r := range d.roots {
		if r.key != "" && r.group == 0 { // no partition has its table's key
			r.group = d.groupOf(r.keyType)
		}
	}
	return d, d.readKeys(ctx, c)
}

// groupOf returns the group that a table with a type of key would join.
func (d *database) groupOf(keyType int64) int64 {
	if i := slices.IndexFunc(d.roots, func(r *root) bool { return r.keyType == keyType && r.group != 0 }); i >= 0 {
		return d.roots[i].group
	}
	return -keyType
}

func (d *database) top(r *relation) *relation {
	for d.byOID[r.Parent] != nil {
		r = d.byOID[r.Parent]
	}
	return r
}

// newRoot describes a table, given its hashed partitions or itself. The key of a partitioned table is the one that it
// declares, or else the one that its partitions share, or else its partition key if some are hashed by that.
func newRoot(r *relation, leaves []hashed) *root {
	t := &root{name: r.name(), columns: r.Columns}
	position := func(name string) int {
		return slices.IndexFunc(r.Columns, func(c string) bool { return c == name || sql.QuoteIdent(c) == name })
	}
	groups, at := map[int]int64{}, -1 // by the position of the key
	for _, h := range leaves {
		if i := position(h.Key); i >= 0 {
			groups[i], at = h.Group&^oneSlotBit, i
		}
	}
	declared := r.option("shard_key")
	if r.PartitionKey != "" && declared != "" && slices.Contains([]string{"", "hash"}, r.option("strategy")) {
		at = position(declared)
	} else if len(groups) > 1 {
		at = slices.IndexFunc(r.Numbers, func(n int64) bool { return fmt.Sprint(n) == r.PartitionKey })
		t.ambiguous = groups[at] == 0
	}
	if at < 0 || t.ambiguous {
		return t
	}
	t.key, t.keyType, t.group = r.Columns[at], r.Types[at], groups[at]
	t.wholeKey = slices.Equal(r.named(r.PrimaryKey), []string{t.key})
	t.incidental = t.wholeKey && r.option("shard_key") == "" && r.option("colocate_with") == ""
	return t
}

func (d *database) readKeys(ctx context.Context, c *pgclient.Conn) error {
	type key struct {
		Name                   string
		From, To               int64
		FromColumns, ToColumns []int64
		Valid                  bool
	}
	keys, err := pgclient.Rows[key](ctx, c, `SELECT conname::text, conrelid::int8, confrelid::int8, conkey::int8[], confkey::int8[],
		convalidated FROM pg_catalog.pg_constraint WHERE contype::text = 'f' AND conparentid::int8 = 0 ORDER BY oid`)
	end := func(r *relation, columns []int64) KeyEnd { return KeyEnd{r.name(), d.top(r).name(), r.named(columns)} }
	for _, k := range keys {
		if from, to := d.byOID[k.From], d.byOID[k.To]; from != nil && to != nil {
			d.keys = append(d.keys, ForeignKey{k.Name, end(from, k.FromColumns), end(to, k.ToColumns), k.Valid})
		}
	}
	return err
}

// resolve finds the tables that a flag names.
func (d *database) resolve(ctx context.Context, c *pgclient.Conn, flag string, names []string) (roots []*root, _ error) {
	for _, name := range names {
		oid, err := pgclient.Value[int64](ctx, c, `SELECT coalesce(pg_catalog.to_regclass($1::text)::oid::int8,
			CASE WHEN pg_catalog.array_length(pg_catalog.parse_ident($1::text), 1) = 1
				THEN pg_catalog.to_regclass('public.' || $1::text)::oid::int8 END, 0)`, name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", flag, err)
		}
		r := d.byOID[oid]
		if r == nil {
			return nil, fmt.Errorf("%s: table %s does not exist", flag, name)
		}
		if top := d.top(r); top != r {
			return nil, fmt.Errorf("%s: %s is a partition: name %s", flag, name, top.name())
		}
		roots = append(roots, d.byName[r.name()])
	}
	return roots, nil
}
