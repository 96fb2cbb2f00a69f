package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/types"
)

// client holds the flags that every operator's command shares.
type client struct {
	url  string
	json bool
}

func (c *client) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&c.url, "url", os.Getenv("HELIOS_URL"), "postgres:// URL of a router, proxy or node (env HELIOS_URL)")
	cmd.Flags().Lookup("url").DefValue = "" // the help would show a password
	cmd.Flags().BoolVar(&c.json, "json", false, "print results as JSON, and errors as a JSON object on standard error")
}

var errNoServer = errors.New("no server specified: pass --url postgres://USER:PASSWORD@HOST:PORT/DATABASE or set HELIOS_URL")

// safePath keeps other roles' functions out of the queries of a command, which runs as a superuser.
const safePath = "SET search_path = pg_catalog"

func (c *client) connect(ctx context.Context, onNotice func(string)) (*pgx.Conn, error) {
	conn, err := c.dial(ctx, onNotice)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Exec(ctx, safePath); err != nil {
		return nil, errors.Join(err, conn.Close(ctx))
	}
	return conn, nil
}

// dial keeps the user's search path, so every name in the caller's queries must have its schema.
func (c *client) dial(ctx context.Context, onNotice func(string)) (*pgx.Conn, error) {
	if c.url == "" {
		return nil, errNoServer
	}
	config, err := pgclient.ParseConfig(c.url)
	if errors.Is(err, pgclient.ErrURL) {
		return nil, errors.New("--url must look like postgres://USER:PASSWORD@HOST:PORT/DATABASE, with valid options and readable certificate files")
	} else if err != nil {
		return nil, err
	}
	if config.ConnectTimeout == 0 {
		config.ConnectTimeout = 10 * time.Second
	}
	config.RuntimeParams["application_name"] = cmp.Or(config.RuntimeParams["application_name"], "helios command")
	if onNotice != nil {
		config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { onNotice(n.Message) }
	}
	return pgx.ConnectConfig(ctx, config)
}

// table prints the rows of a query: aligned columns, or a JSON array of objects.
func (c *client) table(ctx context.Context, conn *pgx.Conn, out io.Writer, query string, args ...any) error {
	rows, err := conn.Query(ctx, query, append([]any{pgx.QueryExecModeSimpleProtocol}, args...)...)
	if err != nil {
		return err
	}
	names, values, err := readAll(rows)
	if err != nil {
		return err
	}
	if c.json {
		return printJSON(out, names, values)
	}
	return printTable(out, names, values)
}

// readAll reads a result to its end and closes it.
func readAll(rows pgx.Rows) (names []string, values [][]any, err error) {
	defer rows.Close()
	for _, f := range rows.FieldDescriptions() {
		names = append(names, f.Name)
	}
	for rows.Next() {
		row, err := rows.Values()
		if err != nil {
			return nil, nil, err
		}
		values = append(values, row)
	}
	return names, values, rows.Err()
}

func printJSON(out io.Writer, names []string, rows [][]any) error {
	objects := make([]map[string]any, len(rows))
	for i, row := range rows {
		objects[i] = make(map[string]any, len(names))
		for j, name := range names {
			objects[i][name] = row[j]
		}
	}
	enc := json.NewEncoder(out)
	enc.SetIndent("", "  ")
	return enc.Encode(objects)
}

func printTable(out io.Writer, names []string, rows [][]any) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, strings.Join(names, "\t"))
	for _, row := range rows {
		cells := make([]string, len(row))
		for i, v := range row {
			if v != nil {
				cells[i] = fmt.Sprint(v)
			}
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	return w.Flush()
}

// failure is an error as it is told to people and scripts.
type failure struct {
	Message  string `json:"message"`
	Hint     string `json:"hint,omitempty"`
	SQLSTATE string `json:"sqlstate,omitempty"` // absent: no server was asked
}

func failureOf(err error) failure {
	if full, ok := errors.AsType[fullError](err); ok {
		f := failureOf(full.error)
		f.Message = strings.ReplaceAll(strings.Join(strings.Fields(err.Error()), " "), " (SQLSTATE "+f.SQLSTATE+")", "")
		return f
	}
	var pg *pgconn.PgError
	if errors.As(err, &pg) {
		f := failure{pg.Message, pg.Hint, pg.Code}
		if pg.Code == "28P01" {
			f.Message += "; the password of user helios is the one printed or set with --password-file at the first start, unless ALTER ROLE changed it"
		}
		return f
	}
	f := failure{Message: strings.Join(strings.Fields(err.Error()), " ")}
	if own, ok := errors.AsType[*types.Error](err); ok {
		f.Hint = own.Hint
	}
	var unreachable *pgconn.ConnectError
	if errors.As(err, &unreachable) {
		f.SQLSTATE = "08001"
		if errors.Is(err, syscall.ECONNREFUSED) {
			f.Message = fmt.Sprintf("cannot connect to %s:%d: connection refused", unreachable.Config.Host, unreachable.Config.Port)
		}
	}
	return f
}

// report prints an error: one line, or one JSON object if the command was given --json.
func report(out io.Writer, cmd *cobra.Command, err error) {
	f := failureOf(err)
	if asked, _ := cmd.Flags().GetBool("json"); asked {
		enc := json.NewEncoder(out)
		enc.SetEscapeHTML(false)
		_ = enc.Encode(f)
		return
	}
	text := f.Message
	if f.Hint != "" {
		text += " (" + f.Hint + ")"
	}
	if f.SQLSTATE != "" {
		text += " [" + f.SQLSTATE + "]"
	}
	fmt.Fprintln(out, "helios:", text)
}
