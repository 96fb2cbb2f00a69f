package exporter

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
)

// reader is a session at the export's snapshot, with the query for its share of the rows.
type reader struct {
	conn  *pgclient.Conn
	query string
}

// source is the sessions of an export. The first holds the snapshot.
type source struct {
	readers  []reader
	expected int64 // rows, by the table's statistics; 0 if unknown
}

func (s *source) close() {
	for _, r := range s.readers {
		r.conn.Close()
	}
}

// rangeRowsMin is the least that is worth a connection and a file of its own.
var rangeRowsMin = threshold.Of("exporter.rangeRowsMin", 5000, 2, 50)

func openSource(ctx context.Context, o *Options) (_ *source, err error) {
	first, err := o.connect(ctx)
	if err != nil {
		return nil, err
	}
	s := &source{readers: []reader{{first, o.Query}}}
	defer func() {
		if err != nil {
			s.close()
		}
	}()
	queries := []string{o.Query}
	if o.Table != "" {
		if queries, s.expected, err = divide(ctx, first, o.Table, o.Jobs); err != nil {
			return nil, err
		}
	}
	if err := first.Run(ctx, pgclient.BeginSnapshot); err != nil {
		return nil, err
	}
	if s.readers[0].query = queries[0]; len(queries) == 1 {
		return s, nil
	}
	snapshot, err := pgclient.Value[string](ctx, first, "SELECT pg_catalog.pg_export_snapshot()")
	if err != nil {
		return nil, fmt.Errorf("%w; --jobs 1 needs no shared snapshot", err)
	}
	for _, query := range queries[1:] {
		conn, err := o.connect(ctx)
		if err != nil {
			return nil, err
		}
		s.readers = append(s.readers, reader{conn, query})
		if err := conn.Run(ctx, pgclient.BeginSnapshot+"; SET TRANSACTION SNAPSHOT "+sql.QuoteLiteral(snapshot)); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// keyedTable is a relation with the first column of its primary key.
type keyedTable struct {
	Schema, Name string
	Rows         float64 // by the statistics; not positive if there are none
	Key          string  // "" if it has no primary key
	Integer      bool
}

// divide returns up to jobs queries, each for a range of a table's primary key, and an estimate of its rows.
// Ascending bounds of a column without NULLs divide any set of rows, so the bounds need not be of the snapshot.
func divide(ctx context.Context, c *pgclient.Conn, name string, jobs int) (queries []string, rows int64, err error) {
	found, err := pgclient.Rows[keyedTable](ctx, c, `SELECT nspname::text, relname::text, reltuples::float8, coalesce(attname::text, ''),
			coalesce(atttypid::int8 IN (20, 21, 23), false)
		FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
		LEFT JOIN pg_catalog.pg_constraint k ON k.conrelid = c.oid AND contype::text = 'p'
		LEFT JOIN pg_catalog.pg_attribute ON attrelid = c.oid AND attnum = conkey[1] AND attnotnull
		WHERE c.oid = pg_catalog.to_regclass($1::text)::oid`, name)
	if err != nil {
		return nil, 0, err
	} else if len(found) == 0 {
		return nil, 0, fmt.Errorf("table %s does not exist", name)
	}
	t := found[0]
	all, key := "SELECT * FROM "+t.quoted(), sql.QuoteIdent(t.Key)
	var bounds []string
	if t.Key != "" && jobs > 1 {
		if bounds, err = t.bounds(ctx, c, jobs); err != nil {
			return nil, 0, err
		}
	}
	for i := range len(bounds) + 1 {
		var within []string
		if i > 0 {
			within = append(within, key+" >= "+sql.QuoteLiteral(bounds[i-1]))
		}
		if i < len(bounds) {
			within = append(within, key+" < "+sql.QuoteLiteral(bounds[i]))
		}
		query := all
		if within != nil {
			query += " WHERE " + strings.Join(within, " AND ")
		}
		queries = append(queries, query)
	}
	return queries, int64(max(0, t.Rows)), nil
}

func (t keyedTable) quoted() string { return sql.QuoteIdent(t.Schema) + "." + sql.QuoteIdent(t.Name) }

// bounds returns ascending values that cut the key into ranges of about equal size: by its histogram, or for an
// integer without one by its least and greatest value.
func (t keyedTable) bounds(ctx context.Context, c *pgclient.Conn, jobs int) (bounds []string, err error) {
	histograms, err := pgclient.Values[[]string](ctx, c, `SELECT histogram_bounds::text::text[] FROM pg_catalog.pg_stats
		WHERE schemaname = $1::text AND tablename = $2::text AND attname = $3::text AND histogram_bounds IS NOT NULL`, t.Schema, t.Name, t.Key)
	if err != nil {
		return nil, err
	}
	if len(histograms) > 0 {
		for i, n := 1, min(jobs, int(t.Rows)/rangeRowsMin); i < n; i++ {
			bounds = append(bounds, histograms[0][i*len(histograms[0])/n])
		}
		return t.ascending(ctx, c, slices.Compact(bounds))
	}
	if !t.Integer {
		return nil, nil
	}
	ends, err := pgclient.Value[[]int64](ctx, c, fmt.Sprintf(
		"SELECT ARRAY[coalesce((SELECT min(%[1]s) FROM %[2]s), 0), coalesce((SELECT max(%[1]s) FROM %[2]s), 0)]::int8[]", sql.QuoteIdent(t.Key), t.quoted()))
	if err != nil {
		return nil, err
	}
	span := uint64(ends[1] - ends[0])
	for i, n := uint64(1), min(uint64(jobs), span/uint64(rangeRowsMin)); i < n; i++ {
		bounds = append(bounds, strconv.FormatInt(ends[0]+int64(span/n*i), 10))
	}
	return bounds, nil
}

// ascending sorts bounds as the key compares. A histogram may be in another order, as after a change of the
// column's collation, and ranges that overlap would repeat rows.
func (t keyedTable) ascending(ctx context.Context, c *pgclient.Conn, bounds []string) ([]string, error) {
	if len(bounds) < 2 {
		return bounds, nil
	}
	query := fmt.Sprintf("SELECT %s AS k FROM %s WHERE false", sql.QuoteIdent(t.Key), t.quoted()) // gives k its type and collation
	for _, b := range bounds {
		query += " UNION ALL SELECT " + sql.QuoteLiteral(b)
	}
	return pgclient.Values[string](ctx, c, "SELECT b.k::text FROM ("+query+") b ORDER BY b.k")
}
