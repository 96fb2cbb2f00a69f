// Package importer loads data files into a table, as an SQL client.
//
// Prepare surveys the files, matches their columns with the table's by name or infers the table, and
// refuses what it cannot read with certainty. Run then cuts each file into batches, which several
// connections load by COPY. A batch is recorded in a progress table by the transaction that loads it.
// The record's primary key lets only one attempt commit, so neither a retry after an unknown outcome
// nor a second run loads a row twice.
package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/files/datafile"
	"github.com/heliosdb/helios/types"
)

// Options describe an import. The messages of its errors name the flags of "helios import".
type Options struct {
	// Connect opens a session. If it is nil, Prepare assumes that the table does not exist.
	Connect func(context.Context) (*pgx.Conn, error)
	Files   []string // files, folders and s3:// URLs
	Read    datafile.Options
	Table   string // [schema.]name, with SQL's case rules

	Create     bool
	DryRun     bool     // the caller will not call Run; a missing table is inferred
	Types      []string // COLUMN=TYPE, for a created table
	PrimaryKey []string // of a created table
	Index      string   // the metric of a vector index, or ""

	Rename    map[string]string // a file's column to the table's
	Ignore    []string
	RowNumber string // a column that gets each row's position among all files, from 0
	Decimal   string // "point", "comma", or "" to detect it
	DateOrder string // "dmy", "mdy", "ymd", or "" to detect it

	OnConflict  string   // "update" or "skip" for a row whose key the table has, or "" if that is a bad row
	ConflictKey []string // a unique key's columns, or its name; nil for the primary key

	Rejects  string // the file for bad rows; without it, the first one ends the import
	Jobs     int
	Restart  bool // forget what earlier runs have loaded of these files
	NoResume bool // keep no progress

	Notice   func(string)
	Progress func(Progress) // never called concurrently

	chosen    []chosenType // Types, parsed
	batchRows int          // tests set it; 0 means batchRowsMax
}

// Progress is the state of a running import.
type Progress struct {
	Result
	Indexing    bool
	Done, Total int64 // bytes of the files, or rows of the index
	Resumed     int64 // the part of Done that earlier runs did
}

// Result counts rows.
type Result struct {
	Loaded   int64 `json:"loaded"`
	Rejected int64 `json:"rejected"`
	Skipped  int64 `json:"skipped"`            // earlier runs have loaded or rejected them
	Existing int64 `json:"existing,omitempty"` // left out, because the table has their keys
}

// Import is a checked plan to load files.
type Import struct {
	CreateTable string // "" if the table exists
	CreateIndex string // "" if none is wanted
	Columns     []Match

	options Options
	sources []*source
	table   *table
}

// Match tells where a column of the first file goes.
type Match struct {
	From string `json:"from"`
	To   string `json:"to"`
	Type string `json:"type"`
}

func (o *Options) check() error {
	switch {
	case o.Table == "":
		return errors.New("no table specified: pass --table NAME")
	case o.Jobs < 1:
		return errors.New("--jobs must be at least 1")
	case o.Read.HeaderLine < 0:
		return errors.New("--header-line must be at least 1")
	case o.Index != "" && !slices.Contains([]string{"cosine", "l2", "ip", "l1"}, o.Index):
		return fmt.Errorf("--index %q: the metrics are cosine, l2, ip and l1", o.Index)
	case !slices.Contains([]string{"", point, comma}, o.Decimal):
		return fmt.Errorf("--decimal %q: give point or comma", o.Decimal)
	case !slices.Contains([]string{"", dayFirst, monthFirst, yearFirst}, o.DateOrder):
		return fmt.Errorf("--date-order %q: give dmy, mdy or ymd", o.DateOrder)
	case o.PrimaryKey != nil && !o.Create && !o.DryRun:
		return errors.New("--primary-key needs --create")
	case o.Types != nil && !o.Create && !o.DryRun:
		return errors.New("--type needs --create")
	case !slices.Contains([]string{"", update, skip}, o.OnConflict):
		return fmt.Errorf("--on-conflict %q: give update or skip", o.OnConflict)
	case o.ConflictKey != nil && o.OnConflict == "":
		return errors.New("--conflict-key needs --on-conflict")
	case o.Restart && o.NoResume:
		return errors.New("--restart has no effect with --no-resume")
	}
	return nil
}

// connect opens a session that reads current data and may write to all shards. It keeps the role's
// search path and time zone, which triggers and defaults may depend on.
func (o *Options) connect(ctx context.Context) (*pgclient.Conn, error) {
	conn, err := o.Connect(ctx)
	if err != nil {
		return nil, err
	}
	c := &pgclient.Conn{Conn: conn}
	if err := c.Run(ctx, "SET client_encoding = 'UTF8'; SET helios.read_from = 'primary'; SET helios.tx_scope = 'cluster'"); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Prepare checks an import against the files and the table, and changes nothing.
func Prepare(ctx context.Context, o Options) (*Import, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	name, err := parseTableName(o.Table)
	if err != nil {
		return nil, err
	}
	if o.chosen, err = parseTypes(o.Types); err != nil {
		return nil, err
	}
	im := &Import{options: o}
	if im.sources, err = listSources(ctx, &o); err != nil {
		return nil, err
	}
	if o.Connect != nil {
		c, err := o.connect(ctx)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		if im.table, err = o.describe(ctx, c, name); err != nil {
			return nil, err
		}
	}
	if im.table == nil && !o.Create && !o.DryRun {
		return nil, fmt.Errorf("table %s does not exist: check its name, or pass --create to infer it from the files", name)
	}
	im.options.Create = o.Create || im.table == nil
	im.options.expect(im.table)
	if err := surveyAll(ctx, im.sources, &im.options); err != nil {
		return nil, err
	}
	if im.table == nil {
		if im.table, im.CreateTable, err = infer(name, im.sources, &im.options); err != nil {
			return nil, err
		}
	}
	if err := checkTypes(o.chosen, im.table); err != nil {
		return nil, err
	}
	if err := im.match(); err != nil {
		return nil, err
	}
	if im.CreateTable != "" && o.Rejects == "" && !o.DryRun { // a table that is inferred without the row may not fit its correction
		if err := refuseMalformed(im.sources); err != nil {
			return nil, err
		}
	}
	if o.Index != "" {
		im.CreateIndex, err = im.table.indexStatement(o.Read.Vector, o.Index)
	}
	return im, err
}

// expect tells the readers which names they may meet. t may be nil.
func (o *Options) expect(t *table) {
	o.Read.Expected = slices.Concat(o.Ignore, slices.Sorted(maps.Keys(o.Rename)))
	if t == nil {
		return
	}
	for _, c := range t.columns {
		o.Read.Expected = append(o.Read.Expected, c.name)
	}
	vectors := t.vectors()
	if len(vectors) == 0 {
		vectors = slices.DeleteFunc(slices.Clone(t.columns), func(c *column) bool { return !c.takesVectors() })
	}
	if o.Read.Vector == "" && len(vectors) == 1 {
		o.Read.Vector = vectors[0].name
	}
	if c := t.find(cmp.Or(o.Read.Vector, "embedding")); c != nil {
		o.Read.Exact = !types.IsVector(c.typ.OID)
	}
}

// Run creates the table if necessary, loads the rows that no earlier run has, and builds the index.
// The result also counts the rows of a run that fails.
func (im *Import) Run(ctx context.Context) (Result, error) {
	o := &im.options
	rejects, err := openRejects(o.Rejects, im.sources)
	if err != nil {
		return Result{}, err
	}
	defer rejects.close()
	c, err := o.connect(ctx)
	if err != nil {
		return Result{}, err
	}
	defer c.Close()
	if im.CreateTable != "" {
		if err := im.create(ctx, c); err != nil {
			return Result{}, err
		}
	}
	l := &load{options: o, table: im.table, rejects: rejects}
	if !o.NoResume {
		if l.ledger, err = openLedger(ctx, c, im.table, im.sources, o); err != nil {
			return Result{}, err
		}
	}
	c.Close() // it would idle during the load, and may not survive it
	result, err := l.run(ctx, im.sources)
	if err == nil && im.CreateIndex != "" {
		err = im.buildIndex(ctx, result)
	}
	return result, err
}

func (im *Import) create(ctx context.Context, c *pgclient.Conn) error {
	if err := c.Run(ctx, im.CreateTable); err != nil {
		return err
	}
	created, err := im.options.describe(ctx, c, im.table.name)
	if err != nil {
		return err
	} else if created == nil {
		return fmt.Errorf("table %s was dropped during the import", im.table.name)
	}
	im.table = created
	im.options.expect(created)
	return nil
}

// patience is how long a batch is retried, which is enough for a failover or a restart.
const patience = 2 * time.Minute
