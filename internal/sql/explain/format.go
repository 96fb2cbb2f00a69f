package explain

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"strings"
)

// text prints the lines of a plan.
func (x *explainer) text(root *explained) []string {
	t := &explainText{explainer: x}
	t.node(root, 0)
	t.lines = append(t.lines, x.Searches...)
	if x.Settings && len(x.Changed) > 0 {
		var all []string
		for _, c := range x.Changed {
			all = append(all, fmt.Sprintf("%s = '%s'", c[0], c[1]))
		}
		t.lines = append(t.lines, "Settings: "+strings.Join(all, ", "))
	}
	if x.Summary {
		t.lines = append(t.lines, fmt.Sprintf("Planning Time: %.3f ms", x.Planning.Seconds()*1000))
		if x.Analyze {
			t.lines = append(t.lines, traceLines(x.Trace)...)
			t.lines = append(t.lines, fmt.Sprintf("Execution Time: %.3f ms", x.Execution.Seconds()*1000))
		}
	}
	return t.lines
}

type explainText struct {
	*explainer
	lines []string
}

// line writes one line at a depth: the first of a node has an arrow below the root.
func (t *explainText) line(depth int, head bool, text string) {
	indent := strings.Repeat(" ", 6*depth)
	switch {
	case head && depth > 0:
		indent = indent[:len(indent)-4] + "->  "
	case !head:
		indent += "  "
	}
	t.lines = append(t.lines, indent+text)
}

func (t *explainText) node(s *explained, depth int) {
	t.line(depth, true, s.title+t.numbers(s))
	if t.Verbose && s.node != nil {
		if names := t.printer(s.node).names; len(names) > 0 {
			t.line(depth, false, "Output: "+strings.Join(names, ", "))
		}
	}
	for _, d := range s.details {
		value, _ := d.value.(string)
		if list, ok := d.value.([]string); ok {
			value = strings.Join(list, ", ")
		}
		t.line(depth, false, d.name+": "+value)
	}
	for _, d := range t.work(s) {
		if d.text != "" {
			t.line(depth, false, d.text)
		}
	}
	for _, in := range s.inputs {
		if in.inner != "" {
			for i, line := range strings.Split(in.inner, "\n") {
				if i == 0 {
					t.line(depth+1, true, line)
				} else {
					t.lines = append(t.lines, strings.Repeat(" ", 6*(depth+1))+line)
				}
			}
			continue
		}
		if in.name != "" {
			t.line(depth, false, in.name)
		}
		t.node(in, depth+1)
	}
}

// numbers are what stands behind a node's title.
func (t *explainText) numbers(s *explained) string {
	out := ""
	if t.estimate != nil && s.node != nil {
		e := t.estimate(s.node)
		out = fmt.Sprintf("  (cost=%.2f..%.2f rows=%.0f width=%d)", e.Startup, e.Total, e.Rows, e.Width)
	}
	a, loops := t.did(s)
	switch {
	case a == nil:
	case a.Loops == 0:
		out += " (never executed)"
	case t.Timing:
		out += fmt.Sprintf(" (actual time=%.3f..%.3f rows=%.0f loops=%d)",
			a.First.Seconds()*1000/loops, a.Total.Seconds()*1000/loops, float64(a.Rows)/loops, a.Loops)
	default:
		out += fmt.Sprintf(" (actual rows=%.0f loops=%d)", float64(a.Rows)/loops, a.Loops)
	}
	return out
}

// scalar prints a value that is neither a list nor an object; quote prints text.
func scalar(value any, quote func(string) string) string {
	switch v := value.(type) {
	case string:
		return quote(v)
	case cost:
		return fmt.Sprintf("%.2f", float64(v))
	case millis:
		return fmt.Sprintf("%.3f", float64(v))
	}
	return fmt.Sprint(value)
}

// quoteJSON quotes text as PostgreSQL does, which leaves <, > and & as they are.
func quoteJSON(s string) string {
	var b strings.Builder
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.Encode(s) //nolint:errcheck // text has a form
	return strings.TrimSuffix(b.String(), "\n")
}

// printJSON prints an object whose braces stand at a depth.
func printJSON(object []property, depth int) string {
	indent := strings.Repeat("  ", depth)
	if text, ok := isPrinted(object, indent); ok {
		return text
	}
	var b strings.Builder
	b.WriteString("{")
	for i, p := range object {
		if i > 0 {
			b.WriteString(",")
		}
		b.WriteString("\n  " + indent + quoteJSON(p.name) + ": ")
		switch v := p.value.(type) {
		case []property:
			b.WriteString(printJSON(v, depth+1))
		case []string:
			quoted := make([]string, len(v))
			for i, s := range v {
				quoted[i] = quoteJSON(s)
			}
			b.WriteString("[" + strings.Join(quoted, ", ") + "]")
		case [][]property:
			b.WriteString("[")
			for i, each := range v {
				if i > 0 {
					b.WriteString(",")
				}
				b.WriteString("\n    " + indent + printJSON(each, depth+2))
			}
			b.WriteString("\n  " + indent + "]")
		default:
			b.WriteString(scalar(v, quoteJSON))
		}
	}
	b.WriteString("\n" + indent + "}")
	return b.String()
}

// printYAML prints an object; its first line follows what stands before it.
func printYAML(object []property, depth int) string {
	indent := strings.Repeat("  ", depth)
	if text, ok := isPrinted(object, indent); ok {
		return text + "\n"
	}
	var b strings.Builder
	for i, p := range object {
		if i > 0 {
			b.WriteString(indent)
		}
		b.WriteString(p.name + ": ")
		switch v := p.value.(type) {
		case []property:
			b.WriteString("\n")
			if len(v) > 0 {
				b.WriteString(indent + "  " + printYAML(v, depth+1))
			}
		case []string:
			b.WriteString("\n")
			for _, s := range v {
				b.WriteString(indent + "  - " + quoteJSON(s) + "\n")
			}
		case [][]property:
			b.WriteString("\n")
			for _, each := range v {
				b.WriteString(indent + "  - " + printYAML(each, depth+2))
			}
		default:
			b.WriteString(scalar(v, quoteJSON) + "\n")
		}
	}
	return b.String()
}

// printXML prints the whole document.
func printXML(object []property) string {
	var b strings.Builder
	b.WriteString("<explain xmlns=\"http://www.postgresql.org/2009/explain\">\n  <Query>\n")
	writeXML(&b, object, 2)
	b.WriteString("  </Query>\n</explain>")
	return b.String()
}

func writeXML(b *strings.Builder, object []property, depth int) {
	indent := strings.Repeat("  ", depth)
	if text, ok := isPrinted(object, indent); ok {
		b.WriteString(indent + text + "\n")
		return
	}
	quote := func(s string) string {
		var out strings.Builder
		xml.EscapeText(&out, []byte(s)) //nolint:errcheck // a Builder takes all
		return strings.NewReplacer("&#34;", `"`, "&#39;", "'").Replace(out.String())
	}
	for _, p := range object {
		name := strings.NewReplacer(" ", "-", "(", "-", ")", "-").Replace(p.name)
		switch v := p.value.(type) {
		case []property:
			fmt.Fprintf(b, "%s<%s>\n", indent, name)
			writeXML(b, v, depth+1)
			fmt.Fprintf(b, "%s</%s>\n", indent, name)
		case []string:
			fmt.Fprintf(b, "%s<%s>\n", indent, name)
			for _, s := range v {
				fmt.Fprintf(b, "%s  <Item>%s</Item>\n", indent, quote(s))
			}
			fmt.Fprintf(b, "%s</%s>\n", indent, name)
		case [][]property:
			fmt.Fprintf(b, "%s<%s>\n", indent, name)
			for _, each := range v {
				fmt.Fprintf(b, "%s  <%s>\n", indent, strings.TrimSuffix(name, "s"))
				writeXML(b, each, depth+2)
				fmt.Fprintf(b, "%s  </%s>\n", indent, strings.TrimSuffix(name, "s"))
			}
			fmt.Fprintf(b, "%s</%s>\n", indent, name)
		default:
			fmt.Fprintf(b, "%s<%s>%s</%s>\n", indent, name, scalar(v, quote), name)
		}
	}
}
