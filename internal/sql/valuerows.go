package sql

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// ORMs and dumps load tables by INSERT with thousands of rows of constants. The way of each constant
// through PostgreSQL's parser and protobuf costs more than storing it, so such rows are read here. The
// parser still gets the statement, with spaces in place of all rows but the first and the last. Only if
// it finds these two where rowScanner did are the others put between them.

const (
	// A text needs so many bytes and rows to gain from that.
	valueRowsBytesMin = 1 << 10
	valueRowsMin      = 4
	// valuesWithin is how far into a text the first row may begin.
	valuesWithin = 8 << 10
	castTypesMax = 64
)

// parseValueRows is parseLong for a text whose first VALUES has rows of constants. It returns nil for any
// other text, and for one with an error.
func parseValueRows(text string) []Parsed {
	if len(text) < valueRowsBytesMin {
		return nil
	}
	first := firstRow(text[:min(len(text), valuesWithin)])
	if first < 0 || len(text) > freeLength && checkRuns(text, tokensMax) != nil {
		return nil
	}
	rows, from, to := (&rowScanner{text: text, at: first}).rows()
	if len(rows) < valueRowsMin {
		return nil
	}
	blanked := text[:from] + strings.Repeat(" ", to-from) + text[to:]
	if guard(blanked) != nil {
		return nil
	}
	parsed, err := parseLong(blanked)
	i := slices.IndexFunc(parsed, func(p Parsed) bool { return p.Offset <= first && to < p.Offset+len(p.Text) })
	if err != nil || i < 0 {
		return nil
	}
	p := &parsed[i]
	moveRows(rows, -p.Offset)
	list := valuesWith(p.Statement, rows[0], rows[len(rows)-1])
	if list == nil {
		return nil
	}
	list.Values, p.Text = append(rows, list.Values[2:]...), text[p.Offset:p.Offset+len(p.Text)]
	return parsed
}

// firstRow returns the offset of the first bracket that follows the word VALUES, or -1.
func firstRow(text string) int {
	const word = "values"
	for at := 0; ; at++ {
		n := strings.IndexByte(text[at:], '(')
		if n < 0 {
			return -1
		}
		before := strings.TrimRight(text[at:at+n], " \n\t\r")
		if at += n; strings.EqualFold(before[max(len(before)-len(word), 0):], word) {
			return at
		}
	}
}

// valuesWith returns the only VALUES list that begins with two rows, positions included. Definitions have
// none, since they may keep parts of their text.
func valuesWith(stmt Statement, first, second []Expr) *Select {
	var found []*Select
	switch stmt.(type) {
	case *Select, *Insert, *Update, *Delete, *Merge:
		Inspect(stmt, func(n any) bool {
			if q, ok := n.(*Select); ok && len(q.Values) >= 2 && reflect.DeepEqual(q.Values[:2], [][]Expr{first, second}) {
				found = append(found, q)
			}
			return true
		})
	}
	if len(found) != 1 {
		return nil
	}
	return found[0]
}

func moveRows(rows [][]Expr, by int) {
	if by == 0 {
		return
	}
	for _, row := range rows {
		for _, e := range row {
			if cast, ok := e.(*Cast); ok {
				cast.Arg.(mover).move(by)
				cast.Type.At.move(by)
			}
			e.(mover).move(by)
		}
	}
}

// rowScanner reads rows of numbers, plain strings, parameters, NULL, TRUE, FALSE and DEFAULT. A value may
// be cast to a type whose name is one word. Its methods return nil at anything else.
type rowScanner struct {
	text  string
	at    int
	types map[string]Name // by the word as written
}

// rows reads as many rows as it can. The text between from and to holds all but the first and the last.
func (s *rowScanner) rows() (rows [][]Expr, from, to int) {
	for width, end := 0, 0; ; end = s.at {
		if len(rows) > 0 && !s.take(',') {
			return rows, from, to
		}
		row := s.row(width)
		if row == nil {
			return rows, from, to
		}
		if rows, width, to = append(rows, row), len(row), end; len(rows) == 1 {
			from = s.at
		}
	}
}

func (s *rowScanner) row(width int) []Expr {
	if !s.take('(') {
		return nil
	}
	for row := make([]Expr, 0, width); ; {
		e := s.value()
		if e == nil {
			return nil
		}
		if row = append(row, e); s.take(')') {
			return row
		}
		if !s.take(',') {
			return nil
		}
	}
}

// take passes over white space and c, if that comes next.
func (s *rowScanner) take(c byte) bool {
	s.span(isSpace)
	return s.takeAny(string(c))
}

// takeAny passes over the next byte if it is one of some.
func (s *rowScanner) takeAny(some string) bool {
	if s.at == len(s.text) || strings.IndexByte(some, s.text[s.at]) < 0 {
		return false
	}
	s.at++
	return true
}

// span passes over the bytes of a class, and returns them.
func (s *rowScanner) span(class func(byte) bool) string {
	from := s.at
	for s.at < len(s.text) && class(s.text[s.at]) {
		s.at++
	}
	return s.text[from:s.at]
}

func isSpace(c byte) bool { return c == ' ' || c == '\n' || c == '\t' || c == '\r' }

func (s *rowScanner) value() Expr {
	s.span(isSpace)
	from := s.at
	e := s.constant()
	if e == nil || !strings.HasPrefix(s.text[s.at:], "::") {
		return e
	}
	cast := &Cast{Arg: e, At: At(s.at), Type: TypeName{At: At(s.at + len("::"))}}
	s.at += len("::")
	if cast.Type.Name = s.typeName(s.span(isNameByte)); cast.Type.Name == nil || s.text[from] == '-' { // a cast binds before the sign
		return nil
	}
	return cast
}

// typeName asks the parser, which renames the types of the SQL standard.
func (s *rowScanner) typeName(word string) Name {
	name, known := s.types[word]
	if known || len(s.types) == castTypesMax {
		return slices.Clone(name)
	}
	e, _ := ParseExpr("NULL::" + word)
	cast, ok := e.(*Cast)
	if !ok || len(cast.Type.Mods) > 0 {
		return nil
	}
	if s.types == nil {
		s.types = map[string]Name{}
	}
	s.types[word] = slices.Clone(cast.Type.Name)
	return cast.Type.Name
}

func (s *rowScanner) constant() Expr {
	at := At(s.at)
	switch {
	case s.takeAny("'"):
		return s.quoted(at)
	case s.takeAny("$"):
		if n, err := strconv.ParseInt(s.span(isDigit), 10, 32); err == nil {
			return &Param{N: int(n), At: at}
		}
		return nil
	case s.takeAny("-0123456789"):
		return s.number(at)
	}
	switch word := strings.Map(lowerASCII, s.span(isNameByte)); word {
	case "null":
		return &Literal{Kind: 'n', At: at}
	case "true", "false":
		return &Literal{Kind: 'b', Text: word, At: at}
	case "default":
		if !strings.HasPrefix(s.text[s.at:], "::") {
			return &Default{At: at}
		}
	}
	return nil
}

// quoted reads the rest of a string. It is copied, or a stored value could keep the whole text in memory.
func (s *rowScanner) quoted(at At) Expr {
	for from := s.at; ; {
		n := strings.IndexByte(s.text[s.at:], '\'')
		if n < 0 {
			return nil
		}
		if s.at += n + 1; !s.takeAny("'") {
			return &Literal{Kind: 's', Text: strings.Clone(strings.ReplaceAll(s.text[from:s.at-1], "''", "'")), At: at}
		}
	}
}

// number reads the rest of a decimal number.
func (s *rowScanner) number(at At) Expr {
	if s.span(isDigit); !isDigit(s.text[s.at-1]) {
		return nil
	}
	whole := s.at
	if s.takeAny(".") && s.span(isDigit) == "" {
		return nil
	}
	if s.takeAny("eE") {
		if s.takeAny("+-"); s.span(isDigit) == "" {
			return nil
		}
	}
	text := s.text[at:s.at]
	if s.at > whole {
		return &Literal{Kind: 'f', Text: text, At: at}
	}
	if i, err := strconv.ParseInt(text, 10, 32); err == nil {
		return &Literal{Kind: 'i', Text: strconv.FormatInt(i, 10), At: at}
	}
	return number(text, at)
}
