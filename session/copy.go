package session

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// copyBatchRows and copyBatchBytes bound what COPY FROM hands to the engine at once.
const (
	copyBatchRows  = 1000
	copyBatchBytes = 4 << 20
)

// copy is COPY between the client and a table or query.
func (s *Session) copy(ctx context.Context, x *sql.Copy, po *portal, w pgwire.ResultWriter) (string, error) {
	if x.File != "" || x.Program {
		return "", types.Errorf("0A000", "COPY with a file or program on the server is not supported").
			WithHint("Use COPY … FROM STDIN or TO STDOUT; psql's \\copy does this for files of the client.")
	}
	format, err := copyOptions(x.Options, x.From)
	if err != nil {
		return "", err
	}
	if err := s.mayEncode(format); err != nil {
		return "", err
	}
	progress := &copyProgress{from: x.From}
	if x.Query == nil {
		cat := s.catalog()
		rel, _, err := s.copyTarget(x, cat)
		if err != nil {
			var again bool
			if again, err = s.renewed(err, cat.Version()); again {
				rel, _, err = s.copyTarget(x, s.catalog())
			}
		} else if x.Columns == nil {
			if again, _ := s.renewed(errColumnsImplied, cat.Version()); again {
				rel, _, err = s.copyTarget(x, s.catalog())
			}
		}
		if err == nil {
			progress.table = rel.OID
		} else if types.CodeOf(err) == "57P03" { // the statement reports the others, in their order
			return "", err
		}
	}
	s.info.copying.Store(progress)
	defer s.info.copying.Store(nil)
	if x.From {
		return s.copyFrom(ctx, x, format, po, w)
	}
	return s.copyTo(ctx, x, format, po, w)
}

// errColumnsImplied makes COPY without a column list look for a newer catalog. No later step would notice
// that the list lacks a column which another router has just added.
var errColumnsImplied = types.Errorf("42703", "the table may have other columns")

// mayEncode refuses data in another encoding than the client's, by which the server converts.
func (s *Session) mayEncode(format *copyFormat) error {
	now, _ := s.values.get("client_encoding")
	wanted := format.encoding
	if wanted == "" || wanted == now || !pgwire.Converts(wanted) && !pgwire.Converts(now) {
		return nil
	}
	return types.Errorf("0A000", "COPY in another encoding than the client's is not supported").
		WithHint("SET client_encoding = '%s' first.", wanted)
}

// copyTarget finds the table of COPY and the columns it names.
func (s *Session) copyTarget(x *sql.Copy, cat *catalog.Catalog) (*catalog.Relation, []*catalog.Column, error) {
	rel, err := s.relation(cat, x.Table)
	if err != nil {
		return nil, nil, err
	}
	if x.Columns == nil {
		var out []*catalog.Column
		for _, c := range rel.Visible() {
			if c.Generated == 0 {
				out = append(out, c)
			}
		}
		return rel, out, nil
	}
	var out []*catalog.Column
	for _, name := range x.Columns {
		c, ok := rel.Column(name)
		switch {
		case !ok:
			return nil, nil, types.Errorf("42703", "column \"%s\" of relation \"%s\" does not exist", name, rel.Name)
		case slices.Contains(out, c):
			return nil, nil, types.Errorf("42701", "column \"%s\" specified more than once", name)
		case c.Generated != 0 && !(s.inner() && cat.MayDrift(c)):
			return nil, nil, types.Errorf("42P10", "column \"%s\" is a generated column", name).
				WithDetail("Generated columns cannot be used in COPY.")
		}
		out = append(out, c)
	}
	return rel, out, nil
}

// copyTo is COPY TO STDOUT: the table is read as a query of its columns.
func (s *Session) copyTo(ctx context.Context, x *sql.Copy, format *copyFormat, po *portal, w pgwire.ResultWriter) (string, error) {
	query := x.Query
	if query == nil {
		rel, columns, err := s.copyTarget(x, s.catalog())
		if err != nil {
			return "", err
		}
		if rel.Kind == catalog.KindView {
			return "", types.Errorf("42809", "cannot copy from view \"%s\"", rel.Name).
				WithHint("Try the COPY (SELECT ...) TO variant.")
		}
		if rel.Kind != catalog.KindTable {
			return "", types.Errorf("42809", "cannot copy from non-table relation \"%s\"", rel.Name)
		}
		query = selectColumns(rel, columns)
	}
	if !isQuery(query) {
		return "", types.Errorf("0A000", "COPY query must be a SELECT, INSERT, UPDATE or DELETE")
	}
	inner := &portal{internal: true, params: po.params, statement: &prepared{
		text: po.statement.text, fromSQL: true, declared: po.statement.declared,
		parsed: sql.Parsed{Statement: query, Text: po.statement.parsed.Text, Offset: po.statement.parsed.Offset},
	}}
	if err := s.open(ctx, inner); err != nil {
		return "", err
	}
	if inner.columns == nil {
		return "", s.finish(inner, types.Errorf("0A000", "COPY query must have a RETURNING clause"))
	}
	n, err := s.writeCopy(ctx, inner, format, w)
	return tagCount("COPY", n), s.finish(inner, err)
}

// selectColumns makes SELECT columns FROM ONLY table.
func selectColumns(rel *catalog.Relation, columns []*catalog.Column) *sql.Select {
	out := &sql.Select{From: []sql.TableExpr{&sql.Table{Name: sql.Name{rel.Schema, rel.Name}, At: -1}}, At: -1}
	for _, c := range columns {
		out.Targets = append(out.Targets, sql.Target{Expr: &sql.ColumnRef{Parts: sql.Name{c.Name}, At: -1}})
	}
	return out
}

func (s *Session) writeCopy(ctx context.Context, po *portal, format *copyFormat, w pgwire.ResultWriter) (n int64, err error) {
	names := make([]string, len(po.columns))
	enc := &copyWriter{format: format, functions: s.builtinContext(), columns: make([]types.Type, len(names))}
	for i, c := range po.columns {
		names[i], enc.columns[i] = c.Name, c.Type
	}
	if enc.forceQuote, err = forced(format.forceQuote, names, "FORCE_QUOTE", noSuchColumn); err != nil {
		return 0, err
	}
	out, err := w.CopyOut(len(names), format.binary)
	if err != nil {
		return 0, err
	}
	defer func() {
		if err == nil {
			err = out.Close()
		}
	}()
	if format.header && !format.binary {
		_, err = out.Write(enc.header(names))
	}
	for progress := s.info.copying.Load(); err == nil; {
		var row types.Row
		var ok bool
		if row, ok, err = po.rows.next(ctx); err != nil || !ok {
			break
		}
		line := enc.row(row)
		if _, err = out.Write(line); err == nil {
			n = progress.tuples.Add(1)
			progress.bytes.Add(int64(len(line)))
		}
	}
	if err == nil && format.binary {
		_, err = out.Write(enc.trailer())
	}
	return n, err
}

// copyFrom is COPY FROM STDIN.
func (s *Session) copyFrom(ctx context.Context, x *sql.Copy, format *copyFormat, po *portal, w pgwire.ResultWriter) (string, error) {
	if err := s.mayWrite("COPY FROM"); err != nil {
		return "", err
	}
	if rel, err := s.relation(s.catalog(), x.Table); err == nil && plansCopy(s, rel, x.Where) {
		s.tx.only = false // no batch may commit by itself
	}
	tx, err := s.begun(ctx)
	if err != nil {
		return "", err
	}
	s.tx.ran = true
	rel, columns, err := s.copyTarget(x, s.catalog())
	if err != nil {
		return "", err
	}
	if rel.Kind != catalog.KindTable || rel.Virtual {
		return "", types.Errorf("42809", "cannot copy to non-table relation \"%s\"", rel.Name)
	}
	if err := s.mayCopyInto(tx.Catalog(), rel, columns); err != nil {
		return "", err
	}
	load := &copyLoad{session: s, rel: rel, columns: columns, format: format, functions: s.builtinContext()}
	nums := make([]int16, len(columns))
	for i, c := range columns {
		nums[i] = c.Num
		load.names = append(load.names, c.Name)
	}
	if load.notNull, err = forced(format.forceNotNull, load.names, "FORCE_NOT_NULL", load.known); err != nil {
		return "", err
	}
	if load.nulled, err = forced(format.forceNull, load.names, "FORCE_NULL", load.known); err != nil {
		return "", err
	}
	load.domains = make([]func(types.Row) (types.Value, error), len(columns))
	if format.moved {
		if !s.inner() {
			return "", errCopyOption("helios_moved")
		}
	} else if err := load.compileDomains(ctx); err != nil {
		return "", err
	}
	env := s.execEnv(nil)
	env.Log, env.Moved = &exec.KeyLog{Keep: true}, format.moved
	if load.sink, err = openCopy(ctx, s, rel, nums, x.Where, env); err != nil {
		tx.EndStatement(err)
		return "", err
	}
	in, err := w.CopyIn(len(columns), format.binary)
	if err == nil {
		input := &chargedCopy{client: in, ctx: ctx, intake: &s.intake, progress: s.info.copying.Load(), store: load.store}
		err = load.run(ctx, input)
		err = cmp.Or(input.failed, err) // which would blame the line that was being read
	}
	var n int64
	if err == nil {
		n, err = load.sink.Close(ctx)
		s.changed(rel, "INSERT", n)
	}
	tx.EndStatement(err)
	if err == nil {
		err = endCopy(ctx, s, load.sink, env.Log)
	}
	return tagCount("COPY", n), err
}

// copyLoad reads rows and gives them to the engine in batches.
type copyLoad struct {
	session   *Session
	rel       *catalog.Relation
	columns   []*catalog.Column
	names     []string
	format    *copyFormat
	functions *builtin.Context
	sink      RowSink
	notNull   []bool
	nulled    []bool
	domains   []func(types.Row) (types.Value, error) // by column: gives the value if its domain allows it

	batch []types.Row
	bytes int
	first int // line of the batch's first row
	last  int // and of its last
}

// known gives 42703 for a column that the table does not have.
func (l *copyLoad) known(name string) error {
	if _, ok := l.rel.Column(name); ok {
		return nil
	}
	return types.Errorf("42703", "column \"%s\" of relation \"%s\" does not exist", name, l.rel.Name)
}

func noSuchColumn(name string) error {
	return types.Errorf("42703", "column \"%s\" does not exist", name)
}

func (l *copyLoad) run(ctx context.Context, in io.Reader) error {
	var err error
	if l.format.binary {
		err = l.readBinary(ctx, in)
	} else {
		r := newCopyReader(in, l.format, l.rel.Name)
		err = withCopyHint(l.readLines(ctx, r), r, l.names)
	}
	if err != nil {
		return err
	}
	return l.flush(ctx)
}

func (l *copyLoad) readLines(ctx context.Context, r *copyReader) error {
	r.notNull, r.nulled = l.notNull, l.nulled
	if l.format.header {
		if err := r.next(); err != nil {
			return endOf(err)
		}
		r.header = r.values()
		if err := l.checkHeader(r); err != nil {
			return err
		}
	}
	for {
		if err := r.next(); err == io.EOF {
			return nil
		} else if err != nil {
			return r.fail(err, "-")
		}
		row, err := l.row(r)
		if err != nil {
			return err
		}
		if err := l.add(ctx, row, r.line); err != nil {
			return err
		}
	}
}

func endOf(err error) error {
	if err == io.EOF {
		return nil
	}
	return err
}

// checkHeader compares the first line with the column names, for HEADER MATCH.
func (l *copyLoad) checkHeader(r *copyReader) error {
	if !l.format.headerMatch {
		return nil
	}
	if len(r.fields) != len(l.names) {
		return r.fail(types.Errorf("22P04", "wrong number of fields in header line: got %d, expected %d",
			len(r.fields), len(l.names)), "")
	}
	for i, f := range r.fields {
		got := fmt.Sprintf("\"%s\"", r.text[f.start:f.end])
		if f.null {
			got = fmt.Sprintf("null value (\"%s\")", l.format.null)
		}
		if f.null || string(r.text[f.start:f.end]) != l.names[i] {
			return r.fail(types.Errorf("22P04", "column name mismatch in header line field %d: got %s, expected \"%s\"",
				i+1, got, l.names[i]), "")
		}
	}
	return nil
}

// row reads the values of a line.
func (l *copyLoad) row(r *copyReader) (types.Row, error) {
	empty := len(r.fields) == 1 && r.fields[0].start == r.fields[0].end // the row of a table without columns
	if len(r.fields) > len(l.columns) && !empty {
		return nil, r.fail(types.Errorf("22P04", "extra data after last expected column"), "")
	}
	row := make(types.Row, len(l.columns))
	for i, c := range l.columns {
		if i >= len(r.fields) {
			return nil, r.fail(types.Errorf("22P04", "missing data for column \"%s\"", c.Name), "")
		}
		f := r.fields[i]
		if f.null && l.domains[i] == nil {
			continue
		}
		var err error
		if !f.null {
			row[i], err = l.functions.Input(c.Type, string(r.text[f.start:f.end]))
		}
		if err == nil {
			row[i], err = l.stored(i, row[i])
		}
		if err != nil {
			return nil, r.failField(err, c.Name, f)
		}
	}
	return row, nil
}

// compileDomains makes the casts to the domains that columns have, so that an error tells the line.
func (l *copyLoad) compileDomains(ctx context.Context) error {
	for i, c := range l.columns {
		d, ok := l.session.catalog().DomainByOID(c.Domain)
		if !ok {
			continue
		}
		value := &sql.ColumnRef{Parts: sql.Name{"value"}, At: -1}
		cast := &sql.Cast{Arg: value, Type: sql.TypeName{Name: sql.Name{d.Schema, d.Name}, At: -1}}
		e, err := binder.BindExpr(cast, d.Row(), d.Type, l.session.bindEnv(nil))
		if err != nil {
			return err
		}
		if l.domains[i], err = exec.CompileExpr(ctx, e, l.session.execEnv(nil)); err != nil {
			return err
		}
	}
	return nil
}

// stored is what a value becomes in a column, by number in columns.
func (l *copyLoad) stored(column int, v types.Value) (types.Value, error) {
	var err error
	if !v.IsNull() {
		v, err = types.Coerce(v, l.columns[column].Type, false)
	}
	if allowed := l.domains[column]; err == nil && allowed != nil {
		v, err = allowed(types.Row{v})
	}
	return v, err
}

func (l *copyLoad) add(ctx context.Context, row types.Row, line int) error {
	if len(l.batch) == 0 {
		l.first = line
	}
	l.last = line
	l.session.info.copying.Load().tuples.Add(1)
	l.batch = append(l.batch, row)
	l.bytes += int(exec.RowSize(row))
	if len(l.batch) < copyBatchRows && l.bytes < copyBatchBytes {
		return nil
	}
	return l.flush(ctx)
}

// store writes all rows so far, also those that the sink buffers.
func (l *copyLoad) store(ctx context.Context) error {
	err := l.flush(ctx)
	if sink, buffers := l.sink.(BufferedSink); buffers && err == nil {
		err = sink.Flush(ctx)
	}
	return err
}

func (l *copyLoad) flush(ctx context.Context) error {
	if len(l.batch) == 0 {
		return ctx.Err()
	}
	err := l.sink.Write(ctx, l.batch)
	if err != nil {
		e := *types.AsError(err)
		if e.Where == "" {
			e.Where = fmt.Sprintf("COPY %s, line %d", l.rel.Name, l.first)
			if l.last > l.first {
				e.Where = fmt.Sprintf("COPY %s, lines %d to %d", l.rel.Name, l.first, l.last)
			}
		}
		err = &e
	}
	clear(l.batch) // keeps no row alive
	l.batch, l.bytes = l.batch[:0], 0
	return err
}

// readBinary reads the binary format.
func (l *copyLoad) readBinary(ctx context.Context, in io.Reader) error {
	r := newBinaryCopy(in)
	if err := r.header(); err != nil {
		return err
	}
	for line := 1; ; line++ {
		row, err := l.binaryRow(r)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			e := *types.AsError(err)
			if e.Where == "" {
				e.Where = fmt.Sprintf("COPY %s, line %d", l.rel.Name, line)
			} else {
				e.Where = fmt.Sprintf("COPY %s, line %d, column %s", l.rel.Name, line, e.Where)
			}
			return &e
		}
		if err := l.add(ctx, row, line); err != nil {
			return err
		}
	}
}

// binaryRow reads a tuple; io.EOF at the trailer. An error's Where names the column.
func (l *copyLoad) binaryRow(r *binaryCopy) (types.Row, error) {
	count, err := r.int16()
	switch {
	case err == io.EOF:
		return nil, io.EOF // PostgreSQL too allows the trailer to be missing
	case err != nil:
		return nil, err
	case count == -1:
		return nil, r.ended()
	case int(count) != len(l.columns):
		return nil, types.Errorf("22P04", "row field count is %d, expected %d", count, len(l.columns))
	}
	row := make(types.Row, len(l.columns))
	for i, c := range l.columns {
		raw, null, err := r.field()
		if err == nil && !null {
			row[i], err = parseBinary(l.session, c.Type, raw)
		}
		if err == nil {
			row[i], err = l.stored(i, row[i])
		}
		if err != nil {
			e := *types.AsError(err)
			e.Where = c.Name
			return nil, &e
		}
	}
	return row, nil
}
