package node

import (
	"context"

	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/cluster/advisor"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// adviceFunction returns helios.placement_advice(). host is asked at each call, because an engine needs
// its functions before its sessions exist.
func adviceFunction(host func() *session.Host) *builtin.Func {
	return feed.SetFunction("placement_advice", nil, advisor.Columns, func(ctx context.Context, info *session.Info, _ []types.Value, emit func(...types.Value) error) error {
		database, err := describeDatabase(ctx, host(), info.DatabaseOID, info.User())
		if err != nil {
			return err
		}
		for _, p := range advisor.Advise(database) {
			if err := emit(p.Row()...); err != nil {
				return err
			}
		}
		return nil
	})
}

// describeDatabase reads what the advisor needs, as a user; "" is the first superuser.
func describeDatabase(ctx context.Context, host *session.Host, database types.OID, user string) (*advisor.Database, error) {
	local, err := host.OpenLocal(ctx, database, user, "helios placement advise")
	if err != nil {
		return nil, err
	}
	defer local.Close()
	return advisor.Load(ctx, func(ctx context.Context, text string) (rows [][]string, err error) {
		err = local.Each(ctx, text, nil, func(values []*string) error {
			row := make([]string, len(values))
			for i, v := range values {
				if v != nil {
					row[i] = *v
				}
			}
			rows = append(rows, row)
			return nil
		})
		return rows, err
	})
}
