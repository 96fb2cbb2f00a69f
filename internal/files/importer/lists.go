package importer

import (
	"cmp"
	"encoding/json"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// lists is what a column's lists of numbers show. It is the evidence on which they become vectors.
type lists struct {
	dims  map[int]int // how many have each length, other than 0
	empty int64       // the line of the first empty one, or 0

	fractions bool // some element is no integer
	negative  bool
	large     bool // some element is beyond those of embeddings
	rounded   bool // some element has more digits than a 32-bit float, or is no finite number
	coarse    bool // some element would lose digits before its point
	loose     bool // some list is not JSON
	quoted    bool // some list is a string of a format that has lists
}

// The shape of embeddings: long lists of small numbers.
const (
	embeddingDimsMin    = 32
	embeddingElementMax = 1000
)

func (l *lists) count(dims int, line int64) {
	if dims == 0 {
		l.empty = cmp.Or(l.empty, line)
		return
	} else if l.dims == nil {
		l.dims = map[int]int{}
	}
	l.dims[dims]++
}

func (l *lists) addFloats(list []float32, line int64) {
	l.fractions = true
	l.count(len(list), line)
}

// add takes a value that may be a list of numbers, and returns "vector" if it is one, or else "".
func (l *lists) add(at sighting, isJSON bool) string {
	text := at.text
	if !isJSON {
		text = readVector(text)
	}
	if len(text) < 2 || text[0] != '[' || text[len(text)-1] != ']' || at.text == "{}" {
		return ""
	}
	next, dims := *l, 0
	if elements := strings.TrimSpace(text[1 : len(text)-1]); elements != "" {
		for element := range strings.SplitSeq(elements, ",") {
			if dims++; !next.addElement(strings.TrimSpace(element)) {
				return ""
			}
		}
	}
	*l = next
	l.loose = l.loose || !isJSON && !json.Valid([]byte(at.text))
	l.count(dims, at.line)
	return "vector"
}

func (l *lists) addElement(text string) bool {
	x, err := strconv.ParseFloat(text, 64)
	switch size := math.Abs(x); {
	case text == "null" || text == `"NaN"` || text == `"Infinity"` || text == `"-Infinity"` || err == nil && math.IsNaN(x-x):
		l.rounded = true
	case err != nil:
		return false
	default:
		l.fractions, l.negative, l.large = l.fractions || !isWhole(text), l.negative || x < 0, l.large || size > embeddingElementMax
		if (!l.rounded || size >= float32WholeMax) && !floatHolds(text, 32) {
			l.rounded, l.coarse = true, l.coarse || size >= float32WholeMax
		}
	}
	return true
}

// merge adds the lists of another file.
func (l *lists) merge(other lists) {
	if l.dims == nil {
		l.dims = map[int]int{}
	}
	for dims, n := range other.dims {
		l.dims[dims] += n
	}
	l.empty = cmp.Or(l.empty, other.empty)
	l.fractions, l.negative, l.large = l.fractions || other.fractions, l.negative || other.negative, l.large || other.large
	l.rounded, l.coarse = l.rounded || other.rounded, l.coarse || other.coarse
	l.loose, l.quoted = l.loose || other.loose, l.quoted || other.quoted
}

// usualDims returns the length that more than a share of the lists have, or 0. The share is at least half.
func (l *lists) usualDims(share float64) int {
	all := 0
	for _, n := range l.dims {
		all += n
	}
	for dims, n := range l.dims {
		if float64(n) > share*float64(all) {
			return dims
		}
	}
	return 0
}

// vectorName matches the names of embeddings, but not member_ids, vector_id or embedded_at.
var vectorName = regexp.MustCompile(`(?:(?:^|_)(?:emb|embs|embed|embeds|vec|vecs)|embeddings?|vectors?)(?:\d*|_.*)$`)

var otherName = regexp.MustCompile(`_(?:ids?|index|indices|idx|dims?|shape|size|model|name|type|at)$`)

func namesVectors(column string) bool {
	return vectorName.MatchString(column) && !otherName.MatchString(column)
}

// evidence says why the lists of a column are vectors, or returns "".
func (l *lists) evidence(column string) string {
	switch {
	case l.coarse:
	case namesVectors(column):
		return "its name says so"
	case !l.fractions || l.quoted:
	case len(l.dims) == 1 && l.empty == 0 && !l.rounded:
		return "its lists have one length, and lose no digit"
	case l.usualDims(0.9) >= embeddingDimsMin && !l.large && (l.negative || !l.rounded):
		return "it has long lists of small fractions"
	}
	return ""
}
