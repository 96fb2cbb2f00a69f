package pgwire

import (
	"bytes"
	"context"
	"slices"
	"unicode/utf8"

	"github.com/heliosdb/helios/types"
	"github.com/jackc/pgproto3/v2"
	"golang.org/x/text/encoding/charmap"
)

// charset is a client encoding with one byte a character; nil is UTF-8. Everything behind the
// wire is UTF-8: what such a client sends is converted by conn.text and conn.value, and what it
// gets by the outbox.
type charset struct {
	name  string // PostgreSQL's
	table *charmap.Charmap
}

// charsets are the encodings by PostgreSQL's names. The tables are PostgreSQL's, but that they lack
// control characters above 0x7f; those of KOI8U are not.
var charsets = map[string]*charset{}

func init() {
	for name, table := range map[string]*charmap.Charmap{
		"LATIN1": charmap.ISO8859_1, "LATIN2": charmap.ISO8859_2, "LATIN3": charmap.ISO8859_3, "LATIN4": charmap.ISO8859_4,
		"LATIN5": charmap.ISO8859_9, "LATIN6": charmap.ISO8859_10, "LATIN7": charmap.ISO8859_13, "LATIN8": charmap.ISO8859_14,
		"LATIN9": charmap.ISO8859_15, "LATIN10": charmap.ISO8859_16, "ISO_8859_5": charmap.ISO8859_5, "ISO_8859_6": charmap.ISO8859_6,
		"ISO_8859_7": charmap.ISO8859_7, "ISO_8859_8": charmap.ISO8859_8, "KOI8R": charmap.KOI8R,
		"WIN866": charmap.CodePage866, "WIN874": charmap.Windows874, "WIN1250": charmap.Windows1250, "WIN1251": charmap.Windows1251,
		"WIN1252": charmap.Windows1252, "WIN1253": charmap.Windows1253, "WIN1254": charmap.Windows1254, "WIN1255": charmap.Windows1255,
		"WIN1256": charmap.Windows1256, "WIN1257": charmap.Windows1257, "WIN1258": charmap.Windows1258,
	} {
		charsets[name] = &charset{name, table}
	}
}

// Converts tells whether clients may use an encoding, by PostgreSQL's name, that is not UTF8.
func Converts(encoding string) bool { return charsets[encoding] != nil }

// follow takes up the client's encoding, which the Session may have changed.
func (c *conn) follow() {
	c.out.charset = nil
	if c.session == nil {
		return
	}
	if s := c.session.Settings(); s != nil && s.Encoding != "" {
		c.out.charset = charsets[s.Encoding]
	}
}

// decode appends text of the client's as UTF-8: 22P05 for a byte that stands for nothing.
func (s *charset) decode(dst, text []byte) ([]byte, error) {
	for _, b := range text {
		r := s.table.DecodeByte(b)
		if r == utf8.RuneError {
			return dst, types.Errorf("22P05", "character with byte sequence 0x%02x in encoding \"%s\" has no equivalent in encoding \"UTF8\"", b, s.name)
		}
		dst = utf8.AppendRune(dst, r)
	}
	return dst, nil
}

// encode converts UTF-8 in place, which never grows: 22P05 for a character that the client's
// encoding does not have.
func (s *charset) encode(text []byte) ([]byte, error) {
	n := 0
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRune(text[i:])
		b, ok := s.table.EncodeRune(r)
		if !ok || r == utf8.RuneError {
			return nil, types.Errorf("22P05", "character with byte sequence %s in encoding \"UTF8\" has no equivalent in encoding \"%s\"",
				hexBytes(text[i:i+size]), s.name)
		}
		text[n] = b
		n, i = n+1, i+size
	}
	return text[:n], nil
}

// shown converts what tells the client of something, with a question mark for what it cannot show.
func (s *charset) shown(text string) string {
	if s == nil {
		return text
	}
	out := make([]byte, 0, len(text))
	for _, r := range text {
		b, ok := s.table.EncodeRune(r)
		if !ok || r == utf8.RuneError {
			b = '?'
		}
		out = append(out, b)
	}
	return string(out)
}

// report converts an error or notice.
func (s *charset) report(e *pgproto3.ErrorResponse) {
	for _, text := range []*string{
		&e.Message, &e.Detail, &e.Hint, &e.Where, &e.SchemaName, &e.TableName, &e.ColumnName, &e.DataTypeName, &e.ConstraintName,
	} {
		*text = s.shown(*text)
	}
}

// text makes texts of a message UTF-8, or holds that they are; its error is a *types.Error.
func (c *conn) text(texts ...*string) error {
	for _, text := range texts {
		if c.out.charset == nil {
			if err := validText(*text); err != nil {
				return err
			}
			continue
		}
		out, err := c.out.charset.decode(nil, []byte(*text))
		if err != nil {
			return err
		}
		*text = string(out)
	}
	return nil
}

// value does the same for a parameter in text format, which has no zero bytes.
func (c *conn) value(text *[]byte) error {
	if c.out.charset == nil || bytes.IndexByte(*text, 0) >= 0 {
		return validBytes(*text)
	}
	out, err := c.out.charset.decode([]byte{}, *text)
	*text = out
	return err
}

// formatOf gives the format of value number i; codes may be none, one for all, or one for each.
func formatOf(codes []int16, i int) int16 {
	switch {
	case len(codes) == 0:
		return formatText
	case len(codes) == 1:
		return codes[0]
	case i < len(codes):
		return codes[i]
	}
	return formatText
}

// binaryText refuses a value in binary that holds text: 0A000. It would have to be taken apart
// to convert it.
func (s *charset) binaryText(oid types.OID) error {
	if !holdsText(oid) {
		return nil
	}
	return s.unsupported("type " + types.FormatType(types.T(oid)) + " in binary")
}

// binaryColumns does so for a result.
func (s *charset) binaryColumns(columns []Column) error {
	for i := 0; s != nil && i < len(columns); i++ {
		if columns[i].Format == formatBinary {
			if err := s.binaryText(columns[i].Type.OID); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *charset) unsupported(what string) error {
	return types.Errorf("0A000", "%s is not supported with client encoding %s", what, s.name).
		WithHint("Use the text format, or client encoding UTF8.")
}

func holdsText(oid types.OID) bool {
	if elem := types.ElemOf(oid); elem != 0 {
		oid = elem
	}
	switch oid {
	case types.JSONOID, types.JSONBOID, types.JSONPathOID, types.RecordOID, types.UnknownOID, types.CStringOID, types.ACLItemOID, types.PGNodeTreeOID,
		types.TSVectorOID, types.TSQueryOID, types.HstoreOID, types.LtreeOID, types.LqueryOID, types.LtxtqueryOID:
		return true
	}
	info := types.Lookup(oid)
	return types.IsUserDefined(oid) || info == nil || info.Category == 'S'
}

// mayBinary refuses parameters in binary that hold text; others mean the same in any encoding.
func (c *conn) mayBinary(ctx context.Context, m *pgproto3.Bind) error {
	if c.out.charset == nil || !slices.Contains(m.ParameterFormatCodes, formatBinary) {
		return nil
	}
	params, _, err := c.session.DescribeStatement(ctx, m.PreparedStatement)
	for i := 0; i < len(params) && err == nil; i++ {
		if formatOf(m.ParameterFormatCodes, i) == formatBinary {
			err = c.out.charset.binaryText(params[i])
		}
	}
	return err
}
