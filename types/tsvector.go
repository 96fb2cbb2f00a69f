package types

import (
	"encoding/binary"
	"slices"
	"sort"
	"strconv"
	"strings"
)

// PostgreSQL's limits on text search values.
const (
	MaxTSPosition    = 1<<14 - 1 // larger positions are stored as this one
	MaxLexemeBytes   = 1<<11 - 2
	maxTSPositions   = 256 // per lexeme
	maxTSVectorBytes = 1<<20 - 1
)

// TSPosition is an occurrence of a lexeme: its position in the upper 14 bits, and its weight, from
// 0 for D to 3 for A, in the lower two.
type TSPosition uint16

// NewTSPosition returns an occurrence. It clamps the position to MaxTSPosition.
func NewTSPosition(position, weight int) TSPosition {
	return TSPosition(min(position, MaxTSPosition)<<2 | weight)
}

// Position returns the position, which counts words from 1.
func (p TSPosition) Position() int { return int(p >> 2) }

// Weight returns the weight, from 0 for D to 3 for A.
func (p TSPosition) Weight() int { return int(p & 3) }

// TSPositions is the encoded, ascending list of a lexeme's occurrences.
type TSPositions string

// Len returns the number of occurrences.
func (p TSPositions) Len() int { return len(p) / 2 }

// At returns occurrence number i.
func (p TSPositions) At(i int) TSPosition { return ^(TSPosition(p[2*i])<<8 | TSPosition(p[2*i+1])) }

// Lexeme is a normalized word with its occurrences, which a stripped tsvector lacks.
type Lexeme struct {
	Word      string
	Positions []TSPosition
}

// TSVector is an encoded tsvector, which is searched without decoding. Its byte order is
// PostgreSQL's order of tsvectors; docs/format/search.md has the layout.
type TSVector string

const tsVectorHeaderBytes = 6

// AsTSVector returns the value of type tsvector.
func (v Value) AsTSVector() TSVector { return TSVector(v.AsText()) }

func (v TSVector) uint24(at int) int { return int(v[at])<<16 | int(v[at+1])<<8 | int(v[at+2]) }

func appendUint24(dst []byte, n int) []byte { return append(dst, byte(n>>16), byte(n>>8), byte(n)) }

// Len returns the number of lexemes.
func (v TSVector) Len() int { return v.uint24(3) }

// At returns lexeme number i. Lexemes are in byte order.
func (v TSVector) At(i int) (word string, positions TSPositions) {
	entry := string(v[v.uint24(len(v)-3*(v.Len()-i)):])
	end := 1 + strings.IndexByte(entry[1:], 0)
	if entry[0] == 0 {
		positions = TSPositions(entry[end+2:][:2*(maxTSPositions-int(entry[end+1]))])
	}
	return entry[1:end], positions
}

// Search returns the number of the first lexeme that is not less than word.
func (v TSVector) Search(word string) int {
	return sort.Search(v.Len(), func(i int) bool {
		w, _ := v.At(i)
		return w >= word
	})
}

// Lexemes returns a decoded copy of the lexemes.
func (v TSVector) Lexemes() []Lexeme {
	out := make([]Lexeme, v.Len())
	for i := range out {
		word, positions := v.At(i)
		out[i].Word = word
		for j := range positions.Len() {
			out[i].Positions = append(out[i].Positions, positions.At(j))
		}
	}
	return out
}

// NewTSVector returns the tsvector of lexemes in any order, and merges duplicates. It reorders its
// argument. A vector that exceeds PostgreSQL's limits is SQLSTATE 54000.
func NewTSVector(lexemes []Lexeme) (Value, error) {
	lexemes = mergeLexemes(lexemes)
	size, own := 0, tsVectorHeaderBytes // size is that of PostgreSQL's layout, by which it sorts
	for _, l := range lexemes {
		if len(l.Word) > MaxLexemeBytes {
			return Null, Errorf("54000", "word is too long (%d bytes, max %d bytes)", len(l.Word), MaxLexemeBytes)
		}
		if size += len(l.Word); len(l.Positions) > 0 {
			size += size%2 + 2 + 2*len(l.Positions)
		}
		own += len(l.Word) + 6 + 2*len(l.Positions)
	}
	if size > maxTSVectorBytes {
		return Null, Errorf("54000", "string is too long for tsvector (%d bytes, max %d bytes)", size, maxTSVectorBytes)
	}
	b := appendUint24(appendUint24(make([]byte, 0, own), size+4*len(lexemes)), len(lexemes))
	offsets := make([]byte, 0, 3*len(lexemes))
	for _, l := range lexemes {
		offsets = appendUint24(offsets, len(b))
		if len(l.Positions) == 0 {
			b = append(append(append(b, 1), l.Word...), 0)
			continue
		}
		b = append(append(append(b, 0), l.Word...), 0, byte(maxTSPositions-len(l.Positions)))
		for _, p := range l.Positions {
			b = binary.BigEndian.AppendUint16(b, uint16(^p))
		}
	}
	return Bytes(append(b, offsets...)), nil
}

// TSVectorBuilder assembles short-lived tsvectors from the encoded parts of others without
// allocating. They serve for matching and ranking; they must not be compared or stored.
type TSVectorBuilder struct{ buf, offsets []byte }

// Add appends a lexeme, which must be greater than the previous one.
func (b *TSVectorBuilder) Add(word string, positions TSPositions) {
	if len(b.offsets) == 0 {
		b.buf = append(b.buf[:0], make([]byte, tsVectorHeaderBytes)...)
	}
	if b.offsets = appendUint24(b.offsets, len(b.buf)); positions == "" {
		b.buf = append(append(append(b.buf, 1), word...), 0)
		return
	}
	b.buf = append(append(append(append(b.buf, 0), word...), 0, byte(maxTSPositions-positions.Len())), positions...)
}

// Finish returns the vector, which is valid until the builder is used again.
func (b *TSVectorBuilder) Finish() Value {
	if len(b.offsets) == 0 {
		return Bytes(make([]byte, tsVectorHeaderBytes))
	}
	appendUint24(b.buf[:3], len(b.offsets)/3)
	b.buf, b.offsets = append(b.buf, b.offsets...), b.offsets[:0]
	return Bytes(b.buf)
}

// mergeLexemes sorts lexemes and their positions. Of equal positions it keeps the highest weight.
func mergeLexemes(lexemes []Lexeme) []Lexeme {
	slices.SortFunc(lexemes, func(a, b Lexeme) int { return strings.Compare(a.Word, b.Word) })
	out := lexemes[:0]
	for _, l := range lexemes {
		if n := len(out) - 1; n >= 0 && out[n].Word == l.Word {
			out[n].Positions = append(out[n].Positions, l.Positions...)
		} else {
			out = append(out, Lexeme{l.Word, slices.Clip(l.Positions)})
		}
	}
	for i, l := range out {
		slices.Sort(l.Positions)
		kept := l.Positions[:0]
		for _, p := range l.Positions {
			if n := len(kept) - 1; n >= 0 && kept[n].Position() == p.Position() {
				kept[n] = p
			} else if len(kept) < maxTSPositions {
				kept = append(kept, p)
			}
		}
		out[i].Positions = kept
	}
	return out
}

func appendTSVector(dst []byte, v TSVector) []byte {
	for i := range v.Len() {
		if i > 0 {
			dst = append(dst, ' ')
		}
		word, positions := v.At(i)
		dst = appendLexeme(dst, word)
		separator := byte(':')
		for j := range positions.Len() {
			p := positions.At(j)
			dst, separator = strconv.AppendInt(append(dst, separator), int64(p.Position()), 10), ','
			if p.Weight() != 0 {
				dst = append(dst, byte('D'-p.Weight()))
			}
		}
	}
	return dst
}

func appendLexeme(dst []byte, word string) []byte {
	dst = append(dst, '\'')
	for i := range len(word) {
		if c := word[i]; c == '\'' || c == '\\' {
			dst = append(dst, c)
		}
		dst = append(dst, word[i])
	}
	return append(dst, '\'')
}

// tsScanner reads the text form of a tsvector or tsquery.
type tsScanner struct {
	kind  string // the type's name
	input string
	rest  string
}

func (s *tsScanner) syntaxError() error {
	return Errorf("42601", "syntax error in %s: \"%s\"", s.kind, s.input)
}

// peek returns the next byte, or 0 at the end.
func (s *tsScanner) peek() byte {
	if s.rest == "" {
		return 0
	}
	return s.rest[0]
}

func (s *tsScanner) accept(c byte) bool {
	if s.peek() != c {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

func (s *tsScanner) skipSpace() {
	for isSpace(s.peek()) {
		s.rest = s.rest[1:]
	}
}

// number reads digits. It saturates, so that a caller's range check sees every overflow.
func (s *tsScanner) number() (n int, ok bool) {
	for ; s.peek() >= '0' && s.peek() <= '9'; s.rest = s.rest[1:] {
		n, ok = min(10*n+int(s.rest[0]-'0'), 1<<24), true
	}
	return n, ok
}

// word reads a quoted word, or a bare one that ends before white space or one of delimiters.
func (s *tsScanner) word(delimiters string) (string, error) {
	var word []byte
	for quoted := s.accept('\''); ; s.rest = s.rest[1:] {
		c := s.peek()
		if s.accept('\\') {
			if c = s.peek(); c == 0 {
				return "", Errorf("42601", "there is no escaped character: \"%s\"", s.input)
			}
		} else if quoted && c == 0 {
			return "", s.syntaxError()
		} else if quoted && s.accept('\'') && s.peek() != '\'' {
			break
		} else if !quoted && (c == 0 || isSpace(c) || strings.IndexByte(delimiters, c) >= 0 && (c != ':' || word != nil)) {
			break
		}
		word = append(word, c)
	}
	if word == nil {
		return "", s.syntaxError()
	}
	return string(word), nil
}

func parseTSVector(text string) (Value, error) {
	s := tsScanner{kind: "tsvector", input: text, rest: text}
	words := 0
	for range strings.FieldsSeq(text) {
		words++
	}
	lexemes := make([]Lexeme, 0, words) // growing it would leave five times its size as garbage
	for s.skipSpace(); s.rest != ""; s.skipSpace() {
		word, err := s.word(":")
		if err != nil {
			return Null, err
		}
		l := Lexeme{Word: word}
		for more := s.accept(':'); more; more = s.accept(',') {
			p, err := s.position()
			if err != nil {
				return Null, err
			}
			l.Positions = append(l.Positions, p)
		}
		lexemes = append(lexemes, l)
	}
	return NewTSVector(lexemes)
}

// position reads a position and its optional weight.
func (s *tsScanner) position() (TSPosition, error) {
	n, ok := s.number()
	if !ok {
		return 0, s.syntaxError()
	}
	if n == 0 {
		return 0, Errorf("42601", "wrong position info in tsvector: \"%s\"", s.input)
	}
	weight := 0
	for c := s.peek(); c != 0 && c != ',' && !isSpace(c); c = s.peek() {
		w := strings.IndexByte("dcbaDCBA   *", c)
		if w >= 0 && weight == 0 {
			weight = w % 4
		} else if c < '0' || c > '9' {
			return 0, s.syntaxError()
		}
		s.rest = s.rest[1:]
	}
	return NewTSPosition(n, weight), nil
}

func appendTSVectorBinary(dst []byte, v TSVector) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(v.Len()))
	for i := range v.Len() {
		word, positions := v.At(i)
		dst = binary.BigEndian.AppendUint16(append(append(dst, word...), 0), uint16(positions.Len()))
		for j := range positions.Len() {
			p := positions.At(j)
			dst = binary.BigEndian.AppendUint16(dst, uint16(p.Weight()<<14|p.Position()))
		}
	}
	return dst
}

func parseTSVectorBinary(b []byte) (Value, error) {
	r := wireReader{rest: string(b)}
	const reservedMax = 1024 // the count is not checked yet
	n := r.uint(4)
	lexemes := make([]Lexeme, 0, min(n, reservedMax))
	positions := make([]TSPosition, 0, 2*cap(lexemes))
	for ; n > 0 && !r.failed; n-- {
		word, first := r.cstring(), len(positions)
		for k := r.uint(2); k > 0 && !r.failed; k-- {
			p := r.uint(2)
			positions = append(positions, NewTSPosition(max(1, p&MaxTSPosition), p>>14)) // text input refuses position 0
		}
		lexemes = append(lexemes, Lexeme{word, slices.Clip(positions[first:])})
	}
	if !r.done() {
		return Null, errBinary("tsvector")
	}
	return NewTSVector(lexemes)
}
