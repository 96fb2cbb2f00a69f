package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"github.com/heliosdb/helios/internal/files/datafile"
	"github.com/heliosdb/helios/internal/files/exporter"
)

func exportCommand() *cobra.Command {
	var c client
	var o exporter.Options
	var partMB int
	var tenant tenantFlags
	cmd := &cobra.Command{
		Use:   "export FOLDER",
		Short: "Write a table, a query or a tenant to Parquet, JSON Lines or NumPy files",
		Long: `Write one snapshot of a table or a query to Parquet, JSON Lines or NumPy files.

FOLDER is a new or empty folder, or such an s3:// URL. "helios import FOLDER --create" reads the
files back with their types. With --tenant, each of the tenant's tables gets a subfolder.`,
		Example: `  helios export out/passages --table passages
  helios export s3://exports/recent --query "SELECT * FROM passages WHERE id > 1000" --format jsonl
  helios export out/matrix --table passages --format npy
  helios export out/tenant7 --tenant 7`,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if len(args) != 1 {
			return errors.New("name one folder or s3:// URL to write to")
		}
		if o.Tenant, err = tenant.choice(cmd); err != nil {
			return err
		}
		p := &exportPrinter{progressPrinter: newProgressPrinter(cmd, c.json), start: time.Now()}
		defer p.endBar()
		o.Destination, o.PartBytes, o.Progress = args[0], min(partMB, exporter.PartBytesMax>>20+1)<<20, p.progress
		o.Notice = p.notice
		o.Connect = func(ctx context.Context) (*pgx.Conn, error) { return c.dial(ctx, nil) }
		adviseHugePages()
		r, err := exporter.Run(cmd.Context(), o)
		if err != nil {
			return inFull(err)
		}
		if r.Tables != nil && !c.json {
			p.result(nil, "tables: %s", strings.Join(r.Tables, ", "))
		}
		p.result(r, "exported %s rows to %s of %s in %v", humanize.Comma(r.Rows), english.Plural(r.Files, "file", ""), humanize.Bytes(uint64(r.Bytes)), time.Since(p.start).Round(10*time.Millisecond))
		return nil
	}
	c.flags(cmd)
	tenant.add(cmd, "export")
	f := cmd.Flags()
	f.StringVar(&o.Table, "table", "", "table or view to export, as NAME or SCHEMA.NAME")
	f.StringVar(&o.Query, "query", "", "query to export, instead of a table")
	f.StringVar((*string)(&o.Format), "format", string(datafile.Parquet), "parquet, jsonl or npy")
	f.StringVar(&o.Vector, "vector-column", "", "column for the .npy files (default the only vector column)")
	f.StringSliceVar(&o.AsText, "as-text", nil, "columns to write as strings, in their SQL text form")
	f.IntVar(&o.Jobs, "jobs", 4, "most connections that read a table")
	f.IntVar(&partMB, "part-mb", 16, "size of each file before compression, in MiB")
	return cmd
}

// exportPrinter shows an export's progress: a bar on a terminal, and otherwise a line now and then.
type exportPrinter struct {
	*progressPrinter
	start time.Time
}

func (p *exportPrinter) progress(rows, expected int64) {
	elapsed := time.Since(p.start)
	text := fmt.Sprintf("%s rows, %s/s", humanize.Comma(rows), humanize.Comma(int64(float64(rows)/elapsed.Seconds())))
	if rows > 0 && rows < expected {
		text += fmt.Sprintf(", about %v left", time.Duration(float64(elapsed)*float64(expected-rows)/float64(rows)).Round(time.Second))
	}
	p.advance(rows, expected, text)
}
