package main

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/internal/monitor/diagnostics"
	"github.com/heliosdb/helios/internal/monitor/sqltext"
)

func debugCommand() *cobra.Command {
	var c client
	var output string
	var seconds uint16
	cmd := &cobra.Command{
		Use:   "debug",
		Short: "Write the state, logs and profiles of all processes to one archive",
		Long: `Write a ZIP archive with the versions, settings, metrics, recent logs and profiles of all processes,
and with the cluster's status, map, locks and statement statistics. It needs a superuser.
The archive holds no password, secret or row value. It does hold the names of hosts, roles and tables.
A process or view that does not answer is named in a warning and in the archive, and is no error.`,
		Example: "  helios debug --output incident.zip --seconds 10",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if output == "" {
				output = time.Now().UTC().Format("helios-debug-20060102-150405.zip")
			}
			file, err := os.OpenFile(output, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if err != nil {
				return err
			}
			archive := debugArchive{zip: zip.NewWriter(file), warnings: cmd.ErrOrStderr()}
			if err := errors.Join(archive.fill(cmd.Context(), &c, seconds), archive.zip.Close(), file.Close()); err != nil {
				return errors.Join(err, os.Remove(output))
			}
			if c.json {
				return printJSON(cmd.OutOrStdout(), []string{"archive"}, [][]any{{output}})
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), "wrote", output)
			return err
		},
	}
	c.flags(cmd)
	cmd.Flags().StringVarP(&output, "output", "o", "", "path of the archive, which must not exist (default helios-debug-DATE-TIME.zip)")
	cmd.Flags().Uint16Var(&seconds, "seconds", 5, "duration of the CPU profiles, at most 300; 0 leaves them out")
	return cmd
}

// debugViews are the queries whose results the archive holds. Each names only columns that cannot hold
// a row's value, which excludes range bounds and error texts. A column named query loses its constants.
var debugViews = map[string]string{
	"status":    "SELECT * FROM helios.cluster_nodes ORDER BY shard, node_id",
	"map":       "SELECT * FROM helios.shards ORDER BY shard",
	"slots":     "SELECT shard, array_agg(slot ORDER BY slot)::text AS slots FROM helios.slots GROUP BY shard ORDER BY shard",
	"traffic":   "SELECT * FROM helios.shard_traffic",
	"observers": "SELECT * FROM helios.observer_list()",
	"failovers": "SELECT happened_at, shard, old_primary, new_primary, lossy FROM helios.failover_history",
	"reshards":  "SELECT id, state, paused, moves_done, moves_total, rows_copied, bytes_copied, error IS NOT NULL AS failed FROM helios.reshard_jobs ORDER BY id",
	"repairs":   "SELECT shard, state, error IS NOT NULL AS failed FROM helios.repairs",
	"settings":  "SELECT name, setting, unit FROM pg_settings WHERE name NOT LIKE '%.%' OR name ~ '^(helios|hnsw|ivfflat|pg_stat_statements)[.]' ORDER BY name",
	"locks":     "SELECT locktype, database, relation, pid, mode, granted, waitstart FROM pg_locks",
	"sessions": `SELECT pid, datname, usename, state, wait_event_type, xact_start, query_start,
		CASE wait_event_type WHEN 'Lock' THEN pg_blocking_pids(pid)::text END AS blocked_by, query FROM pg_stat_activity`,
	"statements": `SELECT userid, dbid, queryid, calls, rows, total_exec_time, mean_exec_time, max_exec_time, mean_shards, query
		FROM pg_stat_statements ORDER BY total_exec_time DESC`,
}

// debugViewTimeout bounds the wait for a view that asks shards which are down.
const debugViewTimeout = 15 * time.Second

// debugArchive is the archive that helios debug writes.
type debugArchive struct {
	warnings io.Writer

	mu  sync.Mutex
	zip *zip.Writer
	err error // the first failure to write
}

// fill adds the files of all processes, and then the views. The views are read in parallel, each over
// a connection of its own, so that their timeouts do not add up.
func (a *debugArchive) fill(ctx context.Context, c *client, seconds uint16) error {
	conn, err := c.connect(ctx, nil)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	rows, _ := conn.Query(ctx, "SELECT process, file, content FROM helios.diagnostics($1)", int(seconds)) // ForEachRow reports the error
	var process, file string
	var content []byte
	if _, err := pgx.ForEachRow(rows, []any{&process, &file, &content}, func() error {
		if file == "errors.txt" {
			fmt.Fprintf(a.warnings, "warning: %s: %s", process, content)
		}
		a.add("processes/"+pathElement(process)+"/"+pathElement(file), content)
		return a.err
	}); err != nil {
		return err
	}
	var readers sync.WaitGroup
	for name, query := range debugViews {
		readers.Go(func() {
			content, err := readDebugView(ctx, c, query)
			switch {
			case err == nil:
				a.add("cluster/"+name+".json", content)
			case !slices.Contains([]string{"0A000", "42883"}, failureOf(err).SQLSTATE): // else the server has no such thing
				a.add("cluster/"+name+".error.txt", []byte(diagnostics.ErrorText(err)+"\n"))
				a.warn(name, err)
			}
		})
	}
	readers.Wait()
	return errors.Join(a.err, ctx.Err())
}

func (a *debugArchive) add(name string, content []byte) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err != nil {
		return
	}
	var w io.Writer
	if w, a.err = a.zip.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: time.Now()}); a.err == nil {
		_, a.err = w.Write(content)
	}
}

func (a *debugArchive) warn(view string, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	fmt.Fprintf(a.warnings, "warning: %s: %s\n", view, failureOf(err).Message)
}

var unsafeInPath = regexp.MustCompile(`^\.|[^\w.-]`)

// pathElement keeps a name from leading out of its folder when the archive is unpacked.
func pathElement(name string) string { return unsafeInPath.ReplaceAllString(name, "_") }

func readDebugView(ctx context.Context, c *client, query string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, debugViewTimeout)
	defer cancel()
	conn, err := c.connect(ctx, nil)
	if err != nil {
		return nil, err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	rows, err := conn.Query(ctx, query, pgx.QueryExecModeSimpleProtocol)
	if err != nil {
		return nil, err
	}
	names, values, err := readAll(rows)
	if err != nil {
		return nil, err
	}
	if i := slices.Index(names, "query"); i >= 0 {
		for _, row := range values {
			text, _ := row[i].(string)
			row[i] = sqltext.WithoutConstants(text)
		}
	}
	var out bytes.Buffer
	err = printJSON(&out, names, values)
	return out.Bytes(), err
}
