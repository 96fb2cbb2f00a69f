// Package datafile reads Parquet, NumPy, fvecs, JSON Lines and CSV files as streams of typed records.
//
// List finds files on disk or in S3, and Open recognizes a file's compression and format. A reader
// holds one page or one bounded buffer at a time, so its memory does not grow with the file.
//
// A fault that is confined to one record, such as a missing field, is reported in Record.Fault, and
// reading can continue. Any other fault is an error of Next. No reader returns io.EOF for a file
// that it can tell is truncated.
package datafile

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// Format is the name of a file format.
type Format string

// The formats that Open reads.
const (
	Parquet Format = "parquet"
	NumPy   Format = "npy"
	Fvecs   Format = "fvecs"
	JSON    Format = "jsonl"
	CSV     Format = "csv"
)

// Options settle what a file does not say about itself. The zero value detects everything.
type Options struct {
	Format     Format
	Encoding   string   // of a text file, by its WHATWG or IANA name
	Delimiter  string   // of CSV: one character, "tab", or "none" for one value on each line
	NoQuotes   bool     // quotation marks in CSV are ordinary characters
	HeaderLine int      // the line of CSV's header, from 1
	Names      []string // the columns of CSV; the file has no header unless HeaderLine is set
	Null       []string // unquoted CSV fields that mean NULL, besides the empty one
	Vector     string   // the name of the vectors in files that give them none
	Vectors    VectorRole
	Exact      bool     // NumPy's elements are not rounded to 32-bit floats
	Positional bool     // a record's position matters, so blank rows of CSV are records too
	Keys       []string // keys of JSON that are known to follow the first records

	// Expected lists names that the caller knows. They identify CSV's header, and JSON may use them
	// as keys that its first records lack.
	Expected []string
}

// VectorRole says what a file contributes to a pair of files.
type VectorRole uint8

// The roles of files.
const (
	Unpaired    VectorRole = iota
	NoVectors              // its numbers are ordinary columns
	OnlyVectors            // the other arrays of an archive are left out
)

// Column describes a column of a file.
type Column struct {
	Name   string
	Type   string // the SQL type that the file declares, "vector" for a list of 32-bit floats, or "" if it declares none
	Absent bool   // expected, but in none of the first records
}

// Record is one row of a file.
type Record struct {
	Line   int64   // the line on which it starts, or its number in a binary file; from 1
	Values []Value // by column; nil if there is a fault
	Fault  *Fault
}

// Fault says why a record could not be read.
type Fault struct {
	Column, Message string   // Column may be empty
	Text            string   // the record as the file has it
	Keys            []string // the record's keys that are not among the columns of a JSON file
}

// Size estimates the memory that a record takes.
func (r Record) Size() (bytes int) {
	if r.Fault != nil {
		return len(r.Fault.Text)
	}
	for _, v := range r.Values {
		bytes += v.Size()
	}
	return bytes
}

// decoder is the part of a Reader that knows a format.
type decoder interface {
	// next returns io.EOF after the last record.
	next() (Record, error)
}

// Reader returns the records of one file in order.
type Reader struct {
	File    File
	Format  Format
	Columns []Column
	Notes   []string // the guesses that the reader made, for the user to check

	// Delimiter is that of a CSV file.
	Delimiter string
	// OnlyVectors is set for text that has nothing but a vector on each line.
	OnlyVectors bool
	// Rejects is set for a file of rejected rows.
	Rejects bool

	decoder  decoder
	rows     int64 // -1 if the file does not tell
	returned int64
	input    *input
}

// recordBytesMax bounds a record of a text file, and so what an unclosed quote can consume.
const recordBytesMax = 64 << 20

// exportedRecordBytesMax bounds it in an export, where a row may have several values of the greatest size.
const exportedRecordBytesMax = 1 << 30

// Open reads a file's header. ctx also governs the reader's later requests to S3.
func Open(ctx context.Context, f File, o Options) (*Reader, error) {
	in, err := openInput(ctx, f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.Name, err)
	}
	r := &Reader{File: f, rows: -1, input: in}
	if err := r.start(o); err != nil {
		r.Close()
		return nil, fmt.Errorf("%s: %w", f.Name, err)
	}
	return r, nil
}

// FormatOf returns the format in which Open would read a file, or "" for text of either format.
func FormatOf(ctx context.Context, f File, chosen Format) (Format, error) {
	in, err := openInput(ctx, f)
	if err == nil {
		defer in.close()
		chosen, err = detectFormat(f, in.stream, chosen)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", f.Name, err)
	}
	return chosen, nil
}

func (r *Reader) start(o Options) (err error) {
	if r.Format, err = detectFormat(r.File, r.input.stream, o.Format); err != nil {
		return err
	}
	switch r.Format {
	case Parquet:
		err = r.startParquet()
	case NumPy:
		err = r.startNumPy(o)
	case Fvecs:
		err = r.startFvecs(o)
	case JSON, CSV, "":
		err = r.startText(o)
	default:
		err = fmt.Errorf("unknown format %q: --format takes parquet, npy, fvecs, jsonl or csv", r.Format)
	}
	if err == nil && r.File.Manifest == nil && o.Vectors == Unpaired {
		r.joinDimensions(o)
	}
	return err
}

// extension returns a file's extension in lower case, without that of its compression.
func extension(name string) string {
	name = strings.ToLower(name)
	for _, compressed := range []string{".gz", ".zst", ".zstd", ".bz2"} {
		name = strings.TrimSuffix(name, compressed)
	}
	return path.Ext(name)
}

// formatByName returns the format that a file's extension stands for, or "".
func formatByName(name string) Format {
	return map[string]Format{
		".parquet": Parquet, ".npy": NumPy, ".npz": NumPy, ".fvecs": Fvecs, ".jsonl": JSON, ".ndjson": JSON, ".csv": CSV, ".tsv": CSV,
	}[extension(name)]
}

// detectFormat goes by a file's signature, the user's choice and the file's name, in that order. It
// returns "" for text of either format.
func detectFormat(f File, in *bufio.Reader, chosen Format) (Format, error) {
	name := f.Name
	head, err := peek(in, 8)
	has := func(signature string) bool { return bytes.HasPrefix(head, []byte(signature)) }
	switch {
	case err != nil:
		return "", err
	case f.Manifest != nil && formatByName(name) == JSON: // the export of an empty table has an empty part
		return JSON, nil
	case len(head) < 8 && len(bytes.TrimSpace(head)) == 0:
		if format := cmp.Or(chosen, formatByName(name)); format != "" && !format.Textual() {
			return "", errors.New("the file is empty, so it is truncated")
		}
		return "", ErrEmpty
	case has("PARE") && formatByName(name) == Parquet:
		return "", errEncrypted
	case has("PAR1") && formatByName(name) != CSV, has("PAR1\x15"):
		return Parquet, nil
	case has(numPySignature), has(zipSignature) && cmp.Or(chosen, formatByName(name)) == NumPy:
		return NumPy, nil
	case has(zipSignature), has("\xd0\xcf\x11\xe0"):
		return "", errors.New("the file is a ZIP archive or a spreadsheet: extract it, or save it as CSV")
	case has("\xfd7zXZ\x00"):
		return "", errors.New("xz compression is not supported: use gzip, zstd or bzip2")
	}
	return cmp.Or(chosen, formatByName(name)), nil
}

// ErrEmpty is the error for a text file that holds nothing.
var ErrEmpty = errors.New("the file is empty")

// peek returns the next n bytes, or fewer at the end of the input.
func peek(in *bufio.Reader, n int) ([]byte, error) {
	head, err := in.Peek(n)
	if err == io.EOF {
		err = nil
	}
	return head, err
}

// Next returns the next record, which the caller owns, or io.EOF after the last.
func (r *Reader) Next() (Record, error) {
	record, err := r.decoder.next()
	if err == nil {
		r.returned++
	} else if err != io.EOF {
		err = fmt.Errorf("%s: %w", r.File.Name, err)
	}
	return record, err
}

// Count returns the number of records in the file. It may consume them.
func (r *Reader) Count() (int64, error) {
	for r.rows < 0 {
		if _, err := r.Next(); err == io.EOF {
			return r.returned, nil
		} else if err != nil {
			return 0, err
		}
	}
	return r.rows, nil
}

// Position estimates how many of the file's bytes the records returned so far take.
func (r *Reader) Position() int64 {
	if r.rows > 0 {
		return int64(float64(r.File.Size) * float64(r.returned) / float64(r.rows))
	}
	return r.input.position()
}

// Textual reports whether a format has lines. The others have numbered rows.
func (f Format) Textual() bool { return f == CSV || f == JSON }

// OnlyVectors reports whether a format holds nothing but one vector for each record.
func (f Format) OnlyVectors() bool { return f == NumPy || f == Fvecs }

// Close releases the file.
func (r *Reader) Close() { r.input.close() }

// Key reduces a column's name to its letters and digits in lower case. Names with equal keys, such
// as "Unit Price" and "unit_price", stand for the same column.
func Key(name string) string {
	key := strings.ReplaceAll(Identifier(name), "_", "")
	if key == "" {
		return strings.TrimSpace(name)
	}
	return key
}

// Label is Key with the name's leading underscores. It tells apart "_id" and "id", which a file may both have.
func Label(name string) string {
	return name[:len(name)-len(strings.TrimLeft(name, "_"))] + Key(name)
}

// Identifier spells a column's name in lower case, with underscores between its words.
func Identifier(name string) string {
	words := strings.FieldsFunc(strings.ToLower(norm.NFKC.String(name)), func(c rune) bool {
		return c != '_' && !unicode.In(c, unicode.Letter, unicode.Digit, unicode.Mark)
	})
	return strings.Join(words, "_")
}
