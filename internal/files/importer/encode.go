package importer

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/apd/v3"

	"github.com/heliosdb/helios/internal/files/datafile"
	"github.com/heliosdb/helios/types"
)

func (c *column) isInteger() bool {
	return c.typ.OID == types.Int2OID || c.typ.OID == types.Int4OID || c.typ.OID == types.Int8OID
}

func (c *column) isNumber() bool {
	return c.isInteger() || c.isFloat() || c.typ.OID == types.NumericOID
}

func (c *column) isFloat() bool { return c.typ.OID == types.Float4OID || c.typ.OID == types.Float8OID }

func (c *column) isDate() bool {
	return c.typ.OID == types.DateOID || c.typ.OID == types.TimestampOID || c.typ.OID == types.TimestampTZOID
}

func (c *column) isText() bool {
	info := types.Lookup(c.typ.OID)
	return info != nil && info.Category == 'S'
}

func (c *column) isJSON() bool { return c.typ.OID == types.JSONOID || c.typ.OID == types.JSONBOID }

func isAmbiguity(err error) bool {
	_, ok := errors.AsType[ambiguity](err)
	return ok
}

// respell converts a number or a date from the file's conventions to SQL's.
func (f *field) respell(text string) (string, error) {
	switch {
	case f.isDate():
		return readDate(text, f.dateOrder)
	case !f.isNumber():
		return text, nil
	}
	number, err := readNumber(text, f.decimal)
	if isAmbiguity(err) && f.pointUsual && !strings.Contains(text, ",") {
		return text, nil
	}
	if f.pointAssumed && err == nil && strings.Contains(text, ",") {
		if asPoint, asComma := numberReadings(text); asPoint == "" && asComma != "" {
			return "", ambiguity(fmt.Sprintf("%q has a decimal comma, but the numbers before it were read with a decimal point: check the loaded rows, and pass --decimal", text))
		}
	}
	return number, err
}

// input returns a value as input text for the field's type.
func (f *field) input(v datafile.Value) (text string, null bool, err error) {
	text = v.Text
	switch {
	case v.Kind == datafile.Null:
		return "", true, nil
	case v.Kind == datafile.Bytes && f.typ.OID == types.ByteaOID:
		return fmt.Sprintf(`\x%x`, text), false, nil
	case v.Kind == datafile.Bytes && f.isBits():
		return unpackBits([]byte(text)), false, nil
	case f.exported != nil && f.exported.Text && f.exported.Type == f.typ.String(): // the server has printed it
		return text, false, nil
	case f.exported != nil && f.isJSON() && strings.HasPrefix(f.exported.Type, "json") && !f.exported.Text:
		text = string(v.AppendJSON(nil))
	case v.Kind == datafile.Floats, f.isJSON() && v.Kind != datafile.Field && !(v.Kind == datafile.String && isDocument(text)):
		text = string(v.AppendJSON(nil))
	case f.isText():
	case v.Kind == datafile.Field || v.Kind == datafile.String || v.Kind == datafile.Bytes:
		if text = strings.TrimSpace(text); spellsNull(text) {
			return "", true, nil
		}
		if text, err = f.respell(text); err == nil && f.inferred && f.isNumber() && isCode(text) {
			err = fmt.Errorf("%q would not read back as written from type %s: make the column text, or pass --type %q to load it as a number", text, f.typeName, f.name+"="+f.typeName)
		}
	case v.Kind == datafile.Number && f.isDate():
		text, err = f.respell(text)
	}
	switch {
	case err != nil:
	case types.IsVector(f.typ.OID):
		if text = readVector(text); text == "[]" && f.inferred {
			return "", true, nil
		}
	case f.isBits() && strings.HasPrefix(text, "["):
		text, err = f.readBits(readVector(text))
	case f.typ.OID == types.SparsevecOID:
		text, err = f.readSparse(text)
	case f.isFloat() && !f.wasFloat:
		err = f.checkWhole(text)
	case f.isInteger() && strings.ContainsAny(text, ".eE"):
		text = wholeNumber(text)
	case types.IsArray(f.typ.OID) && strings.HasPrefix(text, "[") && json.Valid([]byte(text)):
		text = arrayLiteral([]byte(text), types.ElemOf(f.typ.OID))
	case f.isDate() && f.typ.OID != types.TimestampTZOID:
		err = f.checkLoss(text)
	}
	return text, false, err
}

// isDocument reports whether a string holds a JSON object or array, as Parquet files often do.
func isDocument(text string) bool {
	return (strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[")) && json.Valid([]byte(text))
}

// wholeNumber spells a number such as 3.0 as an integer. It returns other text as it is.
func wholeNumber(text string) string {
	if d, _, err := apd.NewFromString(text); err == nil && d.Form == apd.Finite && d.Exponent < 20 {
		if n, err := d.Int64(); err == nil {
			return fmt.Sprint(n)
		}
	}
	return text
}

// checkLoss refuses a time of day or a time zone that PostgreSQL's input function would drop.
func (f *field) checkLoss(text string) error {
	if zone := zoneSuffix.FindStringSubmatch(text); zone != nil && f.typ.OID == types.TimestampOID && !slices.Contains([]string{"", "Z", "z", "UTC", "GMT"}, strings.Trim(zone[1], "+-0:")) {
		return fmt.Errorf("%q has a time zone, which type timestamp would drop: use timestamptz", text)
	}
	if f.typ.OID == types.DateOID && timeOfDay.MatchString(text) {
		if at, err := types.ParseText(types.T(types.TimestampOID), text, nil); err == nil && at.AsInt()%(24*time.Hour).Microseconds() != 0 {
			return fmt.Errorf("%q has a time of day, which type date would drop", text)
		}
	}
	return nil
}

var arrayEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// arrayLiteral converts a valid JSON array to an array of PostgreSQL.
func arrayLiteral(array []byte, element types.OID) string {
	var items []json.RawMessage
	_ = json.Unmarshal(array, &items) // it is valid
	documents := element == types.JSONOID || element == types.JSONBOID
	texts := make([]string, len(items))
	for i, item := range items {
		text := string(item)
		if item[0] == '"' && !documents {
			_ = json.Unmarshal(item, &text) // it is a string
		}
		switch {
		case item[0] == 'n':
			texts[i] = "NULL"
		case item[0] == '[' && !documents && !types.IsVector(element):
			texts[i] = arrayLiteral(item, element)
		default:
			texts[i] = `"` + arrayEscapes.Replace(text) + `"`
		}
	}
	return "{" + strings.Join(texts, ",") + "}"
}

// value parses a value as the server would, so that most bad rows are found without a round trip.
func (f *field) value(v datafile.Value) (types.Value, error) {
	if len(v.Floats) > 0 && f.typ.OID == types.VectorOID {
		if err := types.CheckVector(f.typ.OID, v.Floats); err != nil {
			return types.Null, err
		}
		return types.Coerce(types.Vector(v.Floats), f.typ, false)
	}
	text, null, err := f.input(v)
	if err == nil {
		err = types.CheckUTF8(text)
	}
	if err != nil || null {
		return types.Null, err
	}
	value, err := types.ParseText(f.typ, text, f.settings)
	if err == nil && f.typ.OID == types.VectorOID {
		err = checkElements(text, value.AsVector())
	}
	return value, err
}

var copyEscapes = strings.NewReplacer(`\`, `\\`, "\t", `\t`, "\n", `\n`, "\r", `\r`)

func (f *field) appendText(dst []byte, v datafile.Value) ([]byte, error) {
	text, null, err := f.input(v)
	if null {
		return append(dst, `\N`...), nil
	}
	return append(dst, copyEscapes.Replace(text)...), err
}

func (f *field) appendBinary(dst []byte, v datafile.Value) ([]byte, error) {
	value, err := f.value(v)
	at := len(dst)
	dst = append(dst, 0xff, 0xff, 0xff, 0xff) // NULL
	if err == nil && !value.IsNull() {
		dst = types.AppendBinary(dst, f.typ, value)
		binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	}
	return dst, err
}

// appendRow appends a record in COPY's format. On an error it returns dst as it was, and the file's
// name of the column at fault.
func (m *mapping) appendRow(dst []byte, r datafile.Record) (out []byte, column string, err error) {
	if r.Fault != nil {
		return dst, r.Fault.Column, errors.New(r.Fault.Message)
	}
	for _, i := range m.unexpected {
		if r.Values[i].Kind != datafile.Null {
			return dst, m.columns[i].Name, errors.New("the first rows lack this key, so its column is filled otherwise: import such rows from a file of their own")
		}
	}
	if out = dst; m.binary {
		out = binary.BigEndian.AppendUint16(out, uint16(len(m.fields)))
	}
	for i := range m.fields {
		if f := &m.fields[i]; m.binary {
			out, err = f.appendBinary(out, r.Values[f.from])
		} else {
			out, err = f.appendText(out, r.Values[f.from])
			out = append(out, '\t')
		}
		if err != nil {
			return dst, m.columns[m.fields[i].from].Name, err
		}
	}
	if !m.binary {
		out[len(out)-1] = '\n'
	}
	return out, "", nil
}
