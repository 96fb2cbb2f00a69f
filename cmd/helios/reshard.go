package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"
)

func reshardCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reshard",
		Short: "Add, remove and rebalance shards while clients work",
		Long: `Add, remove and rebalance shards while clients work.

Rows move over parallel streams; the moving slots and cells pause for at most half a
second when their digests are equal on both sides. A job survives the death of any
process: it ends as "done" or "aborted".`,
	}
	cmd.AddCommand(reshardStart(), reshardPlan(), reshardStatus(), reshardAbort(), reshardGrow(), reshardCheck())
	cmd.AddCommand(operationCommands()...)
	cmd.AddCommand(steeringCommands()...)
	return cmd
}

func reshardStart() *cobra.Command {
	var j jobFlags
	var shards int
	cmd := &cobra.Command{
		Use: "start --shards N", Short: "Start a job that spreads the data over N shards, more or fewer than there are", Args: cobra.NoArgs,
		Example: "  helios reshard start --shards 4 --wait",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return j.start(cmd, "reshard", strconv.Itoa(shards))
		},
	}
	j.flags(cmd)
	cmd.Flags().IntVar(&shards, "shards", 0, "number of shards afterwards")
	_ = cmd.MarkFlagRequired("shards")
	return cmd
}

func reshardPlan() *cobra.Command {
	var c client
	var shards int
	cmd := &cobra.Command{
		Use: "plan --shards N", Short: "Show what a reshard would move, without starting it", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			conn, err := c.connect(ctx, nil)
			if err != nil {
				return err
			}
			defer conn.Close(context.WithoutCancel(ctx))
			var rehashed int // stays 0 for an older server, and for a user who may not ask
			if conn.QueryRow(ctx, "SELECT count(*) FROM helios.rehash_plan()").Scan(&rehashed) == nil && rehashed > 0 && shards > 1 {
				fmt.Fprintf(cmd.ErrOrStderr(), "Tables to rehash before these moves: %d. SELECT * FROM helios.rehash_plan() lists them.\n", rehashed)
			}
			return c.table(ctx, conn, cmd.OutOrStdout(), fmt.Sprintf("SELECT * FROM helios.reshard_plan(%d)", shards))
		},
	}
	c.flags(cmd)
	cmd.Flags().IntVar(&shards, "shards", 0, "target number of shards (required)")
	_ = cmd.MarkFlagRequired("shards")
	return cmd
}

func reshardStatus() *cobra.Command {
	var c client
	var wait bool
	cmd := &cobra.Command{
		Use: "status", Short: "Show the most recent reshard job", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			conn, err := c.connect(ctx, nil)
			if err != nil {
				return err
			}
			defer conn.Close(context.WithoutCancel(ctx))
			if wait {
				return c.wait(ctx, conn, cmd.OutOrStdout())
			}
			return c.table(ctx, conn, cmd.OutOrStdout(), lastJob)
		},
	}
	c.flags(cmd)
	cmd.Flags().BoolVar(&wait, "wait", false, "show progress until the job ends")
	return cmd
}

func reshardAbort() *cobra.Command {
	var c client
	cmd := &cobra.Command{
		Use: "abort", Short: "Abort the running job; completed cutovers are not undone", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			conn, err := c.connect(ctx, nil)
			if err != nil {
				return err
			}
			defer conn.Close(context.WithoutCancel(ctx))
			if _, err := conn.Exec(ctx, "CALL helios.reshard_abort()", pgx.QueryExecModeSimpleProtocol); err != nil {
				return err
			}
			state, _, err := c.follow(ctx, conn, cmd.OutOrStdout())
			if err == nil && state == "done" {
				err = errors.New("the job completed before it could be aborted")
			}
			return err
		},
	}
	c.flags(cmd)
	return cmd
}

const lastJob = "SELECT * FROM helios.reshard_jobs ORDER BY id DESC LIMIT 1"

// wait shows the newest job until it ends. A job that did not end well is an error.
func (c *client) wait(ctx context.Context, conn *pgx.Conn, out io.Writer) error {
	state, failure, err := c.follow(ctx, conn, out)
	if err == nil && state == "aborted" {
		err = fmt.Errorf("the job was aborted: %s", failure)
	}
	return err
}

// follow shows the newest job until it ends, and gives its state and error: a bar on a
// terminal, a line for each change elsewhere, the last state as JSON with --json.
func (c *client) follow(ctx context.Context, conn *pgx.Conn, out io.Writer) (state, failure string, err error) {
	p := progressTo(out, out, c.json)
	defer p.endBar()
	var last string
	for {
		var movesDone, movesAll, rows, bytes int64
		var paused bool
		var rate *float64 // these are nil while they are unknown
		var left *int64
		err = conn.QueryRow(ctx, `SELECT state, coalesce(error, ''), moves_done, moves_total, rows_copied, bytes_copied, paused,
				mb_per_second::float8, seconds_left::bigint
			FROM helios.reshard_jobs j ORDER BY id DESC LIMIT 1`, pgx.QueryExecModeSimpleProtocol).
			Scan(&state, &failure, &movesDone, &movesAll, &rows, &bytes, &paused, &rate, &left)
		if errors.Is(err, pgx.ErrNoRows) {
			return "", "", errors.New("the cluster has had no reshard job")
		} else if err != nil {
			return "", "", err
		}
		line := fmt.Sprintf("%-10s %d of %d moves, %d rows, %d bytes copied", state, movesDone, movesAll, rows, bytes)
		if paused {
			line += ", paused"
		} else if failure != "" && state != "aborted" {
			line += ", retrying: " + failure
		}
		switch {
		case p.bar:
			p.drawBar(movesDone, movesAll, line+pace(rate, left))
		case !c.json && line != last:
			fmt.Fprintln(out, line+pace(rate, left))
		}
		last = line
		if state == "done" || state == "aborted" {
			if c.json {
				err = c.table(ctx, conn, out, lastJob)
			}
			return state, failure, err
		}
		select {
		case <-ctx.Done():
			return "", "", ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// pace describes the rate of a running job and its time left, if both are known.
func pace(mbPerSecond *float64, secondsLeft *int64) string {
	if mbPerSecond == nil || secondsLeft == nil {
		return ""
	}
	return fmt.Sprintf(", %.1f MB/s, about %v left", *mbPerSecond, time.Duration(*secondsLeft)*time.Second)
}
