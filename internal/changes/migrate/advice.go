package migrate

import (
	"context"
	"fmt"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/cluster/advisor"
	"github.com/heliosdb/helios/sql"
)

// Advise returns better placements than the default ones for the source's tables, as findings of the
// severity "advice".
func (m *Migration) Advise(ctx context.Context) (findings []Finding, err error) {
	database, err := advisor.Load(ctx, advisor.Over(m.from.PgConn()))
	if err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	for _, p := range advisor.Advise(database) {
		text := p.Reason
		if p.Calls > 0 {
			text += fmt.Sprintf(" %.0f %% of its statements would ask one shard, instead of %.0f %%.", 100*p.Then, 100*p.Now)
		}
		findings = append(findings, Finding{"advice", "table " + p.Table, text + " In Helios, run " + p.SQL()})
	}
	return findings, nil
}

// spreadLarge gives the source's large tables, while they are empty in Helios, the placements for which
// they would leave their group. It does nothing unless the target keeps new tables in a group.
func (m *Migration) spreadLarge(ctx context.Context) error {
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
	database, err := advisor.Load(ctx, advisor.Over(m.from.PgConn()))
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	plan := advisor.NewPlan(database, func(sql.Name) bool { return true })
	for _, large := range plan.Larger(limit) {
		for _, move := range plan.Leave(large) {
			tables, err := pgclient.Rows[struct{ Name string }](ctx, m.to, `SELECT oid::regclass::text FROM pg_class WHERE reloptions::text !~ 'helios' IS NOT FALSE
				AND (oid = to_regclass($1) OR pg_partition_root(oid) = to_regclass($1)) AND relkind IN ('r', 'p')`, move.Table.String())
			for i := 0; i < len(tables) && err == nil; i++ {
				m.notice(fmt.Sprintf("table %s gets %s. %s", tables[i].Name, move.Options, move.Reason))
				err = m.to.Run(ctx, "ALTER TABLE "+tables[i].Name+" SET ("+move.Options+")")
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
