package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/internal/changes/branchpush"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/logical"
)

const branchList = "SELECT branch, parent, branched_at::text, schema_changes FROM helios.branches ORDER BY branch"

func branchCommand() *cobra.Command {
	var onConflict string
	merge := connectedCommand("merge NAME", "Apply a branch's changes to its parent in one transaction", "helios branch merge dev --on-conflict branch_wins", func(ctx context.Context, in invocation) error {
		_, err := in.conn.Exec(ctx, "CALL helios.merge_branch($1, $2)", in.args[0], onConflict)
		return reportBranch(in, "merged", err)
	})
	merge.Flags().StringVar(&onConflict, "on-conflict", "fail", "for rows that both sides changed: fail, branch_wins, parent_wins, last_write_wins, merge or custom")
	cmd := &cobra.Command{Use: "branch", Short: "Create, compare, merge and push branches of a database", Args: cobra.NoArgs, RunE: showHelp}
	cmd.AddCommand(merge, pushCommand(),
		connectedCommand("create NAME", "Branch the database of --url, without copying rows", "helios branch create dev", func(ctx context.Context, in invocation) error {
			_, err := in.conn.Exec(ctx, "CALL helios.create_branch($1)", in.args[0])
			return reportBranch(in, "created", err)
		}),
		connectedCommand("list", "Show the branches of all databases", "helios branch list", func(ctx context.Context, in invocation) error {
			return in.show(ctx, nil, branchList)
		}),
		connectedCommand("diff NAME", "Show what a branch has changed", "helios branch diff dev", func(ctx context.Context, in invocation) error {
			return in.show(ctx, nil, "SELECT table_name, operation, key::text, old::text, new::text FROM helios.diff("+sql.QuoteLiteral(in.args[0])+")")
		}),
		connectedCommand("drop NAME", "Drop a branch with its unmerged changes", "helios branch drop dev", dropBranch),
	)
	return cmd
}

func dropBranch(ctx context.Context, in invocation) error {
	var exists bool
	if err := in.conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM helios.branches WHERE branch = $1)", in.args[0]).Scan(&exists); err != nil {
		return err
	}
	if !exists {
		return fmt.Errorf("branch %q does not exist", in.args[0])
	}
	_, err := in.conn.Exec(ctx, "DROP DATABASE "+sql.QuoteIdent(in.args[0]))
	return reportBranch(in, "dropped", err)
}

// reportBranch prints what a command has done to its branch, unless it has failed.
func reportBranch(in invocation, done string, failed error) error {
	if failed == nil {
		newProgressPrinter(in.cmd, in.json).result(map[string]string{"branch": in.args[0], "result": done}, "%s branch %q", done, in.args[0])
	}
	return failed
}

func pushCommand() *cobra.Command {
	var p branchpush.Push
	var health followerHealth
	cmd := connectedCommand("push NAME", "Send a branch to a database of another server", `helios branch push dev --to "$STAGING" --follow`, func(ctx context.Context, in invocation) error {
		printer := newProgressPrinter(in.cmd, in.json)
		p.Branch, p.Source, p.Notice = in.args[0], in.url, printer.notice
		p.Health = health.set
		done, err := p.Run(ctx)
		if errors.Is(err, logical.ErrNotEmpty) || errors.Is(err, branchpush.ErrChanged) {
			err = fmt.Errorf("%w; --overwrite replaces its rows", err)
		}
		if err == nil && !p.Follow {
			printer.result(map[string]int64{"tables": int64(done.Tables), "sent": done.Sent, "deleted": done.Deleted},
				"pushed %d tables: %d rows sent, %d deleted or replaced", done.Tables, done.Sent, done.Deleted)
		}
		return inFull(err)
	})
	push := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		run := func() error { return push(cmd, args) }
		if !p.Follow {
			return health.while(run)
		}
		asJSON, _ := cmd.Flags().GetBool("json") // connectedCommand defines it
		return health.follow(cmd.Context(), newProgressPrinter(cmd, asJSON).notice, run)
	}
	health.flags(cmd)
	f := cmd.Flags()
	f.StringVar(&p.Destination, "to", "", "URL of the Helios or PostgreSQL database to write (required)")
	f.BoolVar(&p.Follow, "follow", false, "go on sending the branch's changes until interrupted")
	f.BoolVar(&p.Overwrite, "overwrite", false, "replace rows at the destination that no push of this branch has written")
	trustRolesFlag(cmd, &p.TrustRoles)
	_ = cmd.MarkFlagRequired("to") // the flag exists
	return cmd
}
