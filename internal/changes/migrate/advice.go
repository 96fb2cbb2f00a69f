package migrate

import (
	"context"
	"fmt"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/internal/cluster/advisor"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// Advise returns better placements than the default ones for the source's tables, as findings of the
// severity "advice".
func (m *Migration) Advise(ctx context.Context) (findings []Finding, err error) {
	schema, err := schemacopy.Dump(ctx, m.source)
	if err != nil {
		return nil, err
	}
	judge, err := m.advisor(ctx, schema, catalog.Hash, 0)
	if err != nil {
		return nil, err
	}
	proposals, _ := judge.Advise()
	for _, p := range proposals {
		text := p.Reason
		if p.Calls > 0 {
			text += fmt.Sprintf(" %.0f %% of its statements would ask one shard, instead of %.0f %%.", 100*p.Then, 100*p.Now)
		}
		findings = append(findings, Finding{"advice", "table " + p.Table, text + " In Helios, run " + p.SQL()})
	}
	return findings, ctx.Err()
}

// advisor returns an advisor for the source as it would be in Helios, where new tables get a strategy.
func (m *Migration) advisor(ctx context.Context, schema []schemacopy.Statement, strategy catalog.Strategy, referenceBytes int64) (*advisor.Advisor, error) {
	var definitions []sql.Statement
	for _, s := range schema {
		definitions = append(definitions, s.Tree)
	}
	in, err := advisor.FromPostgres(ctx, m.from.PgConn(), definitions, strategy)
	if err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	in.ReferenceBytes = referenceBytes
	if in.Shards, err = pgclient.Value[int](ctx, m.to, "SELECT count(*) FROM helios.shards"); err != nil {
		return nil, fmt.Errorf("target: %w", err)
	}
	return advisor.New(ctx, in)
}

// spreadLarge gives the source's large tables, while they are empty in Helios, the placements for which
// they would leave their group. It does nothing unless the target keeps new tables in a group.
func (m *Migration) spreadLarge(ctx context.Context, schema []schemacopy.Statement) error {
	groups, err := pgclient.Value[bool](ctx, m.to, "SELECT coalesce(current_setting('helios.default_strategy', true) = 'auto', false)")
	if err == nil && groups {
		groups, err = pgclient.Value[bool](ctx, m.to, "SELECT count(*) > 1 FROM helios.shards")
	}
	if err != nil || !groups {
		return err
	}
	limit, err := pgclient.Value[int64](ctx, m.to, "SELECT coalesce(min(table_bytes), 0) FROM helios.auto_placement() WHERE mode = 'on'")
	if err != nil || limit == 0 {
		return err
	}
	judge, err := m.advisor(ctx, schema, catalog.Auto, max(limit/4, 1))
	if err != nil {
		return err
	}
	for _, large := range judge.Larger(limit) {
		for _, move := range judge.Spread(large, func(rel *catalog.Relation) bool { return rel.Placement.Auto }) {
			if err := m.place(ctx, move); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// place gives an empty table and its partitions a placement as Helios's own choice, unless they name one.
func (m *Migration) place(ctx context.Context, move advisor.Move) error {
	tables, err := pgclient.Values[string](ctx, m.to, `SELECT oid::regclass::text FROM pg_class WHERE reloptions::text !~ 'helios' IS NOT FALSE
		AND (oid = to_regclass($1) OR pg_partition_root(oid) = to_regclass($1)) AND relkind IN ('r', 'p')`, sql.Name{move.Table.Schema, move.Table.Name}.String())
	for i := 0; i < len(tables) && err == nil; i++ {
		m.notice(fmt.Sprintf("table %s gets %s. %s", tables[i], move.Options, move.Reason))
		alter := "ALTER TABLE " + tables[i] + " SET (" + move.Options
		err = m.to.Attempt(ctx, func() error { return m.to.Run(ctx, alter+", managed = true)") })
		if err != nil && !pgclient.Transient(err) { // the cluster's protocol version lacks the option
			err = m.to.Run(ctx, alter+")")
		}
	}
	return err
}
