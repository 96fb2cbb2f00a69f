// Package collation orders text by language. It never compares two strings: it turns each into a sort
// key, a string whose byte order is the collation's order, so that sorts, merges and indexes need to
// know nothing of it. The weights are those of golang.org/x/text/collate, the same on every node.
package collation

import (
	"maps"
	"slices"
	"strings"

	"golang.org/x/text/collate"
	"golang.org/x/text/language"

	"github.com/heliosdb/helios/types"
)

// Order is how a collation compares. The zero Order compares bytes.
type Order struct {
	// Tag is a BCP 47 language tag with the collation's keywords, in the form that Parse gives.
	Tag string `json:"tag,omitempty"`
	// Nondeterministic makes strings equal whose weights are. Otherwise their bytes break the tie.
	Nondeterministic bool `json:"nondeterministic,omitempty"`
}

// Bytewise reports whether text needs no sort key.
func (o Order) Bytewise() bool { return o.Tag == "" }

// keywords maps ICU's older names of keywords and values to those of BCP 47.
var keywords = map[string]string{
	"collation": "co", "colalternate": "ka", "colbackwards": "kb", "colcaselevel": "kc", "colcasefirst": "kf",
	"colnormalization": "kk", "colnumeric": "kn", "colstrength": "ks",
	"yes": "true", "on": "true", "no": "false", "off": "false", "phonebook": "phonebk", "non-ignorable": "noignore",
	"primary": "level1", "secondary": "level2", "tertiary": "level3", "quaternary": "level4",
}

// settings are the supported values of each keyword.
var settings = map[string]string{
	"co": "standard phonebk phonetic pinyin stroke", "ka": "noignore shifted", "kb": "true false", "kc": "true false",
	"kf": "lower upper false", "kk": "true false", "kn": "true false", "ks": "level1 level2 level3 level4",
}

// Parse returns the order of a locale, which is named as libc, ICU or BCP 47 does: en_US.UTF-8,
// de@collation=phonebook, und-u-ks-level2. It returns 22023 for a name that is none of those, and 0A000
// for a setting whose order it cannot give. The order is that of version 1: see Order.Corrected.
func Parse(locale string) (Order, error) {
	name, modifiers, _ := strings.Cut(strings.ToLower(locale), "@")
	name, _, _ = strings.Cut(name, ".")
	if name == "c" || name == "posix" {
		return Order{}, nil
	}
	name, extension, _ := strings.Cut(strings.ReplaceAll(name, "_", "-"), "-u-")
	if name == "" || name == "root" {
		name = "und"
	}
	tag, err := language.Raw.Parse(name)
	if err != nil || len(tag.Extensions()) > 0 {
		return Order{}, types.Errorf("22023", "invalid locale name: %q", locale)
	}
	chosen, key := map[string]string{}, ""
	for word := range strings.SplitSeq(extension, "-") {
		if len(word) == 2 {
			key, chosen[word] = word, "true"
		} else if word != "" {
			chosen[key] = word
		}
	}
	for pair := range strings.SplitSeq(modifiers, ";") {
		if key, value, ok := strings.Cut(pair, "="); ok { // libc's modifiers, such as @euro, have no value
			chosen[translated(key)] = translated(value)
		}
	}
	text, separator := tailoring(tag), "-u-"
	for _, key := range slices.Sorted(maps.Keys(chosen)) {
		if !slices.Contains(strings.Fields(settings[key]), chosen[key]) || key == "kf" && chosen[key] != "upper" && (text == "da" || text == "mt") {
			return Order{}, types.Errorf("0A000", "collation setting %s-%s of locale %q is not supported", key, chosen[key], locale).
				WithHint("The settings co, ka, kb, kc, kf, kk, kn and ks are supported.")
		}
		text, separator = text+separator+key+"-"+chosen[key], "-"
	}
	return Order{Tag: text}, nil
}

func translated(word string) string {
	if short, ok := keywords[word]; ok {
		return short
	}
	return word
}

// tailoring returns the locale whose rules a language follows. Locales that order alike get one name.
func tailoring(tag language.Tag) string {
	base, script, region := tag.Raw()
	if base.String() == "no" {
		return "nb"
	}
	for _, name := range []string{base.String() + "-" + script.String(), base.String() + "-" + region.String(), base.String()} {
		if !strings.HasPrefix(name, "en") && slices.ContainsFunc(collate.Supported(), func(t language.Tag) bool { return t.String() == name }) {
			return name
		}
	}
	return "und"
}
