package collation

import (
	"slices"
	"strings"
)

// The library finds no rules, or incomplete ones, for some locales. Version 2 of their collations uses
// another tag, for which it has the right rules. The keys of every tag stay as they are, so an index
// remains valid for as long as its collation keeps its Order.

// corrections gives the locale that has the rules of another, and a setting that these lack.
var corrections = map[string]struct{ locale, key, value string }{
	"nb": {locale: "nn"}, "bs": {locale: "hr"}, "sr-Latn": {locale: "hr"}, "fa-AF": {locale: "ps"},
	"fr-CA": {"fr-CA", "kb", "true"}, "th": {"th", "ka", "shifted"},
}

// Corrected returns the order that a new collation gets in place of o, which may be o itself.
func (o Order) Corrected() Order {
	locale, extension, _ := strings.Cut(o.Tag, "-u-")
	c, ok := corrections[locale]
	if !ok {
		return o
	}
	name := c.locale + "-u-" + extension
	if c.key != "" && !slices.Contains(strings.Split(extension, "-"), c.key) {
		name += "-" + c.key + "-" + c.value
	}
	next, _ := Parse(name) // it consists of parts of valid tags
	return Order{next.Tag, o.Nondeterministic}
}

// Outdated reports whether a refresh would change the order.
func (o Order) Outdated() bool { return o.Corrected() != o }

// Versions returns the version of a collation that has this order and a locale, and that of a new one.
// They are empty for the order of bytes.
func (o Order) Versions(locale string) (stored, actual string) {
	switch first, _ := Parse(locale); { // a stored locale is valid
	case o.Bytewise():
		return "", ""
	case o.Outdated():
		return "1", "2"
	case first.Outdated():
		return "2", "2"
	}
	return "1", "1"
}
