package collation

import (
	"slices"
	"strings"
	"sync"

	"github.com/heliosdb/helios/types"
)

// Providers, as pg_collation spells them. Both mean the same order here.
const (
	Default byte = 'd'
	Libc    byte = 'c'
	ICU     byte = 'i'
)

// Predefined is a collation of pg_catalog.
type Predefined struct {
	OID      types.OID
	Name     string
	Provider byte
	Locale   string
	Order    Order // of version 1
}

// locales have predefined collations. Their positions number those, so new ones go last.
const locales = `en-US en-GB en-AU en-CA en-IE en-IN en-NZ ar-EG bg-BG ca-ES cs-CZ da-DK de-DE de-AT de-CH el-GR es-ES es-MX et-EE fa-IR
	fi-FI fr-FR fr-BE fr-CA fr-CH he-IL hi-IN hr-HR hu-HU id-ID is-IS it-IT ja-JP ko-KR lt-LT lv-LV nb-NO nl-NL nl-BE pl-PL pt-BR pt-PT
	ro-RO ru-RU sk-SK sl-SI sv-SE th-TH tr-TR uk-UA vi-VN zh-CN`

// All returns the predefined collations; read only.
var All = sync.OnceValue(func() []Predefined {
	all := []Predefined{
		{OID: 100, Name: "default", Provider: Default},
		{OID: 950, Name: "C", Provider: Libc, Locale: "C"},
		{OID: 951, Name: "POSIX", Provider: Libc, Locale: "POSIX"},
		{OID: 12340, Name: "ucs_basic", Provider: Libc, Locale: "C"},
	}
	add := func(name string, provider byte, locale string) {
		if !slices.ContainsFunc(all, func(p Predefined) bool { return p.Name == name }) {
			order, _ := Parse(locale) // the locales are well formed
			all = append(all, Predefined{all[len(all)-1].OID + 1, name, provider, locale, order})
		}
	}
	add("C.utf8", Libc, "C.utf8")
	add("und-x-icu", ICU, "und")
	for _, locale := range strings.Fields(locales) {
		lang, region, _ := strings.Cut(locale, "-")
		add(lang+"-x-icu", ICU, lang)
		add(locale+"-x-icu", ICU, locale)
		add(lang+"_"+region, Libc, lang+"_"+region+".utf8")
		add(lang+"_"+region+".utf8", Libc, lang+"_"+region+".utf8")
	}
	return all
})

// Outdated returns the names of the predefined collations whose order has a correction, by the tag of
// that order; read only.
var Outdated = sync.OnceValue(func() map[string][]string {
	names := map[string][]string{}
	for _, p := range All() {
		if p.Order.Outdated() {
			names[p.Order.Tag] = append(names[p.Order.Tag], p.Name)
		}
	}
	return names
})

// Find returns the predefined collation of a name.
func Find(name string) (Predefined, bool) {
	if name == "C" { // the catalog's own columns ask for it, which need not build the others
		return Predefined{OID: 950, Name: name, Provider: Libc, Locale: name}, true
	}
	name = strings.Replace(name, ".UTF-8", ".utf8", 1)
	if i := slices.IndexFunc(All(), func(p Predefined) bool { return p.Name == name }); i >= 0 {
		return All()[i], true
	}
	return Predefined{}, false
}

// OnlyASCII reports whether only the characters of ASCII have cases and classes under the collation with a name.
func OnlyASCII(name string) bool { return name == "C" || name == "POSIX" || name == "ucs_basic" }
