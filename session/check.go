package session

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// check gives the canonical form of a value for the setting: 22023 when it is none of its
// values, 0A000 when it is one of PostgreSQL's that Helios does not have.
func (s *setting) check(value string) (string, error) {
	if f, ok := specialChecks[s.name]; ok {
		return f(s, value)
	}
	switch s.kind {
	case "bool":
		return s.checkBool(value)
	case "integer":
		return s.checkNumber(value, true)
	case "real":
		return s.checkNumber(value, false)
	case "enum":
		return s.checkEnum(value)
	}
	return value, nil
}

func (s *setting) invalid(value string) *types.Error {
	return types.Errorf("22023", "invalid value for parameter \"%s\": \"%s\"", s.name, value)
}

func (s *setting) checkBool(value string) (string, error) {
	v := strings.ToLower(strings.TrimSpace(value))
	switch {
	case v == "":
	case v == "1" || v == "on" || strings.HasPrefix("true", v) || strings.HasPrefix("yes", v):
		return "on", nil
	case v == "0" || len(v) > 1 && strings.HasPrefix("off", v) || strings.HasPrefix("false", v) || strings.HasPrefix("no", v):
		return "off", nil
	}
	return "", types.Errorf("22023", "parameter \"%s\" requires a Boolean value", s.name)
}

// unlisted are values that PostgreSQL takes but does not name, and what they mean.
var unlisted = map[string]map[string]string{"client_min_messages": {"debug": "debug2", "info": "info"}}

func (s *setting) checkEnum(value string) (string, error) {
	v := strings.ToLower(value)
	if same, ok := unlisted[s.name][v]; ok {
		return same, nil
	}
	if slices.Contains(s.choices, v) {
		return v, nil
	}
	if b, err := s.checkBool(value); err == nil && slices.Contains(s.choices, b) {
		return b, nil
	}
	return "", s.invalid(value).WithHint("Available values: %s.", strings.Join(s.choices, ", "))
}

// factors give each unit in milliseconds or bytes.
var factors = map[string]map[string]float64{
	"ms":  {"us": 0.001, "ms": 1, "s": 1000, "min": 60e3, "h": 3600e3, "d": 86400e3},
	"kB":  {"B": 1.0 / 1024, "kB": 1, "MB": 1024, "GB": 1 << 20, "TB": 1 << 30},
	"8kB": {"B": 1.0 / 8192, "kB": 1.0 / 8, "MB": 128, "GB": 1 << 17, "TB": 1 << 27}, // pages
}

const (
	timeHint   = "Valid units for this parameter are \"us\", \"ms\", \"s\", \"min\", \"h\", and \"d\"."
	memoryHint = "Valid units for this parameter are \"B\", \"kB\", \"MB\", \"GB\", and \"TB\"."
)

func (s *setting) checkNumber(value string, whole bool) (string, error) {
	text := strings.TrimSpace(value)
	digits := len(text) - len(strings.TrimLeft(text, "+-0123456789.eE"))
	for digits > 0 && (text[digits-1] == 'e' || text[digits-1] == 'E') {
		digits--
	}
	n, err := strconv.ParseFloat(text[:digits], 64)
	if err != nil {
		return "", s.invalid(value)
	}
	if unit := strings.TrimSpace(text[digits:]); unit != "" {
		factor, ok := factors[s.unit][unit]
		switch {
		case ok:
			n *= factor
		case s.unit == "ms":
			return "", s.invalid(value).WithHint(timeHint)
		case s.unit == "kB" || s.unit == "8kB":
			return "", s.invalid(value).WithHint(memoryHint)
		default:
			return "", s.invalid(value)
		}
	}
	if whole {
		n = math.RoundToEven(n)
	}
	lowest, _ := strconv.ParseFloat(s.min, 64)
	highest, _ := strconv.ParseFloat(s.max, 64)
	if n < lowest || n > highest || math.IsNaN(n) {
		return "", s.outOfRange(n)
	}
	if whole {
		return strconv.FormatInt(int64(n), 10), nil
	}
	return strconv.FormatFloat(n, 'g', -1, 64), nil
}

func (s *setting) outOfRange(n float64) error {
	unit := ""
	if s.unit != "" {
		unit = " " + s.unit
	}
	return types.Errorf("22023", "%s%s is outside the valid range for parameter \"%s\" (%s .. %s)",
		strconv.FormatFloat(n, 'g', -1, 64), unit, s.name, s.min, s.max)
}

// unitSteps are the units that SHOW prints, largest first, in the setting's own.
var unitSteps = map[string][]struct {
	unit string
	n    int64
}{
	"ms": {{"d", 86400e3}, {"h", 3600e3}, {"min", 60e3}, {"s", 1000}, {"ms", 1}},
	"kB": {{"TB", 1 << 30}, {"GB", 1 << 20}, {"MB", 1024}, {"kB", 1}},
}

// withUnit prints a number with the largest unit that divides it, as SHOW does.
func (s *setting) withUnit(value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	if s.unit == "" || err != nil || n <= 0 {
		return value
	}
	unit := s.unit
	if unit == "8kB" {
		n, unit = 8*n, "kB"
	}
	for _, step := range unitSteps[unit] {
		if n%step.n == 0 {
			return strconv.FormatInt(n/step.n, 10) + step.unit
		}
	}
	return value
}

// specialChecks are the settings whose values need more than their type.
var specialChecks = map[string]func(*setting, string) (string, error){
	"client_encoding":             checkEncoding,
	"TimeZone":                    checkTimeZone,
	"search_path":                 checkSearchPath,
	"standard_conforming_strings": onlyNow,
	"transform_null_equals":       onlyNow,
	"transaction_timeout":         onlyZero,
	"array_nulls":                 onlyNow,

	"default_with_oids":             onlyNow,
	"temp_tablespaces":              checkTablespace,
	"quote_all_identifiers":         onlyNow,
	"lc_messages":                   onlyC,
	"lc_monetary":                   checkMonetary,
	"lc_numeric":                    onlyC,
	"lc_time":                       onlyC,
	"default_transaction_isolation": checkIsolation,
	"transaction_isolation":         checkIsolation,
	"default_tablespace":            checkTablespace,
	"default_table_access_method":   checkAccessMethod,
	"default_text_search_config":    checkSearchConfig,
	"application_name":              checkPrintable,
}

// onlyNow allows the default alone: PostgreSQL's other values would change what statements
// mean in a way that Helios does not have.
func onlyNow(s *setting, value string) (string, error) {
	checked, err := s.checkEnum(value)
	if s.kind == "bool" {
		checked, err = s.checkBool(value)
	}
	if err == nil && checked != s.boot {
		return "", types.Errorf("0A000", "parameter \"%s\" can only be \"%s\"", s.name, s.boot)
	}
	return checked, err
}

// onlyZero accepts transaction_timeout as the dump tools of PostgreSQL 17 and later set it.
func onlyZero(s *setting, value string) (string, error) {
	if amount, err := strconv.ParseFloat(strings.TrimRight(strings.TrimSpace(value), " dhimnsu"), 64); err != nil || amount != 0 {
		return "", types.Errorf("0A000", "parameter \"%s\" can only be \"0\"", s.name).
			WithHint("Use statement_timeout and idle_in_transaction_session_timeout.")
	}
	return "0", nil
}

func onlyC(s *setting, value string) (string, error) {
	switch value {
	case "", "C", "POSIX", "C.UTF-8", "en_US.UTF-8":
		return "C", nil
	}
	return "", s.invalid(value)
}

// checkMonetary keeps the one accepted locale that formats otherwise than C: it has a currency symbol.
func checkMonetary(s *setting, value string) (string, error) {
	if value == builtin.DollarLocale {
		return value, nil
	}
	return onlyC(s, value)
}

func checkEncoding(s *setting, value string) (string, error) {
	plain := strings.Map(func(r rune) rune { // as clean_encoding_name: asyncpg sends 'utf-8' with the quotes
		switch {
		case r >= 'A' && r <= 'Z':
			return r + 'a' - 'A'
		case r >= 'a' && r <= 'z' || r >= '0' && r <= '9':
			return r
		}
		return -1
	}, value)
	switch plain {
	case "utf8", "unicode":
		return "UTF8", nil
	case "sqlascii":
		return "SQL_ASCII", nil // no conversion: the bytes pass as they are
	}
	if name := encodingNames[plain]; pgwire.Converts(name) {
		return name, nil
	} else if name != "" {
		return "", types.Errorf("0A000", "client encoding %s is not supported", value).
			WithHint("Use UTF8. psql and other libpq clients read the encoding from the environment variable PGCLIENTENCODING.")
	}
	return "", s.invalid(value)
}

// encodingNames are PostgreSQL's encodings by their names without signs: "iso88591" is LATIN1.
var encodingNames = namesOfEncodings(`
	LATIN1 iso88591, LATIN2 iso88592, LATIN3 iso88593, LATIN4 iso88594, LATIN5 iso88599, LATIN6 iso885910, LATIN7 iso885913,
	LATIN8 iso885914, LATIN9 iso885915, LATIN10 iso885916, ISO_8859_5, ISO_8859_6, ISO_8859_7, ISO_8859_8,
	WIN1250 windows1250, WIN1251 windows1251 win, WIN1252 windows1252, WIN1253 windows1253, WIN1254 windows1254, WIN1255 windows1255,
	WIN1256 windows1256, WIN1257 windows1257, WIN1258 windows1258 abc tcvn tcvn5712 vscii, WIN866 windows866 alt, WIN874 windows874,
	KOI8R koi8, KOI8U, EUC_CN, EUC_JP, EUC_KR, EUC_TW, EUC_JIS_2004, MULE_INTERNAL, JOHAB, GB18030, SHIFT_JIS_2004 shiftjis2004,
	SJIS mskanji shiftjis win932 windows932, BIG5 win950 windows950, GBK win936 windows936, UHC win949 windows949`)

func namesOfEncodings(list string) map[string]string {
	out := map[string]string{}
	for names := range strings.SplitSeq(list, ",") {
		words := strings.Fields(names)
		for _, word := range words {
			out[strings.ToLower(strings.ReplaceAll(word, "_", ""))] = words[0]
		}
	}
	return out
}

// checkDateStyle completes a style that says only how dates print, or in which order they are
// read, by the one in force.
func (s *Session) checkDateStyle(decl *setting, value string) (string, error) {
	now, _ := s.values.get(decl.name)
	style, wrong, ok := types.ParseDateStyle(now).With(value)
	switch {
	case ok:
		return style.String(), nil
	case wrong == "":
		return "", decl.invalid(value).WithDetail("Conflicting \"datestyle\" specifications.")
	}
	return "", decl.invalid(value).WithDetail("Unrecognized key word: \"%s\".", wrong)
}

// checkTimeZone reads a number as hours east of Greenwich, as PostgreSQL does; every other
// offset is one of POSIX, which counts to the west.
func checkTimeZone(s *setting, value string) (string, error) {
	if hours, err := strconv.ParseFloat(value, 64); err == nil && math.Abs(hours) < 168 {
		return offsetZone(int64(hours * 3600)), nil
	}
	loc, err := types.LoadLocation(value)
	if err != nil {
		return "", s.invalid(value)
	}
	if name := loc.String(); strings.EqualFold(name, value) {
		return name, nil
	}
	return value, nil
}

func checkSearchPath(s *setting, value string) (string, error) {
	if _, err := splitNames(value); err != nil {
		return "", s.invalid(value).WithDetail("List syntax is invalid.")
	}
	return value, nil
}

func checkIsolation(s *setting, value string) (string, error) {
	v, err := s.checkEnum(value)
	if v == "read uncommitted" {
		return "read committed", nil
	}
	return v, err
}

func checkTablespace(s *setting, value string) (string, error) {
	if value == "" || value == "pg_default" {
		return value, nil
	}
	return "", s.invalid(value).WithDetail("Tablespace \"%s\" does not exist.", value)
}

func checkAccessMethod(s *setting, value string) (string, error) {
	if value == "heap" {
		return value, nil
	}
	return "", s.invalid(value).WithDetail("Table access method \"%s\" does not exist.", value)
}

// checkPrintable replaces what is not printable ASCII, as application_name does.
func checkPrintable(_ *setting, value string) (string, error) {
	clean := []byte(value)
	for i, c := range clean {
		if c < 32 || c > 126 {
			clean[i] = '?'
		}
	}
	return types.TruncateName(string(clean)), nil
}

// checkSearchConfig accepts the name of a text search configuration, and qualifies it.
func checkSearchConfig(s *setting, value string) (string, error) {
	regconfig := types.T(types.RegconfigOID)
	v, err := types.ParseText(regconfig, value, nil)
	if err != nil || !slices.ContainsFunc(types.TSObjects(regconfig.OID), func(o types.TSObject) bool { return int64(o.OID) == v.AsInt() }) {
		return "", types.Errorf("22023", "invalid value for parameter \"%s\": \"%s\"", s.name, value)
	}
	return "pg_catalog." + types.ToText(regconfig, v), nil
}
