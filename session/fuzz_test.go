package session

import (
	"bytes"
	"io"
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// FuzzCopy reads what somebody sends for COPY FROM in each format: rows or an error with a
// SQLSTATE. Rows of text and CSV are the same again when they are written and read.
func FuzzCopy(f *testing.F) {
	for _, data := range []string{
		"1\tone\n2\t\\N\n\\.\n", "a\\tb\\x41\\101\\\\\n", "\\", "1\r\n2\r\n", "1\r2\n", "1,\"a\nb\",\"\"\n2,,\"x\"\"y\"\n", "\"open\n", "\\.\nmore\n", "\xff\n", "a\x00b\n",
	} {
		f.Add([]byte(data), uint8(0))
		f.Add([]byte(data), uint8(1))
	}
	head := append([]byte(copySignature), 0, 0, 0, 0, 0, 0, 0, 0)
	f.Add(append(bytes.Clone(head), 0, 2, 0, 0, 0, 1, 'a', 0xff, 0xff, 0xff, 0xff, 0xff, 0xff), uint8(2))
	f.Add(append(bytes.Clone(head), 0, 1, 0x7f, 0xff, 0xff, 0xff), uint8(2))
	f.Add(append([]byte(copySignature), 0, 0, 0, 0, 0x7f, 0xff, 0xff, 0xff), uint8(2))
	f.Fuzz(func(t *testing.T, data []byte, format uint8) {
		if format%3 == 2 {
			checkCopyError(t, readBinaryCopy(data))
			return
		}
		name := []string{"text", "csv"}[format%3]
		options, err := copyOptions([]sql.Option{{Name: "format", Value: &name}}, true)
		if err != nil {
			t.Fatal(err)
		}
		rows, err := readCopy(data, options)
		checkCopyError(t, err)
		w := &copyWriter{format: options, functions: &builtin.Context{}}
		var out bytes.Buffer
		for _, row := range rows {
			w.columns = make([]types.Type, len(row))
			for i := range w.columns {
				w.columns[i] = types.T(types.TextOID)
			}
			out.Write(w.row(row))
		}
		again, err := readCopy(out.Bytes(), options)
		if err != nil && err != io.EOF || len(again) != len(rows) {
			t.Fatalf("%q was written as %q: %d rows, %v", data, out.Bytes(), len(again), err)
		}
		for n := range rows {
			if !sameTexts(rows[n], again[n]) {
				t.Fatalf("%q was written as %q: row %d", data, out.Bytes(), n)
			}
		}
	})
}

// readCopy reads all rows up to the end or the first error.
func readCopy(data []byte, format *copyFormat) (rows []types.Row, err error) {
	r := newCopyReader(bytes.NewReader(data), format, "t")
	for err = r.next(); err == nil; err = r.next() {
		row := make(types.Row, len(r.fields))
		for i, f := range r.fields {
			if !f.null {
				if row[i], err = types.ParseText(types.T(types.TextOID), string(r.text[f.start:f.end]), nil); err != nil {
					return rows, err
				}
			}
		}
		rows = append(rows, row)
	}
	return rows, err
}

// readBinaryCopy reads all fields.
func readBinaryCopy(data []byte) error {
	r := newBinaryCopy(bytes.NewReader(data))
	if err := r.header(); err != nil {
		return err
	}
	for {
		n, err := r.int16()
		if err != nil || n < 0 {
			return err
		}
		for range n {
			if _, _, err := r.field(); err != nil {
				return err
			}
		}
	}
}

func checkCopyError(t *testing.T, err error) {
	if code := types.CodeOf(err); err != nil && err != io.EOF && (code == "" || code == "XX000") {
		t.Fatalf("an error without a SQLSTATE of its own: %v", err)
	}
}

func sameTexts(a, b types.Row) bool {
	for i := range a {
		if len(a) != len(b) || a[i].IsNull() != b[i].IsNull() || !a[i].IsNull() && a[i].AsText() != b[i].AsText() {
			return false
		}
	}
	return true
}
