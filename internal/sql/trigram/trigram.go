// Package trigram implements the similarity measures of the extension pg_trgm, and finds the
// trigrams that a text must have to match a pattern.
package trigram

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/heliosdb/helios/internal/base/unicode15"
)

// Trigram is three bytes: three ASCII characters, or the checksum by which PostgreSQL abbreviates
// three characters that take more.
type Trigram [3]byte

// String returns the trigram as show_trgm prints it.
func (t Trigram) String() string {
	for _, c := range t {
		if c != ' ' && (c > unicode.MaxASCII || !inWord(rune(c))) {
			return fmt.Sprintf("0x%x", t[:])
		}
	}
	return string(t[:])
}

// inWord reports whether r is alphanumeric in the locale C.UTF-8.
func inWord(r rune) bool {
	return unicode15.IsAlnum(r)
}

// compare orders trigrams by signed bytes, as PostgreSQL does.
func compare(a, b Trigram) int {
	return cmp.Or(cmp.Compare(int8(a[0]), int8(b[0])), cmp.Compare(int8(a[1]), int8(b[1])), cmp.Compare(int8(a[2]), int8(b[2])))
}

// appendRuns appends the trigrams of a word that is already padded.
func appendRuns(dst []Trigram, word []rune) []Trigram {
	for i := 0; i+3 <= len(word); i++ {
		a, b, c := unicode15.ToLower(word[i]), unicode15.ToLower(word[i+1]), unicode15.ToLower(word[i+2])
		if a|b|c <= unicode.MaxASCII {
			dst = append(dst, Trigram{byte(a), byte(b), byte(c)})
		} else {
			dst = append(dst, abbreviate(string([]rune{a, b, c})))
		}
	}
	return dst
}

// words returns the trigrams of a text in order. starts has the index of each word's first trigram.
func words(text string) (list []Trigram, starts []int) {
	var padded []rune
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return !inWord(r) }) {
		padded = append(padded[:0], ' ', ' ')
		for _, r := range word {
			padded = append(padded, r)
		}
		starts = append(starts, len(list))
		list = appendRuns(list, append(padded, ' '))
	}
	return list, starts
}

func distinct(list []Trigram) []Trigram {
	slices.SortFunc(list, compare)
	return slices.Compact(list)
}

// Of returns the sorted set of a text's trigrams.
func Of(text string) []Trigram {
	list, _ := words(text)
	return distinct(list)
}

func jaccard(shared, a, b int) float32 {
	if shared == 0 {
		return 0
	}
	return float32(shared) / float32(a+b-shared)
}

// Similarity returns the share of trigrams that two texts have in common.
func Similarity(a, b string) float32 {
	x, y, shared := Of(a), Of(b), 0
	for _, t := range x {
		if _, found := slices.BinarySearchFunc(y, t, compare); found {
			shared++
		}
	}
	return jaccard(shared, len(x), len(y))
}

// extent is a range of a text's trigrams that is compared with a set of wanted ones.
type extent struct {
	first, size, shared int // size and shared count distinct trigrams
}

// WordSimilarity returns the greatest similarity between a and a stretch of b, which with strict
// consists of whole words. Like PostgreSQL it searches greedily: for each end of the stretch it
// only moves the beginning forward.
func WordSimilarity(ctx context.Context, a, b string, strict bool) (float32, error) {
	wanted := map[Trigram]int{}
	for _, t := range Of(a) {
		wanted[t] = 1
	}
	list, starts := words(b)
	boundary := make([]bool, len(list)+1)
	for _, i := range append(starts, len(list)) {
		boundary[i] = true
	}
	var e extent
	best, last := float32(0), map[Trigram]int{} // last has the last index of each trigram of e
	for i, t := range list {
		if !strict && len(last) == 0 {
			if e.first = i; wanted[t] == 0 {
				continue
			}
		}
		if _, seen := last[t]; !seen {
			e.size, e.shared = e.size+1, e.shared+wanted[t]
		}
		if last[t] = i; strict && !boundary[i+1] || !strict && wanted[t] == 0 {
			continue
		}
		if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
		from, similarity := e.first, jaccard(e.shared, len(wanted), e.size)
		for shorter := e; shorter.first <= i; shorter.first++ {
			if s := jaccard(shorter.shared, len(wanted), shorter.size); s > similarity && (!strict || boundary[shorter.first]) {
				e, similarity = shorter, s
			}
			if dropped := list[shorter.first]; last[dropped] == shorter.first {
				shorter.size, shorter.shared = shorter.size-1, shorter.shared-wanted[dropped]
			}
		}
		for ; from < e.first; from++ {
			if last[list[from]] == from {
				delete(last, list[from])
			}
		}
		best = max(best, similarity)
	}
	return best, nil
}

// Wildcard stands for unknown text in the argument of OfPattern.
const Wildcard = -1

// OfPattern returns trigrams that every text has which matches a sequence of characters and
// wildcards from its beginning to its end, in any case.
func OfPattern(pattern []rune) []Trigram {
	var list []Trigram
	word := []rune{' ', ' '}
	for _, r := range append(slices.Clip(pattern), ' ') {
		switch {
		case r == Wildcard:
			list, word = appendRuns(list, word), word[:0]
		case inWord(r):
			word = append(word, r)
		default:
			if len(word) > 0 && word[len(word)-1] != ' ' {
				list = appendRuns(list, append(word, ' '))
			}
			word = append(word[:0], ' ', ' ')
		}
	}
	return distinct(list)
}

// OfLike returns trigrams that every text has which matches a pattern of LIKE or ILIKE.
func OfLike(pattern string) []Trigram {
	var runes []rune
	escaped := false
	for _, r := range pattern {
		switch {
		case escaped:
			escaped = false
		case r == '\\':
			escaped = true
			continue
		case r == '%' || r == '_':
			r = Wildcard
		}
		runes = append(runes, r)
	}
	return OfPattern(runes)
}

// thresholds are the settings of the measures with their defaults.
var thresholds = map[string]struct {
	setting string
	value   float64
}{
	"similarity":             {"pg_trgm.similarity_threshold", 0.3},
	"word_similarity":        {"pg_trgm.word_similarity_threshold", 0.6},
	"strict_word_similarity": {"pg_trgm.strict_word_similarity_threshold", 0.5},
}

// Threshold returns the least value of a measure, named by its function, that its operator accepts.
// settings may be nil.
func Threshold(settings func(name string) (string, bool), measure string) float64 {
	t := thresholds[measure]
	if settings != nil {
		text, _ := settings(t.setting)
		if value, err := strconv.ParseFloat(text, 64); err == nil {
			return value
		}
	}
	return t.value
}
