package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/heliosdb/helios/internal/files/importer"
)

func importCommand() *cobra.Command {
	var c client
	var o importer.Options
	cmd := &cobra.Command{
		Use:   "import FILE...",
		Short: "Load Parquet, NumPy, fvecs, JSON Lines or CSV files into a table",
		Long: `Load Parquet, NumPy, fvecs, JSON Lines or CSV files into a table, matching columns by name.

FILE is a file, a folder with its subfolders, or an s3:// URL; files may be compressed with gzip,
zstd or bzip2. A .npy, .npz or .fvecs file is paired with a file of the other columns if both are
given. To resume an interrupted import, run the same command again.`,
		Example: `  helios import passages.parquet --table passages --create --primary-key id --index cosine
  helios import titles.csv vectors.npy --table items --rejects bad.jsonl
  helios import s3://exports/parts/ --table items --dry-run`,
	}
	cmd.RunE = func(cmd *cobra.Command, files []string) error {
		if len(files) == 0 {
			return errors.New("no file specified: name files, folders or s3:// URLs")
		} else if c.url == "" && !o.DryRun {
			return errNoServer
		}
		p := &importPrinter{progressPrinter: newProgressPrinter(cmd, c.json)}
		defer p.endBar()
		o.Files, o.Notice, o.Progress = files, p.notice, p.progress
		if c.url != "" {
			o.Connect = func(ctx context.Context) (*pgx.Conn, error) { return c.dial(ctx, nil) }
		}
		adviseHugePages()
		im, err := importer.Prepare(cmd.Context(), o)
		if err != nil {
			return err
		} else if o.DryRun {
			p.plan(im)
			return nil
		}
		return inFull(p.run(cmd.Context(), im, o))
	}
	c.flags(cmd)
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "show the inferred table or the matched columns, and change nothing")
	importFlags(cmd.Flags(), &o)
	return cmd
}

func importFlags(f *pflag.FlagSet, o *importer.Options) {
	f.StringVar(&o.Table, "table", "", "table to load, as NAME or SCHEMA.NAME")
	f.BoolVar(&o.Create, "create", false, "create the table from the files' columns if it does not exist")
	f.StringArrayVar(&o.Types, "type", nil, "type of a created column, as COLUMN=TYPE; may be repeated (default inferred from all its values)")
	f.StringSliceVar(&o.PrimaryKey, "primary-key", nil, "columns of the created table's primary key")
	f.StringVar(&o.Index, "index", "", "build a vector index for cosine, l2, ip or l1, and wait until it is ready")
	f.StringVar(&o.Read.Vector, "vector-column", "", "column to index, and to fill from .npy and .fvecs files (default the table's only vector column, or embedding)")
	f.StringToStringVar(&o.Rename, "rename", nil, "load a file's column into one of another name, as FILE_COLUMN=TABLE_COLUMN")
	f.StringSliceVar(&o.Ignore, "ignore", nil, "columns of the files to leave out")
	f.StringVar(&o.RowNumber, "row-number", "", "column to fill with each row's position in the files, from 0")
	f.StringVar(&o.OnConflict, "on-conflict", "", "for a row whose key the table has: update the file's columns, or skip it (default a bad row)")
	f.StringSliceVar(&o.ConflictKey, "conflict-key", nil, "columns or name of the unique key for --on-conflict (default the primary key)")
	f.StringVar(&o.Rejects, "rejects", "", "append bad rows to this file as JSON Lines, and continue")
	f.IntVar(&o.Jobs, "jobs", 4, "number of connections that load rows")
	f.BoolVar(&o.Restart, "restart", false, "load all rows of the files, also those that an earlier run has loaded")
	f.BoolVar(&o.NoResume, "no-resume", false, "keep no progress table, for a role that cannot create one")
	f.StringVar((*string)(&o.Read.Format), "format", "", "parquet, npy, fvecs, jsonl or csv (default by signature and extension)")
	f.StringVar(&o.Read.Encoding, "encoding", "", "encoding of text files, such as windows-1251 (default UTF-8, or as a byte order mark says)")
	f.StringVar(&o.Read.Delimiter, "delimiter", "", "CSV delimiter: a character, tab, or none for one value on each line (default detected)")
	f.BoolVar(&o.Read.NoQuotes, "no-quotes", false, "treat quotation marks in CSV as ordinary characters")
	f.IntVar(&o.Read.HeaderLine, "header-line", 0, "line of the CSV header, from 1 (default detected)")
	f.StringSliceVar(&o.Read.Names, "columns", nil, "column names of a CSV file without a header; with --header-line, they replace the header")
	f.StringArrayVar(&o.Read.Null, "null", nil, "unquoted CSV field that means NULL in every column; may be repeated")
	f.StringVar(&o.Decimal, "decimal", "", "decimal separator of numbers in text: point or comma (default detected)")
	f.StringVar(&o.DateOrder, "date-order", "", "order of dates such as 01/02/2024: dmy, mdy or ymd (default detected)")
}

// importPrinter shows an import's progress: a bar on a terminal, and otherwise a line now and then.
type importPrinter struct {
	*progressPrinter
	start time.Time
}

func (p *importPrinter) plan(im *importer.Import) {
	var lines []string
	if im.CreateTable != "" {
		lines = append(lines, im.CreateTable+";")
	} else {
		for _, c := range im.Columns {
			lines = append(lines, fmt.Sprintf("%q -> %s %s", c.From, c.To, c.Type))
		}
	}
	if im.CreateIndex != "" {
		lines = append(lines, im.CreateIndex+";")
	}
	p.result(struct {
		Table   string           `json:"create_table,omitempty"`
		Index   string           `json:"create_index,omitempty"`
		Columns []importer.Match `json:"columns"`
	}{im.CreateTable, im.CreateIndex, im.Columns}, "%s", strings.Join(lines, "\n"))
}

func (p *importPrinter) run(ctx context.Context, im *importer.Import, o importer.Options) error {
	if im.CreateTable != "" && !p.quiet {
		fmt.Fprintln(p.out, im.CreateTable+";")
	}
	p.start = time.Now()
	r, err := im.Run(ctx)
	if err != nil {
		if r.Loaded > 0 && !o.NoResume {
			p.notice(fmt.Sprintf("%s rows were loaded; the same command resumes the import", humanize.Comma(r.Loaded)))
		}
		return err
	}
	text := fmt.Sprintf("imported %s rows into %s in %v", humanize.Comma(r.Loaded), o.Table, time.Since(p.start).Round(10*time.Millisecond))
	if r.Skipped > 0 {
		text += fmt.Sprintf("; skipped %s that an earlier run has handled (--restart loads them again)", humanize.Comma(r.Skipped))
	}
	if r.Existing > 0 {
		text += fmt.Sprintf("; skipped %s whose keys the table has", humanize.Comma(r.Existing))
	}
	if r.Rejected > 0 {
		text += fmt.Sprintf("; rejected %s, which are in %s", humanize.Comma(r.Rejected), o.Rejects)
	}
	if im.CreateIndex != "" {
		text += "; the index is ready"
	}
	p.result(r, "%s", text)
	return nil
}

func (p *importPrinter) progress(at importer.Progress) {
	p.advance(at.Done, at.Total, importStatus(at, time.Since(p.start)))
}

func importStatus(at importer.Progress, elapsed time.Duration) string {
	percent := 100 * min(at.Done, at.Total) / max(1, at.Total)
	if at.Indexing {
		return fmt.Sprintf("%d%% building the index", percent)
	}
	text := fmt.Sprintf("%d%% %s rows, %s/s", percent, humanize.Comma(at.Loaded+at.Skipped+at.Existing), humanize.Comma(int64(float64(at.Loaded)/elapsed.Seconds())))
	if done := at.Done - at.Resumed; done > 0 {
		left := time.Duration(float64(elapsed) * float64(at.Total-at.Done) / float64(done))
		text += fmt.Sprintf(", %v left", left.Round(time.Second))
	}
	return text
}
