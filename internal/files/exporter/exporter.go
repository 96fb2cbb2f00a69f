// Package exporter writes a table or a query to Parquet, JSON Lines or NumPy files, as an SQL client.
//
// All connections read one snapshot, each a range of the table's primary key. A connection encodes its rows into
// one part at a time, which is stored whole while the next is filled, so memory follows the size of a part and the
// number of connections. A file that no reader accepts marks the folder until the manifest has been written.
//
// source.go opens the snapshot and divides the table. column.go chooses how each type is fetched and written.
// parquet.go, jsonl.go and numpy.go encode parts. tenant.go exports all tables of one tenant.
package exporter

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/files/datafile"
	"github.com/heliosdb/helios/internal/files/objstore"
	"github.com/heliosdb/helios/internal/files/tenancy"
)

// Options describe an export. The messages of its errors name the flags of "helios export".
type Options struct {
	Connect     func(context.Context) (*pgx.Conn, error)
	Destination string          // a folder or an s3:// URL, which must be empty
	Table       string          // with SQL's case rules
	Query       string          // instead of Table
	Tenant      *tenancy.Choice // instead of both
	Format      datafile.Format
	Vector      string   // the column for .npy files; "" for the only vector column
	AsText      []string // columns to write in their text form
	Jobs        int
	PartBytes   int // of a part's values before compression

	// Progress is told the rows so far, and an estimate of all or 0. Calls do not overlap.
	Progress func(rows, expected int64)
	// Notice is told which tables the export of a tenant leaves out.
	Notice func(string)
}

// PartBytesMax keeps a part within what one page count of Parquet and one request to S3 can hold.
const PartBytesMax = 1 << 30

// Result counts what an export has written.
type Result struct {
	Rows  int64 `json:"rows"`
	Files int   `json:"files"`
	Bytes int64 `json:"bytes"`

	Tables []string `json:"tables,omitempty"` // of a tenant
}

func (o *Options) check() error {
	switch {
	case o.Tenant == nil && (o.Table == "") == (o.Query == ""), o.Tenant != nil && o.Table+o.Query != "":
		return errors.New("pass either --table NAME or --query SQL, or else --tenant VALUE")
	case o.Tenant != nil && o.Format == datafile.NumPy:
		return errors.New("--tenant needs --format parquet or jsonl")
	case !slices.Contains([]datafile.Format{datafile.Parquet, datafile.JSON, datafile.NumPy}, o.Format):
		return fmt.Errorf("--format %q: give parquet, jsonl or npy", o.Format)
	case o.Jobs < 1:
		return errors.New("--jobs must be at least 1")
	case o.PartBytes < 1 || o.PartBytes > PartBytesMax:
		return fmt.Errorf("--part-mb must be from 1 to %d", PartBytesMax>>20)
	case o.Vector != "" && o.Format != datafile.NumPy:
		return errors.New("--vector-column needs --format npy")
	}
	return nil
}

// encoder builds the parts of one format, for some of the columns.
type encoder interface {
	// add appends a row, as the server has sent it. After an error the encoder is of no use.
	add(row [][]byte) error
	// size returns about how many bytes the rows added take.
	size() int
	// finish returns the part, which is valid until the next finish, and begins the next.
	finish() ([]byte, error)
	extension() string
}

// export is the shared state of a running export.
type export struct {
	Options
	store    objstore.Store
	columns  []*column
	expected int64

	mu struct {
		sync.Mutex
		manifest datafile.Manifest
	}
}

// Run makes an export. If it fails after it has begun to write, the destination stays marked as unfinished.
func Run(ctx context.Context, o Options) (Result, error) {
	if err := o.check(); err != nil {
		return Result{}, err
	}
	if o.Tenant != nil {
		return runTenant(ctx, o)
	}
	e := &export{Options: o}
	var err error
	if e.store, err = objstore.Open(o.Destination); err != nil {
		return Result{}, err
	}
	src, err := openSource(ctx, &o)
	if err != nil {
		return Result{}, err
	}
	defer src.close()
	if e.columns, err = describe(ctx, src.readers[0].conn, src.readers[0].query, &o); err != nil {
		return Result{}, err
	}
	e.expected = src.expected
	if err := e.claim(ctx); err != nil {
		return Result{}, err
	}
	if err := e.write(ctx, src.readers); err != nil {
		return Result{}, e.unfinished(err)
	}
	return e.result(), nil
}

// write fills a destination that has been claimed, and marks it as finished.
func (e *export) write(ctx context.Context, readers []reader) error {
	e.mu.manifest = manifestOf(e.columns)
	g, running := errgroup.WithContext(ctx)
	for i, r := range readers {
		g.Go(func() error { return e.copyRange(running, i, r) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return e.complete(ctx)
}

func (e *export) unfinished(err error) error {
	return fmt.Errorf("%w; %s holds an unfinished export, which you may delete", err, e.Destination)
}

func (e *export) result() Result {
	result := Result{Rows: e.mu.manifest.Rows, Files: len(e.mu.manifest.Parts)}
	for _, size := range e.mu.manifest.Parts {
		result.Bytes += size
	}
	return result
}

func (e *export) marker() string { return datafile.UnfinishedName + "." + string(e.Format) }

func manifestOf(columns []*column) datafile.Manifest {
	m := datafile.Manifest{Format: datafile.ManifestFormat, Parts: map[string]int64{}}
	for _, c := range columns {
		m.Columns = append(m.Columns, datafile.ExportedColumn{Name: c.name, Type: c.sqlType, Text: c.kind == kindText && c.shape == single})
		if c.matrix {
			m.Vector = c.name
		}
	}
	return m
}

// claim marks an empty destination as unfinished. It never overwrites: old parts would pass for new ones.
func (e *export) claim(ctx context.Context) error {
	existing, err := e.store.List(ctx, "")
	if err == nil && len(existing) > 0 {
		return fmt.Errorf("%s is not empty (it has %s): name a new folder, or delete its files", e.Destination, existing[0].Name)
	} else if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = e.store.Create(ctx, e.marker(), []byte("The export to this folder is still running, or has failed.\n"))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", e.Destination, err)
	}
	return nil
}

func (e *export) complete(ctx context.Context) error {
	text, err := json.MarshalIndent(e.mu.manifest, "", "  ")
	if err == nil {
		err = e.store.Create(ctx, datafile.ManifestName, append(text, '\n'))
	}
	if err != nil {
		return err
	}
	return e.store.Delete(ctx, e.marker())
}

// newEncoders returns an encoder for each file of a part. With .npy, the other columns go to a Parquet file.
func (e *export) newEncoders() (encoders []encoder) {
	rest := slices.DeleteFunc(slices.Clone(e.columns), func(c *column) bool { return c.matrix })
	if i := slices.IndexFunc(e.columns, func(c *column) bool { return c.matrix }); i >= 0 {
		encoders = append(encoders, newNumPyEncoder(e.columns[i]))
	}
	if e.Format == datafile.JSON {
		encoders = append(encoders, newJSONEncoder(rest))
	} else if len(rest) > 0 {
		encoders = append(encoders, newParquetEncoder(rest))
	}
	return encoders
}

// copyRange writes the rows of one reader. The first always writes a part, so that an empty table has its columns.
func (e *export) copyRange(ctx context.Context, index int, r reader) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	w := partWriter{export: e, encoders: e.newEncoders(), index: index}
	formats := make([]int16, len(e.columns))
	for i, c := range e.columns {
		formats[i] = c.wireFormat()
	}
	rows := r.conn.PgConn().ExecParams(ctx, r.query, nil, nil, nil, formats)
	for err == nil && rows.NextRow() {
		err = w.add(ctx, rows.Values())
	}
	if err != nil {
		cancel() // or Close would read all the other rows
	}
	defer cancel()
	_, failed := rows.Close()
	if err = cmp.Or(err, failed); err == nil && (w.rows > 0 || index == 0 && w.parts == 0) {
		err = w.flush(ctx)
	}
	return cmp.Or(err, w.storing.Wait())
}

// partWriter cuts the rows of one range into parts.
type partWriter struct {
	*export
	encoders []encoder
	index    int   // of the range
	parts    int   // flushed so far
	rows     int64 // of the current part
	storing  errgroup.Group
}

func (w *partWriter) add(ctx context.Context, row [][]byte) error {
	size := 0
	for _, enc := range w.encoders {
		if err := enc.add(row); err != nil {
			return err
		}
		size += enc.size()
	}
	if w.rows++; size < w.PartBytes {
		return nil
	}
	return w.flush(ctx)
}

// flush stores the current part in the background, once the previous one is stored. Names sort by range and then
// by position, which keeps the order of a query.
func (w *partWriter) flush(ctx context.Context) (err error) {
	if err := w.storing.Wait(); err != nil {
		return err
	}
	files := map[string][]byte{}
	for _, enc := range w.encoders {
		if files[fmt.Sprintf("part-%03d-%06d.%s", w.index, w.parts, enc.extension())], err = enc.finish(); err != nil {
			return err
		}
	}
	rows := w.rows
	w.parts, w.rows = w.parts+1, 0
	w.storing.Go(func() error { return w.storePart(ctx, files, rows) })
	return nil
}

func (e *export) storePart(ctx context.Context, files map[string][]byte, rows int64) error {
	for name, data := range files {
		if err := e.store.Create(ctx, name, data); err != nil {
			return fmt.Errorf("cannot write %s: %w", name, err)
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for name, data := range files {
		e.mu.manifest.Parts[name] = int64(len(data))
	}
	e.mu.manifest.Rows += rows
	e.Progress(e.mu.manifest.Rows, e.expected)
	return nil
}

// connect opens a session in which values have the text forms that every session reads alike. It keeps the role's
// search path and time zone, on which a query may depend.
func (o *Options) connect(ctx context.Context) (*pgclient.Conn, error) {
	conn, err := o.Connect(ctx)
	if err != nil {
		return nil, err
	}
	c := &pgclient.Conn{Conn: conn}
	if err := c.Run(ctx, `SET client_encoding = 'UTF8'; SET datestyle = 'ISO'; SET intervalstyle = 'postgres'; SET extra_float_digits = 3;
		SET bytea_output = 'hex'; SET standard_conforming_strings = on; SET statement_timeout = 0; SET idle_in_transaction_session_timeout = 0;
		SET helios.read_from = 'primary'; SET helios.tx_scope = 'cluster'`); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}
