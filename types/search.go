package types

import (
	"strings"
	"unicode/utf8"

	"github.com/heliosdb/helios/internal/base/unicode15"
)

// The types of text search, with PostgreSQL's OIDs, and those of extensions, with Helios's own.
const (
	TSVectorOID      OID = 3614
	TSQueryOID       OID = 3615
	RegconfigOID     OID = 3734
	RegdictionaryOID OID = 3769
	CITextOID        OID = 14200
	HstoreOID        OID = 14400
)

// CIText returns a value of type citext, which compares, sorts and hashes as its lower case.
func CIText(s string) Value {
	v := Text(s)
	v.kind = KindCIText
	return v
}

// compareFolded compares the lower case of two strings without allocating.
func compareFolded(a, b string) int {
	for a != "" && b != "" {
		x, n := utf8.DecodeRuneInString(a)
		y, m := utf8.DecodeRuneInString(b)
		if x, y = unicode15.ToLower(x), unicode15.ToLower(y); x != y {
			return compareBools(x > y, x < y)
		}
		a, b = a[n:], b[m:]
	}
	return compareBools(a != "", b != "")
}

// TSObject is a built-in text search configuration or dictionary.
type TSObject struct {
	OID  OID
	Name string
}

// tsLanguages are PostgreSQL's Snowball languages in the order of their OIDs.
var tsLanguages = strings.Fields(`arabic armenian basque catalan danish dutch english finnish french german greek
	hindi hungarian indonesian irish italian lithuanian nepali norwegian portuguese romanian russian serbian spanish
	swedish tamil turkish yiddish`)

var tsObjects = func() map[OID][]TSObject {
	configs, dictionaries := []TSObject{{3748, "simple"}}, []TSObject{{3765, "simple"}}
	for i, language := range tsLanguages {
		dictionaries = append(dictionaries, TSObject{OID(13151 + 2*i), language + "_stem"})
		configs = append(configs, TSObject{OID(13152 + 2*i), language})
	}
	return map[OID][]TSObject{
		RegconfigOID:     append(configs, TSObject{13302, "cjk"}),
		RegdictionaryOID: append(dictionaries, TSObject{13301, "cjk_bigram"}, TSObject{14100, "unaccent"}),
	}
}()

// TSObjects returns the built-in objects that regconfig or regdictionary can name; read only. This package
// reads and prints those of users by number.
func TSObjects(regType OID) []TSObject { return tsObjects[regType] }

func parseTSObject(regType OID, s string) (Value, error) {
	if s == "-" || s != "" && s[0] >= '0' && s[0] <= '9' {
		return parseOID(RegclassOID, s)
	}
	schema, name, qualified := strings.Cut(trimSpace(s), ".")
	if !qualified {
		schema, name = "pg_catalog", schema
	}
	fold := func(part string) string {
		if strings.HasPrefix(part, `"`) {
			return strings.Trim(part, `"`)
		}
		return strings.ToLower(part)
	}
	for _, o := range tsObjects[regType] {
		if o.Name == fold(name) && (fold(schema) == "pg_catalog" || o.Name == "unaccent") { // an extension can be in any schema
			return Int(int64(o.OID)), nil
		}
	}
	kind := "configuration"
	if regType == RegdictionaryOID {
		kind = "dictionary"
	}
	return Null, Errorf("42704", "text search %s \"%s\" does not exist", kind, s)
}

func appendTSObject(dst []byte, regType OID, oid int64) []byte {
	for _, o := range tsObjects[regType] {
		if int64(o.OID) == oid {
			return append(dst, o.Name...)
		}
	}
	return appendIntText(dst, RegclassOID, oid)
}

// parseSearchText reads the text form of a tsvector, tsquery, citext or hstore.
func parseSearchText(oid OID, s string) (Value, error) {
	if err := CheckUTF8(s); err != nil {
		return Null, err
	}
	switch oid {
	case TSVectorOID:
		return parseTSVector(s)
	case CITextOID:
		return CIText(s), nil
	case HstoreOID:
		return parseHstore(s)
	}
	q, err := ParseTSQuery(s)
	if err != nil {
		return Null, err
	}
	return q.Value()
}

// wireReader consumes a value in binary format. After a failure it returns zeros.
type wireReader struct {
	rest   string
	failed bool
}

func (r *wireReader) take(n int) (s string) {
	if r.failed = r.failed || n > len(r.rest); !r.failed {
		s, r.rest = r.rest[:n], r.rest[n:]
	}
	return s
}

// uint reads a big-endian integer of the given number of bytes.
func (r *wireReader) uint(width int) (n int) {
	for _, c := range []byte(r.take(width)) {
		n = n<<8 | int(c)
	}
	return n
}

// cstring reads UTF-8 text that is not empty and ends with a zero byte.
func (r *wireReader) cstring() string {
	s, rest, found := strings.Cut(r.rest, "\x00")
	r.rest, r.failed = rest, r.failed || !found || s == "" || !utf8.ValidString(s)
	return s
}

func (r *wireReader) done() bool { return !r.failed && r.rest == "" }
