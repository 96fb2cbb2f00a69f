package collation

import (
	"encoding/base64"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/collate"
	"golang.org/x/text/language"
	"golang.org/x/text/unicode/norm"

	"github.com/heliosdb/helios/internal/base/unicode15"
	"github.com/heliosdb/helios/types"
)

// Version identifies the weights and the layout of sort keys, which indexes store.
const Version = "1"

// Spec names an order and Version for KeyerOf: "1:de", or "1~de" if it is nondeterministic.
func (o Order) Spec() string {
	if o.Nondeterministic {
		return Version + "~" + o.Tag
	}
	return Version + ":" + o.Tag
}

// weights writes bytes as printable text in the same order. All its digits follow the space.
var weights = base64.NewEncoding("0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz~").WithPadding(base64.NoPadding)

// Keyer makes the sort keys of one order. It is safe for concurrent use.
type Keyer struct {
	workers          sync.Pool // of *worker
	nondeterministic bool
	numeric          bool
	caseLevel        bool            // case counts although the level that has it does not
	swap             func(rune) rune // exchanges the cases, to put upper case first; or nil
}

type worker struct {
	collator *collate.Collator
	buffer   collate.Buffer
	key      []byte
}

// keyers holds up to keyersMax by their specs, which users can vary.
var keyers struct {
	sync.RWMutex
	bySpec map[string]*Keyer
}

const keyersMax = 256

// KeyerOf returns the Keyer of an Order.Spec.
func KeyerOf(spec string) (*Keyer, error) {
	keyers.RLock()
	k := keyers.bySpec[spec]
	keyers.RUnlock()
	if k != nil {
		return k, nil
	}
	k, err := newKeyer(spec)
	if err != nil {
		return nil, err
	}
	keyers.Lock()
	defer keyers.Unlock()
	if keyers.bySpec == nil || len(keyers.bySpec) >= keyersMax {
		keyers.bySpec = map[string]*Keyer{}
	}
	keyers.bySpec[strings.Clone(spec)] = k
	return k, nil
}

func newKeyer(spec string) (*Keyer, error) {
	text := spec[min(len(Version)+1, len(spec)):]
	order, err := Parse(text)
	if order.Nondeterministic = strings.HasPrefix(spec, Version+"~"); err != nil || order.Spec() != spec || order.Bytewise() {
		return nil, types.Errorf("22023", "unknown sort order %q", spec)
	}
	tag := language.Raw.Make(text)
	k := &Keyer{nondeterministic: order.Nondeterministic, numeric: tag.TypeForKey("kn") == "true"}
	if tag.TypeForKey("kf") == "upper" {
		var cases unicode.SpecialCase
		if strings.HasPrefix(text, "tr-") || strings.HasPrefix(text, "az-") {
			cases = unicode.TurkishCase
		}
		k.swap = func(r rune) rune {
			switch lower, upper := cases.ToLower(r), cases.ToUpper(r); {
			case !unicode15.Assigned(lower) || !unicode15.Assigned(upper):
				return r
			case cases.ToUpper(lower) != upper || cases.ToLower(upper) != lower: // not one letter, as ı and I
				return r
			case r == upper:
				return lower
			default:
				return upper
			}
		}
	}
	if strings.HasPrefix(text, "da-") || strings.HasPrefix(text, "mt-") { // their rules put upper case first
		k.swap = nil
	}
	strength := tag.TypeForKey("ks")
	k.caseLevel = tag.TypeForKey("kc") == "true" && (strength == "level1" || strength == "level2")
	// The library's numeric order is wrong for zeros and long numbers, and its case level sees accents.
	tag, _ = tag.SetTypeForKey("kn", "")
	tag, _ = tag.SetTypeForKey("kc", "")
	k.workers.New = func() any { return &worker{collator: collate.New(tag)} }
	return k, nil
}

// The library keeps all weights of a text in memory, and cannot be interrupted.
const (
	weightsMax  = 4 << 20
	weightBytes = 48
)

// Memory estimates the bytes that Key needs for a string; 54000 if it is too long.
func (k *Keyer) Memory(s string) (int64, error) {
	n := len(s) // a weight for each byte of the decomposed text
	for i := 0; i < len(s) && n <= weightsMax; i++ {
		if s[i] >= 0xc0 { // it begins a character
			p := norm.NFKD.PropertiesString(s[i:])
			n += max(len(p.Decomposition())-p.Size(), 0)
		}
	}
	if k.numeric {
		n *= 3
	}
	if n > weightsMax {
		return 0, types.Errorf("54000", "text is too long to be ordered by language").
			WithHint("Compare it with COLLATE \"C\", or compare its beginning.")
	}
	return int64(n) * weightBytes, nil
}

// Key returns the sort key of a string: its weights and, for a deterministic order, a space and the
// string itself. Check a client's string with Memory first.
func (k *Keyer) Key(s string) string {
	text := s
	if k.swap != nil {
		text = strings.Map(k.swap, text)
	}
	if k.numeric {
		text = prefixNumbers(text)
	}
	w := k.workers.Get().(*worker)
	defer k.workers.Put(w)
	w.buffer.Reset()
	text, hidden := hideUnassigned(text)
	levels := w.collator.KeyFromString(&w.buffer, text)
	restoreUnassigned(levels, hidden)
	if k.caseLevel {
		levels = appendCases(append(levels, 0, 0), text)
	}
	w.key = weights.AppendEncode(w.key[:0], levels)
	if !k.nondeterministic {
		w.key = append(append(w.key, ' '), s...)
	}
	return string(w.key)
}

// appendCases appends the case of each letter up to the last one in upper case.
func appendCases(key []byte, s string) []byte {
	end := len(key)
	for _, r := range s {
		if unicode15.IsUpper(r) {
			key = append(key, 2)
			end = len(key)
		} else if unicode15.IsLetter(r) {
			key = append(key, 1)
		}
	}
	return key[:end]
}

// Text returns the string of which a deterministic order has made a key.
func Text(key string) string {
	_, s, _ := strings.Cut(key, " ")
	return s
}

// prefixNumbers rewrites each run of digits so that the runs order digit by digit as they do by value:
// a zero, which puts numbers before other digits such as ², then the length of the length, the length,
// and the digits without leading zeros.
func prefixNumbers(s string) string {
	var out, number []byte
	inNumber := false
	flush := func() {
		if inNumber {
			length := strconv.Itoa(len(number))
			out = append(append(append(out, '0', byte('0'+len(length))), length...), number...)
		}
		number, inNumber = number[:0], false
	}
	for _, r := range s {
		if !unicode15.IsDigit(r) {
			flush()
			out = utf8.AppendRune(out, r)
			continue
		}
		zero := r // Unicode puts each script's digits in order, and some scripts side by side
		for unicode15.IsDigit(zero - 1) {
			zero--
		}
		if digit := byte((r - zero) % 10); digit != 0 || len(number) > 0 {
			number = append(number, '0'+digit)
		}
		inNumber = true
	}
	flush()
	return string(out)
}
