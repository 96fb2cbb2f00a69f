package collation

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/heliosdb/helios/internal/base/unicode15"

	"github.com/heliosdb/helios/types"
)

func keyer(t testing.TB, locale string, nondeterministic bool) *Keyer {
	t.Helper()
	order, err := Parse(locale)
	if err != nil {
		t.Fatal(err)
	}
	order.Nondeterministic = nondeterministic
	k, err := KeyerOf(order.Spec())
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func TestParse(t *testing.T) {
	for locale, want := range map[string]string{
		"C.UTF-8": "", "en_US.utf8": "und", "de_AT@euro": "de", "de@collation=phonebook": "de-u-co-phonebk", "fr-CA": "fr-CA", "xh": "und",
		"@colCaseFirst=lower;colNumeric=yes": "und-u-kf-lower-kn-true", "en-u-kn-ks-level2": "und-u-kn-true-ks-level2",
		"not a locale": "22023", "en-u-kr-grek-latn": "0A000", "da-u-kf-lower": "0A000", "en-u-true": "0A000",
	} {
		order, err := Parse(locale)
		if got := order.Tag + types.CodeOf(err); got != want && (err != nil || order.Tag != want) {
			t.Errorf("%s: got %q, want %q", locale, got, want)
		}
	}
	for _, spec := range []string{"", "1", "1:", "2:und", "1:en_US", "1:c"} {
		if _, err := KeyerOf(spec); types.CodeOf(err) != "22023" {
			t.Errorf("spec %q: got %v", spec, err)
		}
	}
}

func TestOrders(t *testing.T) {
	for locale, sorted := range map[string]string{
		"en_US":          "_a 10 9 a A á ab apple Zebra",
		"sv":             "v z å ä ö",
		"und-u-kf-upper": "A a B b",
		"und-u-kn":       "0 00 01 1 1a 2 ٣ 9 10 99999999999999999999 100000000000000000000 ² a2 a2b a10",
	} {
		k, words := keyer(t, locale, false), strings.Fields(sorted)
		if !slices.IsSortedFunc(words, func(a, b string) int { return strings.Compare(k.Key(a), k.Key(b)) }) {
			t.Errorf("%s does not order %s", locale, sorted)
		}
		if got := Text(k.Key(sorted)); got != sorted {
			t.Errorf("got %q out of its key", got)
		}
	}
	if k := keyer(t, "und-u-ks-level2", true); k.Key("Éa") != k.Key("e\u0301A") || k.Key("ea") == k.Key("éa") {
		t.Error("level 2 must ignore case, and nothing else")
	}
}

// TestKeysAreStable fails if an update of the library changes the keys that indexes hold. Version 1
// then needs a copy of the old library.
func TestKeysAreStable(t *testing.T) {
	digest := sha256.New()
	for _, p := range All() {
		if p.Provider == ICU {
			k := keyer(t, p.Locale, false)
			for r := rune(1); r < 0x10000; r += 1 + r/64 {
				fmt.Fprintln(digest, k.Key(string([]rune{r, 'c', 'h', r + 1})))
			}
		}
	}
	if got, want := fmt.Sprintf("%x", digest.Sum(nil)[:8]), "aa1c93cd820e2507"; got != want {
		t.Errorf("the digest of the keys is %s, want %s", got, want)
	}
}

// TestKeysOfSettingsAreStable covers all planes under each setting. Some settings read the tables of
// digits, letters and cases. The digest is that of a toolchain with Unicode 15.0.
func TestKeysOfSettingsAreStable(t *testing.T) {
	digest := sha256.New()
	for _, locale := range strings.Fields(`und und-u-kn und-u-kf-upper tr-u-kf-upper und-u-kc-ks-level1 und-u-kc-ks-level2 und-u-ks-level1
		und-u-ks-level2 und-u-ka-shifted-ks-level4 und-u-kb und-u-kk de-u-co-phonebk zh-u-co-stroke nn hr ps fr-CA-u-kb th-u-ka-shifted`) {
		k := keyer(t, locale, true)
		for r := rune(1); r <= unicode.MaxRune; r++ {
			if r%997 == 0 || r >= 0x10d40 && r < 0x10d90 || unicode15.IsDigit(r) || unicode15.IsUpper(r) || unicode15.IsLower(r) {
				fmt.Fprintln(digest, k.Key(string([]rune{r, '-', 'A', r + 1})))
			}
		}
	}
	if got, want := fmt.Sprintf("%x", digest.Sum(nil)[:8]), "8d51a333cbff86c2"; got != want {
		t.Errorf("the digest of the keys is %s, want %s", got, want)
	}
}

// TestKeysOfLaterCharactersAreStable puts each code point of the planes that Unicode fills into a contraction, and
// beside a number. The library reads Go's tables of ideographs and combining marks, which grow with the toolchain.
func TestKeysOfLaterCharactersAreStable(t *testing.T) {
	digest := sha256.New()
	for _, locale := range []string{"sv-u-kf-upper-kn-kc-ks-level2", "und-u-ka-shifted-ks-level4"} {
		k := keyer(t, locale, true)
		for r := rune(1); r < 0x40000; r++ {
			fmt.Fprintln(digest, k.Key(string([]rune{'a', r, 0x30a, '-', 0x10fffe, '1', r})))
		}
	}
	if got, want := fmt.Sprintf("%x", digest.Sum(nil)[:8]), "8023a8c136149f0f"; got != want {
		t.Errorf("the digest of the keys is %s, want %s", got, want)
	}
}

// TestCorrectedOrders has the orders of ICU 72.
func TestCorrectedOrders(t *testing.T) {
	for locale, sorted := range map[string]string{
		"nb_NO.UTF-8": "Bodø Oslo Zorn Ærlig Øst Ål", "no-u-kn": "a9 a10 z å", "fr-CA": "cote côte coté côté", "fr-CA-u-kn": "cote côte coté côté",
		"bs": "cz ča ća lz lja", "sr-Latn": "cz ča ća", "th": "aa ab a-c",
	} {
		first, _ := Parse(locale)
		order := first.Corrected()
		k, words := keyer(t, order.Tag, false), strings.Fields(sorted)
		if !slices.IsSortedFunc(words, func(a, b string) int { return strings.Compare(k.Key(a), k.Key(b)) }) {
			t.Errorf("%s does not order %s", locale, sorted)
		}
		if stored, actual := order.Versions(locale); order.Outdated() || stored != "2" || actual != "2" {
			t.Errorf("%s has version %s of %s", locale, stored, actual)
		}
	}
	if order, _ := Parse("fr-CA-u-kb-false"); order.Outdated() {
		t.Error("a correction overrides a setting")
	}
}

func TestLongTextsAreRefused(t *testing.T) {
	for text, want := range map[string]string{strings.Repeat("a", weightsMax): "", strings.Repeat("\uFDFA", weightsMax/18): "54000"} {
		if _, err := keyer(t, "de", false).Memory(text); (err == nil) != (want == "") || err != nil && types.CodeOf(err) != want {
			t.Errorf("%d bytes: %v", len(text), err)
		}
	}
}

func BenchmarkKey(b *testing.B) {
	k := keyer(b, "en_US", false)
	for b.Loop() {
		k.Key("Twenty letters of it")
	}
}
