package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/logical"
)

func pipelineCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "pipeline", Short: "Replicate selected tables and columns between two databases", Args: cobra.NoArgs, RunE: showHelp}
	cmd.AddCommand(pipelineRunCommand(), pipelineStatusCommand(), pipelineDropCommand())
	return cmd
}

// showHelp makes a group of commands runnable, so that cobra refuses an unknown subcommand.
func showHelp(cmd *cobra.Command, _ []string) error { return cmd.Help() }

// sourceFlag adds a flag for the source's URL. Its variable keeps the password out of the process list.
func sourceFlag(cmd *cobra.Command, into *string, name, usage string) {
	cmd.Flags().StringVar(into, name, os.Getenv("HELIOS_SOURCE_URL"), usage+" (env HELIOS_SOURCE_URL)")
	cmd.Flags().Lookup(name).DefValue = ""
}

// pipelineEnds holds the flags that name a pipeline.
type pipelineEnds struct {
	client
	logical.Pipeline
}

func (p *pipelineEnds) flags(cmd *cobra.Command) {
	p.client.flags(cmd)
	sourceFlag(cmd, &p.Source, "source", "URL of the database to read; --url if only --destination is given")
	cmd.Flags().StringVar(&p.Destination, "destination", "", "URL of the database to write (default --url)")
	cmd.Flags().StringVar(&p.Name, "name", "default", "name that tells apart the pipelines into one database")
}

// complete lets --url stand for the side that has no flag. An empty flag, as from an unset shell
// variable, must not do so.
func (p *pipelineEnds) complete(cmd *cobra.Command) error {
	if p.Source == "" && !cmd.Flags().Changed("source") {
		p.Source = p.url
	} else if !cmd.Flags().Changed("destination") {
		p.Destination = p.url
	}
	if p.Source == "" || p.Destination == "" {
		return errors.New("a pipeline needs --source URL and --destination URL; --url or HELIOS_URL can stand for one of them")
	}
	return nil
}

var listItem = regexp.MustCompile(`((?:"[^"]*"|[^,])*),`)

// splitNames splits flag values at the commas outside double quotes.
func splitNames(values []string) (names []string) {
	for _, value := range values {
		for _, m := range listItem.FindAllStringSubmatch(value+",", -1) {
			names = append(names, strings.TrimSpace(m[1]))
		}
	}
	return names
}

func (p *pipelineEnds) setRules(include, rename, exclude []string) error {
	for _, table := range splitNames(include) {
		p.Tables = p.Tables.Include(table)
	}
	for _, pair := range splitNames(rename) {
		column, name, ok := strings.Cut(pair, "=")
		if !ok {
			return fmt.Errorf("--rename %q: write TABLE.COLUMN=NEW_NAME", pair)
		}
		p.Columns = p.Columns.Rename(column, name)
	}
	for _, column := range splitNames(exclude) {
		p.Columns = p.Columns.Exclude(column)
	}
	return nil
}

func pipelineRunCommand() *cobra.Command {
	var p pipelineEnds
	var health followerHealth
	var include, rename, exclude []string
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Copy tables, then apply their changes until interrupted",
		Long: `Copy tables, then apply their changes until interrupted. Each side is PostgreSQL or Helios.
Tables that the destination lacks are created, which needs pg_dump.

The same command resumes after a stop or a crash, and applies every change exactly once. The
source retains changes for the pipeline until "helios pipeline drop".`,
		Example: `  helios pipeline run --source "$SHOP" --destination "$REPORTS" --include users,orders \
    --rename users.old_name=new_name --exclude users.sensitive_column`,
		Args: cobra.NoArgs,
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := errors.Join(p.complete(cmd), p.setRules(include, rename, exclude)); err != nil {
			return err
		}
		p.Notice = newProgressPrinter(cmd, p.json).notice
		p.Health = health.set
		err := health.follow(cmd.Context(), p.Notice, func() error { return p.Run(cmd.Context()) })
		if errors.Is(err, logical.ErrNotEmpty) {
			err = fmt.Errorf("%w; --overwrite replaces its rows", err)
		}
		return inFull(err)
	}
	p.flags(cmd)
	health.flags(cmd)
	f := cmd.Flags()
	f.StringArrayVar(&include, "include", nil, "comma-separated `tables` to replicate (default all)")
	f.StringArrayVar(&rename, "rename", nil, "`TABLE.COLUMN=NAME` gives a column another name at the destination; repeatable")
	f.StringArrayVar(&exclude, "exclude", nil, "`TABLE.COLUMN` that never leaves the source; repeatable")
	f.BoolVar(&p.Overwrite, "overwrite", false, "replace the rows of destination tables that are not empty")
	trustRolesFlag(cmd, &p.TrustSourceRoles)
	f.StringVar(&p.Skip, "skip", "", "`LSN` of a source transaction to leave out")
	return cmd
}

func trustRolesFlag(cmd *cobra.Command, into *bool) {
	cmd.Flags().BoolVar(into, "trust-source-roles", false, "let code of the source's ordinary roles run as the destination's superuser")
}

func pipelineStatusCommand() *cobra.Command {
	var p pipelineEnds
	cmd := &cobra.Command{
		Use:     "status",
		Short:   "Show a pipeline's state, its lag, and an error with its remedy",
		Example: `  helios pipeline status --source "$SHOP" --destination "$REPORTS"`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := p.complete(cmd); err != nil {
				return err
			}
			s, err := p.Status(cmd.Context())
			if err != nil {
				return inFull(err)
			}
			text := fmt.Sprintf("%s: %d of %d tables copied, %d transactions applied, at LSN %s, lag %v",
				s.State, s.TablesCopied, s.Tables, s.Transactions, s.LSN, time.Duration(s.LagMs)*time.Millisecond)
			if s.Error != "" {
				text += "\nerror: " + s.Error
			}
			newProgressPrinter(cmd, p.json).result(s, "%s", text)
			return nil
		},
	}
	p.flags(cmd)
	return cmd
}

func pipelineDropCommand() *cobra.Command {
	var p pipelineEnds
	cmd := &cobra.Command{
		Use:     "drop",
		Short:   "Remove a stopped pipeline's slot, publication and position, and keep the tables",
		Example: `  helios pipeline drop --source "$SHOP" --destination "$REPORTS"`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := p.complete(cmd); err != nil {
				return err
			}
			if err := p.Drop(cmd.Context()); err != nil {
				return inFull(err)
			}
			newProgressPrinter(cmd, p.json).result(map[string]string{"dropped": p.Name}, "dropped pipeline %s", p.Name)
			return nil
		},
	}
	p.flags(cmd)
	return cmd
}

// fullError makes report print the context of a server's error too, for commands with two servers.
type fullError struct{ error }

func (e fullError) Unwrap() error { return e.error }

func inFull(err error) error {
	if err == nil {
		return nil
	}
	return fullError{err}
}
