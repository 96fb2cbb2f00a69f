package datafile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
)

// RejectedKey is the key under which a file of rejected rows explains each. The reader skips it, so
// that such a file can be corrected and imported.
const RejectedKey = "_rejected"

// The keys of a file's first records are its columns.
const (
	keySampleRecords = 10_000
	keySampleBytes   = 8 << 20
	columnsMax       = 1600
)

// jsonDecoder reads one object from each line, or objects that span lines, alone or in one array.
type jsonDecoder struct {
	in       text
	spanning bool
	brackets int   // of the enclosing array, which are still open
	lines    int64 // that have ended
	raw      []byte

	columns []Column
	byName  map[string]int
	byLabel map[string]int
	known   map[string]bool // exact names of columns, which are distinct even if their labels are equal
	fixed   bool            // no column can be added
	rejects bool            // a record has RejectedKey
	ahead   []Record        // read to find the columns
}

func (r *Reader) startJSON(in text, head []byte, o Options) error {
	first, _, _ := bytes.Cut(head, []byte("\n"))
	d := &jsonDecoder{in: in, byName: map[string]int{}, byLabel: map[string]int{}, known: map[string]bool{}}
	d.spanning = bytes.HasPrefix(head, []byte("[")) || string(bytes.TrimSpace(first)) == "{"
	for _, name := range o.Expected {
		d.known[name] = true
	}
	if m := r.File.Manifest; m != nil { // it names the columns of an empty part too
		for _, c := range m.Columns {
			if d.known[c.Name] = true; c.Name != m.Vector {
				d.column(c.Name)
			}
		}
	}
	for size := 0; len(d.ahead) < keySampleRecords && size < keySampleBytes; size += len(d.raw) {
		record, err := d.read()
		if err == io.EOF {
			break
		} else if err != nil {
			return err
		}
		d.ahead = append(d.ahead, record)
	}
	if len(d.columns) == 0 && len(d.ahead) > 0 && d.ahead[0].Fault != nil {
		return fmt.Errorf("line %d: %s", d.ahead[0].Line, d.ahead[0].Fault.Message)
	}
	for _, name := range o.Keys {
		d.column(name)
	}
	present := len(d.columns)
	for _, name := range o.Expected {
		if i, ok := d.column(name); ok && i >= present {
			d.columns[i].Absent = true
		}
	}
	d.fixed, r.decoder, r.Columns, r.Rejects = true, d, d.columns, d.rejects
	return nil
}

// column returns the number of a key's column, which it adds if it still can.
func (d *jsonDecoder) column(name string) (int, bool) {
	if i, ok := d.byName[name]; ok {
		return i, true
	}
	i, ok := d.byLabel[Label(name)]
	if ok && d.known[name] && d.known[d.columns[i].Name] && d.columns[i].Name != name {
		i = slices.IndexFunc(d.columns, func(c Column) bool { return c.Name == name })
		ok = i >= 0
	}
	if !ok && !d.fixed && len(d.columns) < columnsMax {
		i, ok = len(d.columns), true
		d.byLabel[Label(name)], d.columns = i, append(d.columns, Column{Name: name})
	}
	if ok && !d.fixed {
		d.byName[name] = i
	}
	return i, ok
}

func (d *jsonDecoder) next() (record Record, err error) {
	if len(d.ahead) == 0 {
		return d.read()
	}
	record, d.ahead[0], d.ahead = d.ahead[0], Record{}, d.ahead[1:]
	if record.Fault == nil {
		record.Values = append(record.Values, make([]Value, len(d.columns)-len(record.Values))...)
	}
	return record, nil
}

func (d *jsonDecoder) read() (record Record, err error) {
	for d.raw = d.raw[:0]; err == nil && len(bytes.TrimSpace(d.raw)) == 0; {
		if d.spanning {
			record.Line, err = d.readSpanning()
		} else {
			d.lines++
			record.Line = d.lines
			d.raw, err = d.in.line(d.raw[:0])
		}
	}
	if err != nil {
		return record, atLine(record.Line, err)
	}
	object := bytes.TrimSuffix(bytes.TrimSpace(d.raw), []byte(","))
	if record.Fault, err = d.in.fault(object, record.Line); err != nil {
		return record, err
	}
	if record.Fault == nil {
		record.Values, record.Fault = d.parse(object)
	}
	if record.Fault != nil {
		record.Fault.Text = string(object)
	}
	return record, nil
}

// readSpanning reads the next object into raw, and returns its first line.
func (d *jsonDecoder) readSpanning() (line int64, err error) {
	var n nesting
	for len(d.raw) <= recordBytesMax {
		if len(d.raw) == 0 {
			line = d.lines + 1
		}
		c, err := d.in.ReadByte()
		if c == '\n' {
			d.lines++
		}
		switch {
		case err == io.EOF && (len(d.raw) > 0 || d.brackets > 0):
			return line, errors.New("the file is truncated: an object or array is not closed")
		case err != nil:
			return line, err
		case len(d.raw) > 0 || c == '{':
			if d.raw = append(d.raw, c); n.closedBy(c) {
				return line, nil
			}
		case c == '[' && d.brackets == 0:
			d.brackets++
		case c == ']' && d.brackets == 1:
			d.brackets--
		case !strings.ContainsRune(", \t\r\n", rune(c)):
			return line, fmt.Errorf("found %q where an object should begin: each row must be a JSON object", c)
		}
	}
	return line, errRecordSize
}

// nesting follows the strings and brackets of JSON.
type nesting struct {
	depth           int
	quoted, escaped bool
}

// closedBy takes the next byte, and reports whether no string, array or object is open after it.
func (n *nesting) closedBy(c byte) bool {
	switch {
	case n.escaped:
		n.escaped = false
	case c == '"':
		n.quoted = !n.quoted
	case n.quoted:
		n.escaped = c == '\\'
	case c == '{' || c == '[':
		n.depth++
	case c == '}' || c == ']':
		n.depth--
	}
	return n.depth == 0 && !n.quoted
}

// cutValue splits the rest of a valid object after its next key or value.
func cutValue(text []byte) (value, rest []byte) {
	text = bytes.TrimLeft(text, ":, \t\r\n")
	end := 0
	if strings.IndexByte(`"[{`, text[0]) < 0 {
		end = bytes.IndexAny(text, ",} \t\r\n")
		return text[:end], text[end:]
	}
	for n := (nesting{}); !n.closedBy(text[end]); {
		end++
	}
	return text[:end+1], text[end+1:]
}

// quoteNonFinite turns NaN and the infinities, which Python writes bare, into strings.
func quoteNonFinite(text []byte) (quoted []byte) {
	var n nesting
	for len(text) > 0 {
		length := 1
		if c := text[0]; !n.quoted && (c == 'N' || c == 'I' || c == '-') {
			for _, word := range []string{"NaN", "Infinity", "-Infinity"} {
				if bytes.HasPrefix(text, []byte(word)) {
					length = len(word)
				}
			}
		}
		if n.closedBy(text[0]); length > 1 {
			quoted = fmt.Appendf(quoted, `"%s"`, text[:length])
		} else {
			quoted = append(quoted, text[0])
		}
		text = text[length:]
	}
	return quoted
}

// parse splits an object by hand, because encoding/json loses the order and the repetition of keys.
func (d *jsonDecoder) parse(object []byte) ([]Value, *Fault) {
	strict := json.Valid(object)
	if !strict && !json.Valid(quoteNonFinite(object)) {
		return nil, &Fault{Message: fmt.Sprint("invalid JSON: ", json.Unmarshal(quoteNonFinite(object), new(json.RawMessage)))}
	} else if object[0] != '{' {
		return nil, &Fault{Message: "the row is not a JSON object"}
	}
	values, seen := make([]Value, len(d.columns)), make([]int, 0, 16)
	var unknown []string
	for key, rest := cutValue(object[1:]); len(key) > 0; key, rest = cutValue(rest) {
		var raw []byte
		if raw, rest = cutValue(rest); !strict && (raw[0] == '[' || raw[0] == '{') {
			raw = quoteNonFinite(raw)
		}
		name, _ := jsonValue(key) // an unpaired surrogate in a key harms no value
		if name.Text == RejectedKey {
			d.rejects = true
			continue
		}
		if isBlank(name.Text) { // a data frame's index, named as in CSV
			name.Text = "column_1"
		}
		i, ok := d.column(name.Text)
		if !ok {
			unknown = append(unknown, name.Text)
			continue
		} else if slices.Contains(seen, i) {
			return nil, &Fault{Column: name.Text, Message: "the object has this key twice"}
		}
		seen, values = append(seen, i), append(values, make([]Value, len(d.columns)-len(values))...)
		if values[i], ok = jsonValue(raw); !ok {
			return nil, &Fault{Column: name.Text, Message: "the string has an unpaired Unicode surrogate"}
		}
	}
	if unknown != nil {
		return nil, &Fault{Column: unknown[0], Keys: unknown, Message: "neither the table nor the first rows have this key: add the column, or pass --ignore with its name"}
	} else if len(seen) == 0 {
		return nil, &Fault{Message: "the object has no values"}
	}
	return values, nil
}

// jsonValue converts valid JSON. It reports false for a string that is not Unicode.
func jsonValue(raw []byte) (Value, bool) {
	switch raw[0] {
	case 'n':
		return Value{Stated: true}, true
	case 't', 'f':
		return Value{Kind: Bool, Text: string(raw)}, true
	case '[', '{':
		return Value{Kind: Nested, Text: string(raw)}, true
	case '"':
		if bytes.IndexByte(raw, '\\') < 0 {
			return Value{Kind: String, Text: string(raw[1 : len(raw)-1])}, true
		}
		v := Value{Kind: String}
		err := json.Unmarshal(raw, &v.Text)
		replaced := strings.ContainsRune(v.Text, utf8.RuneError) && !bytes.ContainsRune(raw, utf8.RuneError) && !bytes.Contains(bytes.ToLower(raw), []byte(`\ufffd`))
		return v, err == nil && !replaced
	}
	return Value{Kind: Number, Text: string(raw)}, true
}
