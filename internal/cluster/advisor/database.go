package advisor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/sql"
)

// Database is what the advice rests on.
type Database struct {
	tables     []*table // by schema and name
	references []reference
	statements []recorded
}

type table struct {
	schema, name string
	rows, bytes  float64 // rows is negative if unknown
	columns      []*column
	primary      []*column
	unique       [][]*column // the primary key included
	vector       *column     // that has a vector index
	metric       string      // of that index, as in helios.metric; "" if it has none of those
	partitions   []*table    // it stands for them, and has their rows and bytes
	largest      *table      // the partition whose statistics stand for it
	placed       placement
	policies     []sql.Expr // conditions that row-level security adds to its statements
}

type column struct {
	table      *table
	name, typ  string // integers have one typ, as do strings: equal values hash alike
	generated  bool
	distinct   float64 // 0 if unknown
	nulls      float64
	leadsIndex bool
}

// reference is a pair of columns of a foreign key.
type reference struct{ from, to *column }

type recorded struct {
	text  string
	calls float64
}

func (t *table) qualified() string { return sql.Name{t.schema, t.name}.String() }

func (t *table) column(name string) *column {
	if i := slices.IndexFunc(t.columns, func(c *column) bool { return c.name == name }); i >= 0 {
		return t.columns[i]
	}
	return nil
}

// leadsKey reports whether the column is the first of several in the primary key.
func (c *column) leadsKey() bool { return len(c.table.primary) > 1 && c.table.primary[0] == c }

func (c *column) inAllKeys() bool {
	return !slices.ContainsFunc(c.table.unique, func(key []*column) bool { return !slices.Contains(key, c) })
}

// Query runs a query outside a transaction block, and returns its rows as text. NULL is empty.
type Query func(ctx context.Context, text string) ([][]string, error)

const (
	tablesQuery = `SELECT c.oid, nspname, relname, reltuples, relpages::float8 * 8192
		FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
		WHERE relkind IN ('r', 'p') AND NOT relispartition AND nspname !~ '^(pg_|helios$|helios_|information_schema$)' ORDER BY 2, 3`
	partitionsQuery = `SELECT pg_catalog.pg_partition_root(c.oid)::oid, nspname, relname, reltuples, relpages::float8 * 8192
		FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE relkind = 'r' AND relispartition ORDER BY 2, 3`
	metricsQuery = `SELECT indrelid, opcname FROM pg_catalog.pg_index JOIN pg_catalog.pg_opclass o ON o.oid = indclass[0]
		WHERE opcname ~ '^(vector|halfvec)_(l2|cosine|ip)_ops$' ORDER BY indexrelid`
	columnsQuery = `SELECT attrelid, attnum, attname, atttypid, attgenerated <> ''
		FROM pg_catalog.pg_attribute WHERE attrelid >= 16384 AND attnum > 0 AND NOT attisdropped ORDER BY 1, 2`
	indexesQuery = `SELECT indrelid, indkey::text, indisprimary, indisunique, amname
		FROM pg_catalog.pg_index JOIN pg_catalog.pg_class c ON c.oid = indexrelid JOIN pg_catalog.pg_am a ON a.oid = relam ORDER BY indexrelid`
	referencesQuery = `SELECT conrelid, conkey::text, confrelid, confkey::text FROM pg_catalog.pg_constraint WHERE contype = 'f' ORDER BY oid`
	policiesQuery   = `SELECT polrelid, pg_catalog.pg_get_expr(polqual, polrelid)
		FROM pg_catalog.pg_policy JOIN pg_catalog.pg_class c ON c.oid = polrelid WHERE relrowsecurity AND polqual IS NOT NULL`
	statsQuery = `SELECT schemaname, tablename, attname, n_distinct, null_frac FROM pg_catalog.pg_stats WHERE schemaname <> 'pg_catalog'`
	viewsQuery = `SELECT nspname, relname FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
		WHERE relname = 'pg_stat_statements' AND relkind = 'v' OR nspname = 'helios' AND relname = 'tables' ORDER BY 2, 1`
	placedQuery     = `SELECT table_name, strategy, shard_key, rows, bytes FROM helios.tables`
	statementsQuery = `SELECT query, sum(calls) FROM %s WHERE dbid = (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())
		GROUP BY 1 HAVING sum(calls) > 1 ORDER BY 2 DESC, 1 LIMIT 5000`
)

// Load reads a database of Helios or PostgreSQL. The tables of PostgreSQL count as placed by default.
func Load(ctx context.Context, query Query) (*Database, error) {
	l := loader{d: &Database{}, tables: map[string]*table{}, names: map[[2]string]*table{}, columns: map[[2]string]*column{}}
	var views [][]string
	for _, step := range []struct {
		text string
		add  func(row []string)
	}{
		{tablesQuery, l.addTable},
		{partitionsQuery, l.addPartition},
		{columnsQuery, l.addColumn},
		{indexesQuery, l.addIndex},
		{metricsQuery, l.addMetric},
		{referencesQuery, l.addReference},
		{policiesQuery, l.addPolicy},
		{viewsQuery, func(row []string) { views = append(views, row) }},
	} {
		if err := each(ctx, query, step.text, step.add); err != nil {
			return nil, err
		}
	}
	for _, view := range views {
		if view[1] == "tables" {
			if err := each(ctx, query, placedQuery, l.addPlacement); err != nil {
				return nil, err
			}
		} else if l.d.statements == nil {
			// PostgreSQL refuses the view unless its library is loaded. The schema alone then decides.
			_ = each(ctx, query, fmt.Sprintf(statementsQuery, sql.Name(view)), func(row []string) {
				l.d.statements = append(l.d.statements, recorded{row[0], float(row[1])})
			})
		}
	}
	return l.d, each(ctx, query, statsQuery, l.addStatistics)
}

func each(ctx context.Context, query Query, text string, add func([]string)) error {
	rows, err := query(ctx, text)
	if err != nil {
		return fmt.Errorf("read the catalog: %w", err)
	}
	for _, row := range rows {
		add(row)
	}
	return nil
}

func float(text string) float64 {
	f, _ := strconv.ParseFloat(text, 64) // NULL counts as 0
	return f
}

type loader struct {
	d       *Database
	tables  map[string]*table // by OID
	names   map[[2]string]*table
	columns map[[2]string]*column // by OID and number
}

func (l *loader) addTable(row []string) {
	t := &table{schema: row[1], name: row[2], rows: float(row[3]), bytes: float(row[4]), placed: placement{strategy: "hash"}}
	l.d.tables, l.tables[row[0]], l.names[[2]string{t.schema, t.name}] = append(l.d.tables, t), t, t
}

func (l *loader) addPartition(row []string) {
	t := l.tables[row[0]]
	if t == nil {
		return
	}
	if t.partitions == nil {
		t.rows, t.bytes = 0, 0
	}
	part := &table{schema: row[1], name: row[2], rows: max(float(row[3]), 0), bytes: float(row[4])}
	t.rows, t.bytes, t.partitions = t.rows+part.rows, t.bytes+part.bytes, append(t.partitions, part)
	if t.largest == nil || part.rows > t.largest.rows {
		t.largest = part
	}
	l.names[[2]string{part.schema, part.name}] = t
}

func (l *loader) addMetric(row []string) {
	if t := l.tables[row[0]]; t != nil {
		t.metric = strings.Split(row[1], "_")[1]
	}
}

func (l *loader) addColumn(row []string) {
	t := l.tables[row[0]]
	if t == nil {
		return
	}
	c := &column{table: t, name: row[2], typ: row[3], generated: row[4] == "t"}
	switch c.typ {
	case "21", "23": // smallint and integer
		c.typ = "20"
	case "1043": // varchar
		c.typ = "25"
	}
	t.columns, l.columns[[2]string{row[0], row[1]}] = append(t.columns, c), c
}

// list resolves column numbers, printed as an array or an int2vector. An expression gives nil.
func (l *loader) list(table, numbers string) (out []*column) {
	for _, n := range strings.FieldsFunc(numbers, func(r rune) bool { return strings.ContainsRune("{, }", r) }) {
		out = append(out, l.columns[[2]string{table, n}])
	}
	return out
}

func (l *loader) addIndex(row []string) {
	t, key := l.tables[row[0]], l.list(row[0], row[1])
	if t == nil || len(key) == 0 {
		return
	}
	if row[2] == "t" && !slices.Contains(key, nil) {
		t.primary, t.placed.key = key, key
	}
	if row[3] == "t" {
		t.unique = append(t.unique, key)
	}
	switch {
	case key[0] == nil:
	case row[4] == "hnsw" || row[4] == "ivfflat":
		t.vector = key[0]
	default:
		key[0].leadsIndex = true
	}
}

func (l *loader) addReference(row []string) {
	from, to := l.list(row[0], row[1]), l.list(row[2], row[3])
	if len(from) == 0 || len(from) != len(to) || slices.Contains(from, nil) || slices.Contains(to, nil) {
		return
	}
	for i := range from {
		l.d.references = append(l.d.references, reference{from[i], to[i]})
	}
	// By default, a child whose primary key begins with its parent's shard key is stored with it.
	if child := from[0].table; len(child.primary) > len(from) && slices.Equal(child.primary[:len(from)], from) && slices.Equal(to[0].table.placed.key, to) {
		child.placed.key = from
	}
}

func (l *loader) addPolicy(row []string) {
	if e, err := sql.ParseExpr(row[1]); err == nil && l.tables[row[0]] != nil {
		l.tables[row[0]].policies = append(l.tables[row[0]].policies, e)
	}
}

// addPlacement takes a partitioned table to be placed like its largest partition.
func (l *loader) addPlacement(row []string) {
	i := slices.IndexFunc(l.d.tables, func(t *table) bool {
		named := cmp.Or(t.largest, t)
		return row[0] == strings.TrimPrefix(named.schema+"."+named.name, "public.")
	})
	if i < 0 {
		return
	}
	t := l.d.tables[i]
	if t.placed = (placement{strategy: row[1]}); row[3] != "" && t.largest == nil {
		t.rows, t.bytes = float(row[3]), float(row[4])
	}
	for name := range strings.SplitSeq(row[2], ", ") {
		if at := slices.IndexFunc(t.columns, func(c *column) bool { return sql.QuoteIdent(c.name) == name }); at >= 0 {
			t.placed.key = append(t.placed.key, t.columns[at])
		}
	}
}

func (l *loader) addStatistics(row []string) {
	t := l.names[[2]string{row[0], row[1]}]
	if t == nil || t.column(row[2]) == nil || t.largest != nil && (t.largest.schema != row[0] || t.largest.name != row[1]) {
		return
	}
	c := t.column(row[2])
	if c.distinct, c.nulls = float(row[3]), float(row[4]); c.distinct < 0 { // a share of the rows
		c.distinct = float64(int64(-c.distinct*max(t.rows, 0) + 0.5))
	}
}
