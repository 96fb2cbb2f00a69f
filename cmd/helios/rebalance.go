package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/reshard"
)

// jobFlags are the flags of the commands that start a job.
type jobFlags struct {
	client
	streams, limit int
	wait           bool
}

const (
	limitFlag  = "max-mb-per-second"
	limitUsage = "rate limit of all copies together, or 0 for none; if it is not given, each shard's rate follows its clients, and the default has no effect"
)

// limitArgument returns the argument that passes limitFlag to a procedure, with its comma, or "" if it is not set.
func limitArgument(cmd *cobra.Command, limit int) string {
	if !cmd.Flags().Changed(limitFlag) {
		return ""
	}
	return fmt.Sprintf(", max_mb_per_second => %d", limit)
}

func (j *jobFlags) flags(cmd *cobra.Command) {
	j.client.flags(cmd)
	cmd.Flags().IntVar(&j.streams, "parallel-streams", 4, "copy streams for each pair of shards")
	cmd.Flags().IntVar(&j.limit, limitFlag, int(reshard.DefaultRate), limitUsage)
	cmd.Flags().BoolVar(&j.wait, "wait", false, "show progress and return when the job has ended")
}

// start calls a procedure that starts a job, and shows the job.
func (j *jobFlags) start(cmd *cobra.Command, procedure, args string) error {
	options := fmt.Sprintf(", parallel_streams => %d", j.streams) + limitArgument(cmd, j.limit)
	return j.session(cmd, func(ctx context.Context, conn *pgx.Conn) error {
		if err := callProcedure(ctx, conn, procedure, args+options); err != nil {
			return err
		}
		if !j.wait {
			return j.table(ctx, conn, cmd.OutOrStdout(), lastJob)
		}
		return j.client.wait(ctx, conn, cmd.OutOrStdout())
	})
}

// session runs work on a connection, and prints the server's notices. A command whose first argument
// is a TABLE keeps the user's search path, which that name is relative to.
func (c *client) session(cmd *cobra.Command, work func(context.Context, *pgx.Conn) error) error {
	ctx, connect := cmd.Context(), c.connect
	if strings.HasPrefix(cmd.Use, cmd.Name()+" TABLE") {
		connect = c.dial
	}
	conn, err := connect(ctx, func(m string) { fmt.Fprintln(cmd.ErrOrStderr(), m) })
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	return work(ctx, conn)
}

// show prints the rows of a function of schema helios.
func (c *client) show(cmd *cobra.Command, function, args string) error {
	return c.session(cmd, func(ctx context.Context, conn *pgx.Conn) error {
		return c.table(ctx, conn, cmd.OutOrStdout(), "SELECT * FROM helios."+function+"("+args+")")
	})
}

func callProcedure(ctx context.Context, conn *pgx.Conn, procedure, args string) error {
	_, err := conn.Exec(ctx, "CALL helios."+procedure+"("+args+")", pgx.QueryExecModeSimpleProtocol)
	return err
}

// literals turns a command's arguments into SQL. An integer stays one, unless the usage line calls it
// TABLE or KEY; everything else is quoted, and left to the server to refuse.
func literals(cmd *cobra.Command, args []string) string {
	names, list := strings.Fields(cmd.Use)[1:], make([]string, len(args))
	for i, a := range args {
		list[i] = sql.QuoteLiteral(a)
		if n, err := strconv.Atoi(a); err == nil && names[i] != "TABLE" && names[i] != "KEY" {
			list[i] = strconv.Itoa(n)
		}
	}
	return strings.Join(list, ", ")
}

// operationCommands start the jobs other than a change of the number of shards. Their arguments are
// those of the procedure.
func operationCommands() (list []*cobra.Command) {
	for _, o := range []struct{ use, procedure, short, example string }{
		{"drain SHARD", "drain_shard", "Move everything off a shard, and remove it from the cluster", "drain 2 --wait"},
		{"weight SHARD WEIGHT", "set_weight", "Change the weight of a shard, and move data to match", "weight 3 200 --wait"},
		{"rebalance bytes|load", "rebalance", "Even out the bytes or the load of the shards", "rebalance bytes --plan"},
		{"move-slot SLOT SHARD", "move_slot", "Move one slot to a shard", "move-slot 517 2"},
		{"move-cell TABLE CELL SHARD", "move_cell", "Move one range, zone unit or cell of a table to a shard", "move-cell events 0 2"},
		{"isolate TABLE KEY SHARD", "isolate_tenant", "Give the slot of a shard key a shard of its own", "isolate orders 42 4 --wait"},
	} {
		var j jobFlags
		var plan bool
		cmd := &cobra.Command{
			Use: o.use, Short: o.short, Example: "  helios reshard " + o.example, Args: cobra.ExactArgs(strings.Count(o.use, " ")),
			RunE: func(cmd *cobra.Command, args []string) error {
				if plan {
					return j.show(cmd, o.procedure+"_plan", literals(cmd, args))
				}
				return j.start(cmd, o.procedure, literals(cmd, args))
			},
		}
		j.flags(cmd)
		cmd.Flags().BoolVar(&plan, "plan", false, "show what would move, and change nothing")
		cmd.MarkFlagsMutuallyExclusive("plan", "wait")
		list = append(list, cmd)
	}
	return list
}

// steeringCommands control the running job and the balancer, and show sizes and load.
func steeringCommands() []*cobra.Command {
	list := []*cobra.Command{balancerCommand()}
	add := func(use, short string, run func(c *client, cmd *cobra.Command, args []string) error) {
		var c client
		cmd := &cobra.Command{
			Use: use, Short: short, Args: cobra.ExactArgs(strings.Count(use, " ")),
			RunE: func(cmd *cobra.Command, args []string) error { return run(&c, cmd, args) },
		}
		c.flags(cmd)
		list = append(list, cmd)
	}
	for _, s := range []struct{ use, procedure, short string }{
		{"pause", "reshard_pause", "Pause the running job"},
		{"resume", "reshard_resume", "Resume the paused job"},
		{"limit MB_PER_SECOND", "reshard_limit", "Change the rate limit of the running job; 0 is none"},
	} {
		add(s.use, s.short, func(c *client, cmd *cobra.Command, args []string) error {
			return c.session(cmd, func(ctx context.Context, conn *pgx.Conn) error {
				if err := callProcedure(ctx, conn, s.procedure, literals(cmd, args)); err != nil {
					return err
				}
				return c.table(ctx, conn, cmd.OutOrStdout(), lastJob)
			})
		})
	}
	for _, s := range []struct{ use, function, short string }{
		{"usage", "shard_usage", "Show the bytes and the load of each shard"},
		{"hot-keys", "hot_keys", "Show the shard keys with the most accesses in the last minute"},
		{"heavy-keys TABLE", "heavy_keys", "Show the shard keys of a table with the most rows"},
	} {
		add(s.use, s.short, func(c *client, cmd *cobra.Command, args []string) error {
			return c.show(cmd, s.function, literals(cmd, args))
		})
	}
	return list
}

func balancerCommand() *cobra.Command {
	var c client
	var interval, limit int
	cmd := &cobra.Command{
		Use: "balancer [bytes|load|off]", Short: "Show the automatic balancer, or turn it on or off", Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && (cmd.Flags().Changed("interval-seconds") || cmd.Flags().Changed(limitFlag)) {
				return fmt.Errorf("--interval-seconds and --%s need a measure: bytes or load", limitFlag)
			}
			return c.session(cmd, func(ctx context.Context, conn *pgx.Conn) error {
				if len(args) == 1 {
					if err := callProcedure(ctx, conn, "set_balancer", fmt.Sprintf("%s, %d", literals(cmd, args), interval)+limitArgument(cmd, limit)); err != nil {
						return err
					}
				}
				return c.table(ctx, conn, cmd.OutOrStdout(), "SELECT * FROM helios.balancer()")
			})
		},
	}
	c.flags(cmd)
	cmd.Flags().IntVar(&interval, "interval-seconds", 300, "time between two checks, and after a job")
	cmd.Flags().IntVar(&limit, limitFlag, int(reshard.DefaultRate), limitUsage)
	return cmd
}
