package node

import (
	"context"
	"fmt"
	"strings"

	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// resourceViews provides the views of what each process spends.
type resourceViews struct {
	world World
	name  string     // of the process; "" for that by which its links know it
	peers *forwarder // nil on a standalone server
}

// before returns views that answer these, and leave the rest to others.
func (v resourceViews) before(others feed.Views) feed.Views {
	return func(ctx context.Context, info *session.Info, rel *catalog.Relation) (rows []types.Row, ok bool, err error) {
		switch rel.Schema + "." + rel.Name {
		case "helios.background_work", "pg_catalog.helios_background_work":
			rows = v.workRows()
		default:
			return others(ctx, info, rel)
		}
		if v.peers == nil || info != nil && info.Login == shard.RouterRole { // it asks everybody itself
			return rows, true, nil
		}
		names := make([]string, len(rel.Columns))
		for i, c := range rel.Columns {
			names[i] = c.Name
		}
		query := fmt.Sprintf("SELECT %s FROM %s.%s", strings.Join(names, ", "), rel.Schema, rel.Name)
		return append(rows, v.world.links.askOthers(ctx, v.peers, query)...), true, nil
	}
}

func (v resourceViews) process() types.Value {
	if v.name != "" {
		return types.Text(v.name)
	}
	self, _ := v.world.links.members()
	return types.Text(self.Name)
}

func (v resourceViews) workRows() (rows []types.Row) {
	for _, w := range v.world.scheduler.Status() {
		rows = append(rows, types.Row{
			v.process(), types.Text(w.Name), types.Text(w.Class.String()), types.Int(w.Batches), types.Int(w.Bytes),
			types.Int(w.Running.Milliseconds()), types.Int(w.Waiting.Milliseconds()),
		})
	}
	return rows
}
