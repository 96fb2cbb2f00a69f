package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/reshard"
)

// The commands of this file serve deployment tools, which declare a number of shards and may run a
// command any number of times.

var (
	errGrowthAborted = errors.New("the reshard job was aborted")
	errNotDrained    = errors.New("not drained")
)

// topology is what a router reports of the shards and of the newest reshard job.
type topology struct {
	shards []int       // in the cluster map, ascending
	nodes  map[int]int // by shard: its registered nodes; a standby shows as down until its shard has joined
	job    jobSummary  // zero if there has been none
}

type jobSummary struct {
	id             int64
	state, failure string
	target         int
	done, total    int // moves
}

func (j jobSummary) running() bool { return j.id != 0 && j.state != "done" && j.state != "aborted" }

// readTopology reads the job first, so that the shards include all that an ended job has added.
func readTopology(ctx context.Context, conn *pgx.Conn) (topology, error) {
	t := topology{nodes: map[int]int{}}
	err := conn.QueryRow(ctx, `SELECT id, state, coalesce(error, ''), target_shards, moves_done, moves_total
		FROM helios.reshard_jobs ORDER BY id DESC LIMIT 1`).Scan(&t.job.id, &t.job.state, &t.job.failure, &t.job.target, &t.job.done, &t.job.total)
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return t, err
	}
	rows, _ := conn.Query(ctx, "SELECT shard FROM helios.shards ORDER BY shard") // rows carries the error
	if t.shards, err = pgx.CollectRows(rows, pgx.RowTo[int]); err != nil {
		return t, err
	}
	var shard, nodes int
	rows, _ = conn.Query(ctx, "SELECT shard, count(*) FROM helios.cluster_nodes WHERE shard > 0 GROUP BY shard")
	_, err = pgx.ForEachRow(rows, []any{&shard, &nodes}, func() error {
		t.nodes[shard] = nodes
		return nil
	})
	return t, err
}

// growth decides the steps of "helios reshard grow".
type growth struct {
	shards, standbys int
	followed         int64 // the job whose outcome is the command's; 0 until there is one
}

type growthStep int

const (
	growthWait growthStep = iota
	growthStart
	growthDone
)

// next returns what to do now, and a line that tells the user.
func (g *growth) next(t topology) (growthStep, string, error) {
	ours := t.job.target == g.shards
	switch {
	case t.job.running() && ours:
		g.followed = t.job.id
		line := fmt.Sprintf("job %d: %d of %d moves", t.job.id, t.job.done, t.job.total)
		if t.job.failure != "" {
			line += ", retrying: " + t.job.failure
		}
		return growthWait, line, nil
	case t.job.id == g.followed && t.job.state == "aborted":
		return growthDone, "", fmt.Errorf("%w: job %d: %s", errGrowthAborted, t.job.id, t.job.failure)
	case len(t.shards) >= g.shards:
		return growthDone, fmt.Sprintf("the cluster has %d shards", len(t.shards)), nil
	case t.job.running():
		return growthWait, fmt.Sprintf("waiting for job %d to end", t.job.id), nil
	}
	for id, missing := 1, g.shards-len(t.shards); missing > 0; id++ { // a job adds the lowest unused numbers
		if slices.Contains(t.shards, id) {
			continue
		}
		if missing--; t.nodes[id] <= g.standbys {
			return growthWait, fmt.Sprintf("waiting for shard %d: %d of %d nodes have registered", id, t.nodes[id], g.standbys+1), nil
		}
	}
	g.followed = t.job.id + 1
	return growthStart, fmt.Sprintf("starting a job that grows the cluster from %d to %d shards", len(t.shards), g.shards), nil
}

// run takes steps on one connection, until the cluster has grown or an error occurs.
func (g *growth) run(ctx context.Context, conn *pgx.Conn, arguments string, say func(string)) error {
	for {
		t, err := readTopology(ctx, conn)
		if err != nil {
			return err
		}
		step, line, err := g.next(t)
		if err != nil {
			return err
		}
		switch say(line); step {
		case growthDone:
			return nil
		case growthStart:
			err = callProcedure(ctx, conn, "reshard", arguments)
		case growthWait:
			err = retry.Sleep(ctx, time.Second)
		}
		if err != nil {
			return err
		}
	}
}

func reshardGrow() *cobra.Command {
	var c client
	var g growth
	var limit int
	cmd := &cobra.Command{
		Use: "grow --shards N", Short: "Add shards until there are N, and wait for the job; safe to repeat", Args: cobra.NoArgs,
		Long: `Add shards until there are N. The command waits for the router and for the nodes of the new
shards, starts a job unless one with that target is running, and returns when it has ended.
It changes nothing in a cluster that has N shards or more.

The exit code is 3 if the job is aborted.`,
		Example: "  helios reshard grow --shards 4",
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if g.standbys < 0 {
			return errors.New("--standbys must not be negative")
		}
		arguments := strconv.Itoa(g.shards) + limitArgument(cmd, limit)
		p, last := newProgressPrinter(cmd, c.json), ""
		say := func(line string) {
			if line != last {
				p.result(map[string]string{"status": line}, "%s", line)
			}
			last = line
		}
		for {
			err := c.session(cmd, func(ctx context.Context, conn *pgx.Conn) error { return g.run(ctx, conn, arguments, say) })
			if err == nil || !unreachable(err) && !pgclient.HasCode(err, "55006") { // 55006: another job came first
				return err
			}
			say("retrying: " + failureOf(err).Message)
			if err := retry.Sleep(cmd.Context(), time.Second); err != nil {
				return err
			}
		}
	}
	c.flags(cmd)
	cmd.Flags().Var((*positive)(&g.shards), "shards", "least number of shards afterwards (required)")
	cmd.Flags().IntVar(&g.standbys, "standbys", 1, "standbys that each new shard must have before the job starts")
	cmd.Flags().IntVar(&limit, limitFlag, int(reshard.DefaultRate), limitUsage)
	_ = cmd.MarkFlagRequired("shards")
	return cmd
}

// drainedAbove returns errNotDrained if the cluster needs, or is about to need, a shard numbered above n.
func (t topology) drainedAbove(n int) error {
	if i := slices.IndexFunc(t.shards, func(id int) bool { return id > n }); i >= 0 {
		return fmt.Errorf("shard %d is %w: run helios reshard drain %[1]d --wait before you remove its nodes", t.shards[i], errNotDrained)
	}
	if t.job.running() && t.job.target > n {
		return fmt.Errorf("job %d is growing the cluster to %d shards, which are %w: abort it, or wait and drain them", t.job.id, t.job.target, errNotDrained)
	}
	return nil
}

func reshardCheck() *cobra.Command {
	var c client
	var shards int
	cmd := &cobra.Command{
		Use: "check --shards N", Short: "Check that all shards numbered above N are drained", Args: cobra.NoArgs,
		Long: `Check that all shards numbered above N are drained, so that their nodes can be removed.

The exit code is 0 if they are, 3 if one is still in the cluster or a running job is adding
one, and 1 if the cluster could not be asked.`,
		Example: "  helios reshard check --shards 2",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.session(cmd, func(ctx context.Context, conn *pgx.Conn) error {
				t, err := readTopology(ctx, conn)
				if err == nil {
					err = t.drainedAbove(shards)
				}
				if err == nil {
					newProgressPrinter(cmd, c.json).result(map[string]bool{"drained": true}, "the cluster has no shard above %d", shards)
				}
				return err
			})
		},
	}
	c.flags(cmd)
	cmd.Flags().Var((*positive)(&shards), "shards", "highest shard number that is to remain (required)")
	_ = cmd.MarkFlagRequired("shards")
	return cmd
}
