package node

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/cluster/advisor"
	"github.com/heliosdb/helios/internal/monitor/routers"
	"github.com/heliosdb/helios/internal/monitor/stmtstats"
	"github.com/heliosdb/helios/internal/monitor/workload"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// adviser gathers what the placement advisor needs from the processes of a cluster.
type adviser struct {
	// host is asked at each call, because an engine needs its functions before its sessions exist.
	host   func() *session.Host
	router *front          // nil on a node, which knows only its own statements
	work   *exec.Workspace // set with the host
}

// functions returns helios.placement_advice(), helios.placement_candidates(), and the function by which a router
// reads the statements that a shard has recorded.
func (a *adviser) functions() []*builtin.Func {
	advice := func(name string, columns []builtin.Column, rows func([]advisor.Proposal, []advisor.Comparison) []types.Row) *builtin.Func {
		return feed.SetFunction(name, nil, columns, func(ctx context.Context, info *session.Info, _ []types.Value, emit func(...types.Value) error) error {
			ctx, cancel := context.WithCancel(ctx) // releases the context that the advisor derives
			defer cancel()
			judge, err := a.advisor(ctx, info)
			if err != nil {
				return err
			}
			all := rows(judge.Advise())
			for i := 0; i < len(all) && err == nil && judge.Err() == nil; i++ {
				err = emit(all[i]...)
			}
			return cmp.Or(err, judge.Err())
		})
	}
	return []*builtin.Func{
		advice("placement_advice", advisor.Columns, func(proposals []advisor.Proposal, _ []advisor.Comparison) (rows []types.Row) {
			for _, p := range proposals {
				rows = append(rows, p.Row())
			}
			return rows
		}),
		advice("placement_candidates", advisor.CandidateColumns, func(_ []advisor.Proposal, compared []advisor.Comparison) (rows []types.Row) {
			for _, c := range compared {
				rows = append(rows, c.Rows()...)
			}
			return rows
		}),
		peerFunction("helios.recorded_statements", func(_ context.Context, encoded string) (string, error) {
			database, err := strconv.ParseUint(encoded, 10, 32)
			if err != nil {
				return "", types.Errorf("22023", "invalid OID of a database: %q", encoded)
			}
			reply, _ := a.host().Answer(workloadRequest(types.OID(database)))
			text, err := json.Marshal(reply.Workload)
			return string(text), err
		}),
	}
}

func workloadRequest(database types.OID) routers.Request {
	return routers.Request{Op: routers.Workload, Match: stmtstats.Key{Database: database}}
}

// advisor returns the advisor of a session's database.
func (a *adviser) advisor(ctx context.Context, info *session.Info) (*advisor.Advisor, error) {
	local, err := a.host().OpenLocal(ctx, info.DatabaseOID, info.User(), "helios placement advise")
	if err != nil {
		return nil, err
	}
	defer local.Close()
	in := advisor.Input{Catalog: local.Catalog(), Reserve: a.work.Reserve, CountsChanges: true}
	if in.Statements, err = a.statements(ctx, info.DatabaseOID); err != nil {
		return nil, err
	}
	if a.router != nil {
		in.Shards = len(activeShards(a.router.current.Load()))
	}
	return advisor.New(ctx, in)
}

func activeShards(m *cluster.Map) (ids []cluster.ShardID) {
	for _, s := range m.Shards {
		if s.State == cluster.Active {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// statements returns what this process has recorded of a database. A router adds the statements of the other
// routers that answer, and those that routines of relayed statements have run on the primaries.
func (a *adviser) statements(ctx context.Context, database types.OID) ([]workload.Statement, error) {
	own, _ := a.host().Answer(workloadRequest(database))
	all, f := own.Workload, a.router
	if f == nil {
		return all, nil
	}
	replies, _ := f.group.Ask(ctx, workloadRequest(database))
	for _, reply := range replies {
		all = append(all, reply.Workload...)
	}
	for _, id := range activeShards(f.current.Load()) {
		var relayed []workload.Statement
		text, err := f.peers.one(ctx, id, "SELECT helios.recorded_statements($1)", fmt.Sprint(uint32(database)))
		if err == nil {
			err = json.Unmarshal([]byte(text), &relayed)
		}
		if err != nil {
			return nil, fmt.Errorf("read the statements of shard %d: %w", id, err)
		}
		all = append(all, relayed...)
	}
	return all, nil
}
