package importer

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/cockroachdb/apd/v3"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/files/datafile"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// badRow is a record that cannot be loaded.
type badRow struct {
	record          datafile.Record
	index           int    // in its batch
	column, message string // column is the file's name for it, or ""
	paired          int64  // its row in the file of vectors, if the fault is there; else 0
	duplicate       bool   // the table has its key
}

func newBadRow(b *batch, index int, column string, err error) badRow {
	message := err.Error()
	if e, ok := errors.AsType[*types.Error](err); ok {
		message = e.Message
	} else if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		if message = e.Message; strings.HasPrefix(e.Detail, "Key ") {
			message += ": " + strings.TrimSuffix(e.Detail, ".")
		}
	}
	bad := badRow{record: b.records[index], index: index, column: column, message: fmt.Sprintf("%.300s", message)} // it may quote a whole vector
	bad.duplicate = pgclient.HasCode(err, "23505")
	if column != "" && column == b.source.vectorColumn {
		bad.paired = b.First + int64(index) + 1
	}
	return bad
}

func (r badRow) describe(s *source) string {
	if r.paired > 0 {
		return fmt.Sprintf("%s, row %d (%s): %s", s.vectors.Name, r.paired, s.where(r.record.Line, ""), r.message)
	}
	return s.where(r.record.Line, r.column) + ": " + r.message
}

// blamed returns the file's column that a server's error names, or "".
func (m *mapping) blamed(e *pgconn.PgError) string {
	for _, f := range m.fields {
		if e.ColumnName == f.name || strings.Contains(e.Where+":", ", column "+f.name+":") || strings.HasPrefix(e.Detail, "Key ("+sql.QuoteIdent(f.name)+")") ||
			e.ConstraintName == e.TableName+"_"+f.name+"_check" {
			return m.columns[f.from].Name
		}
	}
	return ""
}

// rejectFile holds bad rows as JSON Lines that can be corrected and imported. It is only appended to,
// because a resumed import does not meet the rows that earlier runs have rejected.
type rejectFile struct {
	file  *os.File
	shown int
}

const (
	rejectPrefix    = `{"` + datafile.RejectedKey + `":`
	rejectsShownMax = 10
)

func sameFile(f datafile.File, path string) bool {
	one, err := os.Stat(f.Location)
	other, otherErr := os.Stat(path)
	return err == nil && otherErr == nil && os.SameFile(one, other)
}

// openRejects returns nil for an empty path.
func openRejects(path string, sources []*source) (*rejectFile, error) {
	if path == "" {
		return nil, nil
	} else if slices.ContainsFunc(sources, func(s *source) bool { return sameFile(s.file, path) }) {
		return nil, fmt.Errorf("--rejects %s is being imported: name another file", path)
	}
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, fmt.Errorf("--rejects: %w", err)
	}
	r, head := &rejectFile{file: file}, make([]byte, len(rejectPrefix))
	if n, _ := file.ReadAt(head, 0); n > 0 && string(head) != rejectPrefix { // an empty file gives io.EOF
		r.close()
		return nil, fmt.Errorf("--rejects %s holds other data than rejected rows: name another file", path)
	}
	return r, nil
}

// keep durably appends the rows that no earlier attempt at their batch has, and reports the first few.
func (r *rejectFile) keep(b *batch, bad []badRow, notice func(string)) error {
	if b.kept == nil {
		b.kept = map[int]bool{}
	}
	slices.SortStableFunc(bad, func(x, y badRow) int { return cmp.Compare(x.index, y.index) })
	var data []byte
	for _, row := range bad {
		if b.kept[row.index] {
			continue
		}
		b.kept[row.index], data = true, row.appendJSON(data, b.mapping)
		if r.shown++; r.shown <= rejectsShownMax {
			notice(row.describe(b.source))
		}
	}
	_, err := r.file.Write(data)
	if err == nil {
		if err = r.file.Sync(); errors.Is(err, syscall.EINVAL) { // a device, such as /dev/null
			err = nil
		}
	}
	return err
}

func (r badRow) appendJSON(dst []byte, m *mapping) []byte {
	quoted := func(text string) []byte { return types.AppendJSONString(nil, strings.ToValidUTF8(text, "\ufffd")) }
	file, line := m.source.file.Name, r.record.Line
	if r.paired > 0 {
		file, line = m.source.vectors.Name, r.paired
	}
	dst = fmt.Appendf(dst, `%s{"file":%s,"line":%d,"column":%s,"error":%s`, rejectPrefix, quoted(file), line, quoted(r.column), quoted(r.message))
	if r.record.Fault != nil {
		dst = fmt.Appendf(dst, `,"text":%s`, quoted(r.record.Fault.Text))
	}
	dst = append(dst, '}')
	for i, v := range r.record.Values {
		if m.lacks(r.record, i) || slices.Contains(m.computed, i) { // a null would erase the stored value in a refresh
			continue
		}
		if at := slices.IndexFunc(m.fields, func(f field) bool { return f.from == i }); at >= 0 {
			v = m.fields[at].portable(v)
		}
		if (v.Kind != datafile.Null || !m.columns[i].Absent) && !slices.Contains(m.skipped, i) {
			dst = fmt.Appendf(dst, ",%s:%s", quoted(m.columns[i].Name), oneLine.Replace(string(v.AppendJSON(nil))))
		}
	}
	return append(dst, "}\n"...)
}

// portable returns a value that means in JSON what v means in its own file, by that file's conventions.
func (f *field) portable(v datafile.Value) datafile.Value {
	text := strings.TrimSpace(v.Text)
	switch {
	case v.Kind == datafile.Bytes && f.isBits():
		return datafile.Value{Kind: datafile.String, Text: unpackBits([]byte(v.Text))}
	case v.Kind == datafile.Bytes && f.typ.OID != types.ByteaOID && !f.isJSON() && utf8.ValidString(text):
		v.Kind = datafile.String
	case v.Kind == datafile.Field && f.isJSON() && spellsNull(text):
		return datafile.Value{}
	case v.Kind == datafile.Field && f.isJSON() && json.Valid([]byte(text)):
		return datafile.Value{Kind: datafile.Nested, Text: text}
	case v.Kind != datafile.Field && v.Kind != datafile.String:
		return v
	}
	switch respelled, err := f.respell(text); {
	case err != nil:
	case f.isDate():
		v.Text = respelled
	case f.isNumber() && !isWhole(text) && !isCode(respelled):
		if d, _, err := apd.NewFromString(respelled); err == nil && d.Form == apd.Finite {
			return datafile.Value{Kind: datafile.Number, Text: d.String()}
		}
	}
	return v
}

// oneLine removes the line breaks between the tokens of a nested document.
var oneLine = strings.NewReplacer("\n", "", "\r", "")

func (r *rejectFile) close() {
	if r != nil {
		_ = r.file.Close() // keep has synced all that it wrote
	}
}
