package consensus

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
)

// A document that is a JSON object begins with its format number; one without is of format 1.
// docs/format/control.md describes the documents.
const (
	formatMember   = `{"_format":`
	documentFormat = 1
)

// marshal encodes v as JSON and puts the format number ahead of an object's members.
func marshal[T any](v T, format int) ([]byte, error) {
	text, err := json.Marshal(v)
	if err != nil || text[0] != '{' {
		return text, err
	}
	out := strconv.AppendInt([]byte(formatMember), int64(format), 10)
	if text[1] != '}' {
		out = append(out, ',')
	}
	return append(out, text[1:]...), nil
}

// splitFormat returns the format number of a document and its JSON without that number.
func splitFormat(value []byte) (format int, text []byte) {
	rest, marked := bytes.CutPrefix(value, []byte(formatMember))
	end := bytes.IndexAny(rest, ",}")
	if !marked || end < 0 {
		return documentFormat, value
	}
	format, err := strconv.Atoi(string(rest[:end]))
	if err != nil {
		return documentFormat, value // the JSON decoder reports it
	}
	return format, append([]byte{'{'}, bytes.TrimPrefix(rest[end:], []byte{','})...)
}

// decode reads a document of format 1.
func decode[T any](item Item) (T, error) { return decodeFormat[T](item, documentFormat) }

// decodeFormat reads a document of the given format. It refuses a field that T lacks, because
// the next write of the document would drop it. Holder alone is meant to be a partial view.
func decodeFormat[T any](item Item, want int) (v T, err error) {
	format, text := splitFormat(item.Value)
	if format != want {
		return v, unreadable(item, fmt.Errorf("it has format %d", format))
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	if _, partial := any(v).(Holder); !partial {
		decoder.DisallowUnknownFields()
	}
	if err := decoder.Decode(&v); err != nil {
		return v, unreadable(item, err)
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return v, unreadable(item, errors.New("trailing data"))
	}
	return v, nil
}

func unreadable(item Item, cause error) error {
	return fmt.Errorf("consensus: document %s at revision %d is damaged, or needs a newer version of Helios: %w", item.Key, item.Rev, cause)
}
