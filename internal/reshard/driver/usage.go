package driver

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/types"
)

// Measure returns the cost of each unit: the bytes of its rows, or its accesses in the last minute.
func (d *Driver) Measure(ctx context.Context, by reshard.Measure) (reshard.Weights, error) {
	return d.measure(ctx, by)
}

func (d *Driver) measure(ctx context.Context, by reshard.Measure) (reshard.Weights, error) {
	if by == reshard.ByLoad {
		return d.perUnit(ctx, "SELECT helios.accesses()")
	}
	return d.perUnit(ctx, "SELECT helios.unit_sizes()")
}

// perUnit sums the lines "space number value" with which the shards answer a query. The accesses to
// a unit that has just moved come from both of its owners.
func (d *Driver) perUnit(ctx context.Context, query string) (reshard.Weights, error) {
	out := reshard.Weights{}
	return out, d.eachLine(ctx, query, func(line string) error {
		var u reshard.Unit
		var n int64
		_, err := fmt.Sscan(line, &u.Space, &u.N, &n)
		out[u] += n
		return err
	})
}

// eachLine runs a query on all serving shards, and parses each line of the answers.
func (d *Driver) eachLine(ctx context.Context, query string, parse func(line string) error) error {
	for _, s := range d.o.Map().Shards {
		if !s.Serves() {
			continue
		}
		text, err := d.o.Query(ctx, s.ID, query)
		if err != nil {
			return err
		}
		for line := range strings.Lines(text) {
			if err := parse(line); err != nil {
				return fmt.Errorf("parse the answer of shard %d to %q: %w", s.ID, query, err)
			}
		}
	}
	return nil
}

// HotKeys returns the sampled shard keys of the last minute, those with the most accesses first. Their tables may be gone.
func (d *Driver) HotKeys(ctx context.Context) ([]reshard.KeyUsage, error) {
	counts := map[reshard.KeyUsage]int64{}
	err := d.eachLine(ctx, "SELECT helios.accesses()", func(line string) error {
		var k reshard.KeyUsage
		var n int64
		_, err := fmt.Sscanf(line, "%d %d %d %d %q", &k.Unit.Space, &k.Unit.N, &n, &k.Table, &k.Key)
		k.Key = strings.ToValidUTF8(k.Key, "") // the shard may have cut it
		counts[k] += n
		return err
	})
	var keys []reshard.KeyUsage
	for k, n := range counts {
		k.Count = n
		keys = append(keys, k)
	}
	return top(keys, len(keys)), err
}

// HeavyKeys returns the shard keys of a table that have the most rows, at most limit. Each shard scans
// its part of the table.
func (d *Driver) HeavyKeys(ctx context.Context, rel *catalog.Relation, limit int) ([]reshard.KeyUsage, error) {
	var columns []string
	for _, n := range rel.Placement.KeyColumns {
		columns = append(columns, sql.QuoteIdent(rel.Columns[n-1].Name))
	}
	text := fmt.Sprintf("SELECT concat_ws(', ', %[1]s), helios_slot, count(*) FROM %s GROUP BY helios_slot, %[1]s ORDER BY 3 DESC, 1 LIMIT %[3]d",
		strings.Join(columns, ", "), sql.Name{rel.Schema, rel.Name}, limit)
	var space uint32
	if rel.Placement.Strategy == catalog.Range {
		space = rel.Space()
	}
	var keys []reshard.KeyUsage
	for _, s := range d.o.Map().Shards {
		if !s.Serves() {
			continue
		}
		n, ok := s.PrimaryNode()
		if !ok {
			return nil, types.Errorf("57P03", "shard %d has no primary", s.ID)
		}
		rows, err := d.o.QueryRows(ctx, n.SQL, rel.Database, text)
		if err != nil {
			return nil, err
		}
		for _, r := range rows {
			unit := reshard.Unit{Space: space, N: uint32(r[1].AsInt())}
			keys = append(keys, reshard.KeyUsage{Table: uint32(rel.OID), Key: r[0].AsText(), Unit: unit, Count: r[2].AsInt()})
		}
	}
	return top(keys, limit), nil
}

func top(keys []reshard.KeyUsage, limit int) []reshard.KeyUsage {
	slices.SortFunc(keys, func(a, b reshard.KeyUsage) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Table, b.Table), strings.Compare(a.Key, b.Key), cmp.Compare(a.Unit.N, b.Unit.N))
	})
	return keys[:min(limit, len(keys))]
}
