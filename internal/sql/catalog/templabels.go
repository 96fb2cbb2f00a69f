package catalog

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// labelUse says that the definition of a temporary relation may name an enum label. Definitions are
// text, and a session that renames a label cannot rewrite those of other sessions.
type labelUse struct {
	relation, enum types.OID
	label          *types.EnumLabel
}

// labelsIn returns the labels that occur in the quoted parts of a relation's definition.
func (c *Catalog) labelsIn(r *Relation) (uses []labelUse) {
	var texts []string
	for _, t := range r.Texts() {
		texts = append(texts, *t.SQL)
	}
	text := strings.Join(texts, " ")
	first := strings.IndexByte(text, '\'')
	if first < 0 {
		return nil
	}
	quoted := asWords(text[first:strings.LastIndexByte(text, '\'')])
	for _, e := range c.Enums() {
		for _, label := range e.Labels {
			if words := asWords(label.Name); words == "  " || strings.Contains(quoted, words) {
				uses = append(uses, labelUse{r.OID, e.OID, label})
			}
		}
	}
	return uses
}

// asWords replaces the punctuation of literals, arrays and rows by single spaces, and adds one at each end.
func asWords(text string) string {
	return " " + strings.Join(strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune("'\"\\{}(), \t\r\n", r) }), " ") + " "
}

// renamedLabels returns the uses whose label has another name in c.
func (c *Catalog) renamedLabels(uses []labelUse) []labelUse {
	return slices.DeleteFunc(slices.Clone(uses), func(u labelUse) bool {
		e, _ := c.EnumByOID(u.enum)
		return e == nil || !slices.ContainsFunc(e.Labels, func(l *types.EnumLabel) bool { return l.Order == u.label.Order && l.Name != u.label.Name })
	})
}

// CheckLabels refuses temporary relations that may name a label which another session has renamed,
// because that name can now mean a different value.
func (c *Catalog) CheckLabels(relations []*Relation) error {
	for _, u := range c.staleLabels {
		if i := slices.IndexFunc(relations, func(r *Relation) bool { return r.OID == u.relation }); i >= 0 {
			return types.Errorf("0A000", "temporary relation %q was defined before enum label %q was renamed", relations[i].Name, u.label.Name).
				WithHint("Drop the relation and create it again.")
		}
	}
	return nil
}
