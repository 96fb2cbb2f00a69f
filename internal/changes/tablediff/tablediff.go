// Package tablediff compares a table on two SQL connections, each to PostgreSQL or Helios, and
// reports the keys of the rows that differ.
//
// The servers compute digests of key ranges, and only ranges that differ are read further. A range
// is a prefix of the key's MD5, not an interval of keys, because two servers may collate differently.
// Equal tables cost one scan on each side.
package tablediff

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
)

// Side is one copy of a table. The lists of two sides correspond by position. The caller keeps the
// rows still, usually with a REPEATABLE READ transaction on Conn.
type Side struct {
	Conn    *pgclient.Conn
	Table   *pgclient.Table
	Columns []string
	Key     []string // empty if the whole row is the key
}

// Kind says how the target differs from the source.
type Kind string

// Kinds of differences. A keyless row that the sides have a different number of times is Changed.
const (
	Missing Kind = "missing"
	Extra   Kind = "extra"
	Changed Kind = "changed"
)

// Difference is one key whose rows differ.
type Difference struct {
	Kind Kind
	Key  string // as a row literal, such as (7,"a b")
}

const (
	prefixStep = 3       // hex digits by which each level narrows a range
	prefixMax  = 9       // beyond it a large range holds copies of one key
	readMax    = 200_000 // digests that one query returns
)

// Compare yields the differences, and ends after the first error.
func Compare(ctx context.Context, source, target Side) iter.Seq2[Difference, error] {
	return func(yield func(Difference, error) bool) {
		c := comparison{source, target, readMax, yield}
		c.ranges(ctx, []string{""})
	}
}

// comparison is one Compare. Its methods return false when the iteration has ended.
type comparison struct {
	source, target Side
	readMax        int64
	yield          func(Difference, error) bool
}

// digest summarizes a group of rows, independently of their order.
type digest struct {
	Group string
	Rows  int64
	Sum   string
}

// ranges compares the subranges of ranges whose prefixes have one length.
func (c comparison) ranges(ctx context.Context, prefixes []string) bool {
	width := len(prefixes[0]) + prefixStep
	differing, ok := c.differing(ctx, prefixes, func(s Side) string { return s.prefix(width) })
	var small, large []string
	var rows int64
	for _, pair := range differing {
		prefix, n := cmp.Or(pair[0].Group, pair[1].Group), max(pair[0].Rows, pair[1].Rows)
		if n > c.readMax && width < prefixMax {
			large = append(large, prefix)
		} else if small, rows = append(small, prefix), rows+n; rows >= c.readMax {
			ok, small, rows = ok && c.keys(ctx, small), nil, 0
		}
	}
	for some := range slices.Chunk(large, readMax>>(4*prefixStep)) {
		ok = ok && c.ranges(ctx, some)
	}
	return ok && (small == nil || c.keys(ctx, small))
}

// keys compares ranges key by key.
func (c comparison) keys(ctx context.Context, prefixes []string) bool {
	differing, ok := c.differing(ctx, prefixes, Side.key)
	for _, pair := range differing {
		d := Difference{Changed, cmp.Or(pair[0].Group, pair[1].Group)}
		if pair[0].Rows == 0 {
			d.Kind = Extra
		} else if pair[1].Rows == 0 {
			d.Kind = Missing
		}
		ok = ok && c.yield(d, nil)
	}
	return ok
}

// differing groups the rows of ranges on both sides at once, and returns the unequal digests.
func (c comparison) differing(ctx context.Context, prefixes []string, group func(Side) string) (pairs [][2]digest, ok bool) {
	var digests [2][]digest
	errs := make(chan error, 2)
	for i, s := range []Side{c.source, c.target} {
		go func() {
			var err error
			digests[i], err = s.digests(ctx, prefixes, group(s))
			errs <- err
		}()
	}
	if err := cmp.Or(<-errs, <-errs); err != nil {
		c.yield(Difference{}, fmt.Errorf("comparing table %s: %w", c.source.Table, err))
		return nil, false
	}
	groups := map[string][2]digest{}
	for i, list := range digests {
		for _, d := range list {
			pair := groups[d.Group]
			pair[i] = d
			groups[d.Group] = pair
		}
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		if pair := groups[name]; pair[0] != pair[1] {
			pairs = append(pairs, pair)
		}
	}
	return pairs, true
}

func (s Side) digests(ctx context.Context, prefixes []string, group string) ([]digest, error) {
	where := "true"
	if width := len(prefixes[0]); width > 0 {
		where = in(s.prefix(width), prefixes)
	}
	return pgclient.Rows[digest](ctx, s.Conn, fmt.Sprintf(
		"SELECT %s, count(*), sum(('x' || substr(md5(convert_to(%s, 'UTF8')), 1, 15))::bit(60)::int8)::text FROM %s WHERE %s GROUP BY 1",
		group, s.rowText(s.Columns), s.Table.Only(), where))
}

// Digest summarizes all rows, in one scan. Equal tables have equal digests on any server.
func (s Side) Digest(ctx context.Context) (string, error) {
	found, err := s.digests(ctx, []string{""}, "''::text")
	if len(found) == 0 {
		return "", err
	}
	return fmt.Sprint(found[0].Rows, " ", found[0].Sum), err
}

func (s Side) key() string {
	if len(s.Key) == 0 {
		return s.rowText(s.Columns)
	}
	return s.rowText(s.Key)
}

func (s Side) prefix(width int) string {
	return fmt.Sprintf("substr(md5(convert_to(%s, 'UTF8')), 1, %d)", s.key(), width)
}

// rowText prints columns without what Helios does not store: the padding of char(n), which a cast
// removes, and trailing zeros in a numrange.
func (s Side) rowText(columns []string) string {
	texts := make([]string, len(columns))
	for i, name := range columns {
		texts[i] = sql.QuoteIdent(name) + "::text"
		switch c, _ := s.Table.Column(name); c.Type {
		case "bpchar[]":
			texts[i] += "[]"
		case "numrange", "numrange[]":
			texts[i] = "regexp_replace(" + texts[i] + `, '(?:(\.\d*[1-9])|\.)0*', '\1', 'g')`
		}
	}
	return "ROW(" + strings.Join(texts, ", ") + ")::text"
}

func in(expr string, values []string) string {
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = sql.QuoteLiteral(v)
	}
	return expr + " IN (" + strings.Join(quoted, ",") + ")"
}

// repairBytesMax bounds the keys that Repair lists in a statement.
const repairBytesMax = 1 << 20

// Repair makes the target equal to the source, within the caller's transaction on the target. It
// replaces only the rows that differ, or all if those are very many.
func Repair(ctx context.Context, source, target Side) (deleted, copied int64, err error) {
	var keys []string
	size := 0
	for d, err := range Compare(ctx, source, target) {
		if err != nil {
			return 0, 0, err
		}
		if keys, size = append(keys, d.Key), size+len(d.Key); size > repairBytesMax {
			break
		}
	}
	if keys == nil {
		return 0, 0, nil
	}
	rows := func(s Side) string {
		if size > repairBytesMax {
			return " FROM " + s.Table.Only()
		}
		return " FROM " + s.Table.Only() + " WHERE " + in(s.key(), keys)
	}
	tag, err := target.Conn.Exec(ctx, "DELETE"+rows(target))
	if err == nil {
		copied, err = pgclient.Copy(ctx, source.Conn, "SELECT "+pgclient.List(source.Columns)+rows(source), target.Conn, target.Table.Name, target.Columns)
	}
	return tag.RowsAffected(), copied, err
}
