package migrate

import (
	"context"
	"fmt"

	"github.com/heliosdb/helios/internal/cluster/advisor"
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
