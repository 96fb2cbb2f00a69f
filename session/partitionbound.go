package session

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// boundSettler computes the partition bounds that depend on the moment or the session, such as now() or a
// date for a timestamptz. Shards and followers then get the same constants.
type boundSettler struct{ session *Session }

// statement returns a definition with constants for its bounds.
func (b boundSettler) statement(ctx context.Context, stmt sql.Statement) (_ sql.Statement, err error) {
	switch x := stmt.(type) {
	case *sql.CreateTable:
		if x.PartitionOf != nil {
			next := *x
			next.PartitionOf, err = b.bound(ctx, x.PartitionOf.Table, *x.PartitionOf)
			return &next, err
		}
	case *sql.AlterTable:
		if len(x.Cmds) == 1 && x.Cmds[0].Kind == "attach partition" {
			next := *x
			next.Cmds = slices.Clone(x.Cmds)
			next.Cmds[0].Partition, err = b.bound(ctx, x.Name, *x.Cmds[0].Partition)
			return &next, err
		}
	}
	return stmt, nil
}

// bound leaves what is wrong with a bound for the definition to report.
func (b boundSettler) bound(ctx context.Context, table sql.Name, p sql.Partition) (*sql.Partition, error) {
	s := b.session
	parent, err := s.relation(s.catalog(), table)
	if err != nil || !parent.Partitioned() {
		return &p, nil //nolint:nilerr // the definition reports it
	}
	key := parent.Partitioning.Types
	for _, list := range []*[]sql.Expr{&p.From, &p.To, &p.In} {
		*list = slices.Clone(*list)
		for i, e := range *list {
			if (*list)[i], err = b.value(ctx, e, key[min(i, len(key)-1)]); err != nil {
				return nil, err
			}
		}
	}
	return &p, nil
}

func (b boundSettler) value(ctx context.Context, e sql.Expr, t types.Type) (sql.Expr, error) {
	s := b.session
	x, err := binder.BindArgument(e, "partition bound", t, s.bindEnv(nil))
	if _, constant := x.(*ir.Const); constant || err != nil {
		return e, nil //nolint:nilerr // MINVALUE, or the definition reports it
	}
	s.tx.only = false // a function may run statements
	v, err := exec.EvalConst(ctx, x, s.execEnv(nil))
	if err != nil || v.IsNull() {
		return &sql.Literal{Kind: 'n', At: -1}, err
	}
	return &sql.Literal{Kind: 's', Text: types.ToText(t, v), At: -1}, nil
}
