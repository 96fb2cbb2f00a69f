package shard

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// savedRowsFile saves rows of one table that a repair is about to change or drop, in COPY's text format with a
// header. The file stays in the node's data directory, and so in the rows' zone. It is created with its first
// row. helios.lost_writes shows its rows.
type savedRowsFile struct {
	fs   vfs.FS
	dir  string
	name string
	rel  *catalog.Relation

	file vfs.File
	out  *bufio.Writer
	rows int64
}

// savedRowsName is the pattern of the files' names, with a table's OID and a timestamp.
const savedRowsName = "rows-%d-%d.tsv"

// newSavedRowsFile returns a savedRowsFile that is named by a table's OID and the timestamp at. The file is created
// with its first row, and then replaces any file of the same name. rel describes the rows to be saved.
func newSavedRowsFile(o Options, table types.OID, rel *catalog.Relation, at uint64) *savedRowsFile {
	return &savedRowsFile{fs: o.FS, dir: o.FS.PathJoin(o.Dir, lostDir), name: fmt.Sprintf(savedRowsName, table, at), rel: rel}
}

var (
	copyEscapes   = strings.NewReplacer(`\`, `\\`, "\t", `\t`, "\n", `\n`, "\r", `\r`)
	copyUnescapes = strings.NewReplacer(`\\`, `\`, `\t`, "\t", `\n`, "\n", `\r`, "\r")
)

func (f *savedRowsFile) add(row types.Row) (err error) {
	if f.file == nil {
		if err := f.fs.MkdirAll(f.dir, 0o700); err != nil {
			return err
		}
		if f.file, err = f.fs.Create(f.fs.PathJoin(f.dir, f.name), vfs.WriteCategoryUnspecified); err != nil {
			return err
		}
		f.out = bufio.NewWriter(f.file)
		err = f.line(func(c *catalog.Column) string { return copyEscapes.Replace(c.Name) })
	}
	f.rows++
	return cmp.Or(err, f.line(func(c *catalog.Column) string {
		if row[c.Num-1].IsNull() {
			return `\N`
		}
		return copyEscapes.Replace(types.ToText(c.Type, row[c.Num-1]))
	}))
}

func (f *savedRowsFile) line(field func(*catalog.Column) string) error {
	var fields []string
	for i := range f.rel.Columns {
		if c := &f.rel.Columns[i]; !c.Dropped && !c.Hidden {
			fields = append(fields, field(c))
		}
	}
	_, err := f.out.WriteString(strings.Join(fields, "\t") + "\n")
	return err
}

// close makes the file durable. The caller may drop the rows only after that.
func (f *savedRowsFile) close() error {
	if f.file == nil {
		return nil
	}
	err := errors.Join(f.out.Flush(), f.file.Sync(), f.file.Close())
	for _, path := range []string{f.dir, f.fs.PathDir(f.dir)} {
		dir, openErr := f.fs.OpenDir(path)
		if openErr != nil {
			return errors.Join(err, openErr)
		}
		err = errors.Join(err, dir.Sync(), dir.Close())
	}
	return err
}

// decodeSavedRows returns the rows of a savedRowsFile, each as a JSON object of its values' text forms. It omits a
// last line that a crash has cut short.
func decodeSavedRows(cat *catalog.Catalog, name string, data []byte) (rows []LostWrite) {
	var table types.OID
	var at hlc.Timestamp
	if _, err := fmt.Sscanf(name, savedRowsName, &table, &at); err != nil {
		return nil
	}
	w := LostWrite{Committed: at.Time().UTC(), Operation: "saved"}
	if rel, ok := cat.ByOID(table); ok {
		w.Table = rel.Schema + "." + rel.Name
	}
	lines := strings.Split(string(data), "\n")
	names := strings.Split(lines[0], "\t")
	for _, line := range lines[1:max(1, len(lines)-1)] {
		object, before := []byte(nil), byte('{')
		for i, field := range strings.SplitN(line, "\t", len(names)) {
			object, before = append(types.AppendJSONString(append(object, before), copyUnescapes.Replace(names[i])), ':'), ','
			if field == `\N` {
				object = append(object, "null"...)
			} else {
				object = types.AppendJSONString(object, copyUnescapes.Replace(field))
			}
		}
		w.Row, w.Bytes = string(append(object, '}')), len(line)
		rows = append(rows, w)
	}
	return rows
}
