package pgcatalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
)

// boundPrinter prints the bounds of partitions as conditions on their rows.
type boundPrinter struct {
	view *View
	path []string
}

// constraint is pg_get_partition_constraintdef. It is empty for a default partition without siblings.
func (p boundPrinter) constraint(r *catalog.Relation) string {
	var terms []string
	for _, parent := range p.view.cat.Ancestors(r) {
		terms, r = append(p.terms(parent, r), terms...), parent
	}
	return connect("AND", terms...)
}

func connect(op string, terms ...string) string {
	if len(terms) < 2 {
		return strings.Join(terms, "")
	}
	return "(" + strings.Join(terms, " "+op+" ") + ")"
}

// terms returns the conditions of one level. None of them can be NULL while the others hold.
func (p boundPrinter) terms(parent, r *catalog.Relation) (terms []string) {
	by, bound := parent.Partitioning, r.Partition
	var keys []string
	for i := range by.Keys {
		x := &catalog.Index{Method: "btree", Keys: []catalog.IndexKey{{Column: by.Keys[i].Column, Expr: by.Keys[i].Expr}}}
		keys = append(keys, p.view.indexKey(parent, x, 0, p.view.printer(onPath{path: p.path}, false)))
	}
	switch {
	case bound.Default:
		for _, sibling := range p.view.cat.Partitions(parent) {
			if !sibling.Partition.Default {
				terms = append(terms, connect("AND", p.terms(parent, sibling)...))
			}
		}
		if terms == nil {
			return nil
		}
		return []string{"(NOT " + connect("OR", terms...) + ")"}
	case by.Strategy == catalog.ByHash:
		return []string{fmt.Sprintf("satisfies_hash_partition('%d'::oid, %d, %d, %s)", parent.OID, bound.Modulus, bound.Remainder, strings.Join(keys, ", "))}
	case by.Strategy == catalog.ByList:
		return p.list(by, keys[0], bound.In)
	}
	for _, key := range keys {
		terms = append(terms, "("+key+" IS NOT NULL)")
	}
	terms = append(terms, beyond(keys, p.constants(by, bound.From), ">", "MINVALUE"), beyond(keys, p.constants(by, bound.To), "<", "MAXVALUE"))
	return slices.DeleteFunc(terms, func(term string) bool { return term == "" })
}

func (p boundPrinter) constants(by *catalog.Partitioning, b catalog.Bound) []string {
	values := p.view.boundValues(by, b, nil)
	for i, v := range values {
		if v[0] == '\'' {
			values[i] += "::" + p.view.typeText(catalog.TypeRef{Type: by.Types[i]}, p.path)
		}
	}
	return values
}

func (p boundPrinter) list(by *catalog.Partitioning, key string, in []catalog.Bound) []string {
	var all, equal []string
	for _, b := range in {
		all = append(all, p.constants(by, b)...)
	}
	values := slices.DeleteFunc(slices.Clone(all), func(v string) bool { return v == "NULL" })
	if len(values) == 1 {
		equal = []string{"(" + key + " = " + values[0] + ")"}
	} else if len(values) > 1 {
		equal = []string{"(" + key + " = ANY (ARRAY[" + strings.Join(values, ", ") + "]))"}
	}
	if len(values) < len(all) {
		return []string{connect("OR", append([]string{"(" + key + " IS NULL)"}, equal...)...)}
	}
	return append([]string{"(" + key + " IS NOT NULL)"}, equal...)
}

// beyond compares keys with a range's lower (op ">") or upper bound, column by column. open is the
// word that admits every value. The result is empty if all rows pass.
func beyond(keys, values []string, op, open string) string {
	n := slices.IndexFunc(values, func(v string) bool { return v == "MINVALUE" || v == "MAXVALUE" })
	inclusive := n < 0 && op == ">" || n >= 0 && values[n] == open
	if n < 0 {
		n = len(values)
	}
	var equal, choices []string
	for i, v := range values[:n] {
		if i == n-1 && inclusive {
			op += "="
		}
		choices = append(choices, connect("AND", append(slices.Clip(equal), "("+keys[i]+" "+op+" "+v+")")...))
		equal = append(equal, "("+keys[i]+" = "+v+")")
	}
	return connect("OR", choices...)
}
