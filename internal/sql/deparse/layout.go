package deparse

import (
	"bytes"
	"strings"
)

// doc is a piece of output whose line breaks are not yet indented. Operands can be shared.
type doc struct {
	class  class
	op     string // of classOperator, if it is binary
	inner  *doc   // the operand of a cast
	silent bool   // an implicit cast, which only some places show
	scalar bool   // a subquery that gives one value
	scoped bool   // a query: the indentation after it is that before it
	items  []item
}

// item is a text, a nested doc, or a change of indentation with or without a line break.
type item struct {
	text   string
	doc    *doc
	indent int // added to the level before the line break
	breaks bool
	offset int // spaces of this line beyond the level
}

// PostgreSQL's steps of indentation, and the column beyond which it indents more slowly.
const (
	step        = 8
	halfStep    = 4
	indentLimit = 40
)

func newDoc(c class, text string) *doc { return (&doc{class: c}).text(text) }

func (d *doc) text(s string) *doc {
	if s != "" {
		d.items = append(d.items, item{text: s})
	}
	return d
}

func (d *doc) when(condition bool, s string) *doc {
	if condition {
		d.text(s)
	}
	return d
}

func (d *doc) add(part *doc) *doc {
	d.items = append(d.items, item{doc: part})
	return d
}

func (d *doc) list(parts []*doc) *doc {
	for i, part := range parts {
		d.when(i > 0, ", ").add(part)
	}
	return d
}

func (d *doc) indent(by int) *doc {
	d.items = append(d.items, item{indent: by})
	return d
}

// line begins a line at the current level.
func (d *doc) line(s string) *doc {
	d.items = append(d.items, item{breaks: true})
	return d.text(s)
}

// clause begins a line one step outside the current level, plus offset.
func (d *doc) clause(s string, offset int) *doc {
	d.items = append(d.items, item{indent: -step, breaks: true, offset: offset})
	return d.text(s).indent(step)
}

// element adds an element of a list that has one to a line, unless it begins a line itself.
func (d *doc) element(part *doc) *doc {
	if !part.beginsLine() {
		d.clause("", halfStep)
	}
	return d.add(part)
}

func (d *doc) beginsLine() bool {
	if len(d.items) == 0 {
		return false
	}
	first := d.items[0]
	return first.breaks || first.doc != nil && first.doc.beginsLine()
}

func (d *doc) String() string {
	var w writer
	w.write(d)
	return string(w.out)
}

type writer struct {
	out   []byte
	level int
}

func (w *writer) write(d *doc) {
	level := w.level
	for _, it := range d.items {
		if w.level = max(w.level+it.indent, 0); it.breaks {
			width := w.level
			if width >= indentLimit {
				width = (indentLimit + (width-indentLimit)/halfStep) % indentLimit
			}
			w.out = append(bytes.TrimRight(w.out, " "), "\n"+strings.Repeat(" ", width+it.offset)...)
		}
		if w.out = append(w.out, it.text...); it.doc != nil {
			w.write(it.doc)
		}
	}
	if d.scoped {
		w.level = level
	}
}
