package router

import (
	"sync/atomic"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
)

// commandCounter numbers those statements of a transaction whose reads can reach a shard after later writes of
// the transaction, which they must not see. PostgreSQL's command IDs serve the same purpose.
type commandCounter struct {
	newest atomic.Uint32 // a statement's requests are sent from several goroutines
}

// begin returns the number as of which a statement reads, or 0 if nothing can write before its last read. A query
// of a STABLE routine gets the number of the statement that calls it. alone reports that no statement follows.
func (c *commandCounter) begin(q *plan.Query, env *exec.Env, alone bool) uint32 {
	switch {
	case env.Follows != exec.FollowsNone:
		return 0
	case env.Snapshot != nil:
		if env.Snapshot.Command == 0 {
			env.Snapshot.Command = c.newest.Add(1)
		}
		return env.Snapshot.Command
	case q.ReadOnly && (q.Nests || q.Volatile && !alone): // openResults cannot read it ahead
		return c.newest.Add(1)
	case readsBetweenStatements(q):
		return c.newest.Add(1)
	}
	return 0
}

// describe completes the context of a statement's request.
func (c *commandCounter) describe(to *shardproto.Context, s *statement) {
	to.Command = c.newest.Load()
	if s.command != 0 && (s.q.ReadOnly || readsBetweenStatements(s.q)) {
		to.AsOf = s.command
	}
}

// readsBetweenStatements reports whether a plan is a MERGE whose triggers or functions run statements. Those release its
// savepoints, by which a shard would otherwise hide one branch's rows from the next.
func readsBetweenStatements(q *plan.Query) bool { return q.Kind == "MERGE" && q.Nests }
