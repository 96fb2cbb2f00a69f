package catalog

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"github.com/heliosdb/helios/types"
)

// Mention selects the routines and types that may depend on an object, so that a definition need not
// look at all others. The caller checks each of them. The zero value selects all.
type Mention struct {
	Name string    // unqualified, in a standard body, a default or a check
	OID  types.OID // of a user's type, domain, relation or function
}

// FunctionsMentioning returns those of the database's routines, in order of OID.
func (c *Catalog) FunctionsMentioning(m Mention) []*Function {
	return c.functions.mentioning(c.number, m)
}

// DomainsMentioning returns those of the database's domains, in order of OID.
func (c *Catalog) DomainsMentioning(m Mention) []*Domain { return c.domains.mentioning(c.number, m) }

// EnumsMentioning returns those of the database's enumerated and range types, in order of OID.
func (c *Catalog) EnumsMentioning(m Mention) []*Enum { return c.enums.mentioning(c.number, m) }

type mentionKey struct {
	Mention
	by types.OID
}

func compareMentionKeys(a, b mentionKey) int {
	return cmp.Or(cmp.Compare(a.OID, b.OID), strings.Compare(a.Name, b.Name), cmp.Compare(a.by, b.by))
}

func (s objects[T]) mentioning(database types.OID, m Mention) (out []T) {
	if m == (Mention{}) || strings.ContainsFunc(m.Name, endsWord) { // such a name is not one word of a text
		return s.in(database)
	}
	for key := range s.byMention.from(mentionKey{Mention: m}) {
		if key.Mention != m {
			break
		}
		if object, ok := s.byOID.get(key.by); ok && object.key().database == database {
			out = append(out, object)
		}
	}
	return out
}

func endsWord(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }

// mentionList collects the mentions of one object.
type mentionList []Mention

func (l *mentionList) addTexts(texts []Text) {
	for _, t := range texts {
		for _, word := range slices.Compact(slices.Sorted(strings.FieldsFuncSeq(*t.SQL, endsWord))) {
			*l = append(*l, Mention{Name: word})
		}
	}
}

func (l *mentionList) addOIDs(oids ...types.OID) {
	for _, oid := range oids {
		if types.IsUserDefined(oid &^ 1) { // an array counts as its element
			oid &^= 1
		}
		if oid >= types.FirstUserOID {
			*l = append(*l, Mention{OID: oid})
		}
	}
}

func (f *Function) mentions() []Mention {
	var l mentionList
	l.addTexts(f.Texts())
	f.Uses(func(t TypeRef) bool {
		l.addOIDs(t.Row, t.Domain, t.Type.OID)
		return false
	})
	for _, ref := range f.Aggregate.Support() {
		l.addOIDs(ref.User)
	}
	return l
}

func (d *Domain) mentions() []Mention {
	var l mentionList
	l.addTexts(d.Texts())
	l.addOIDs(d.Type.OID, d.Base)
	return l
}

func (e *Enum) mentions() []Mention {
	var l mentionList
	l.addOIDs(e.Difference.User)
	return l
}
