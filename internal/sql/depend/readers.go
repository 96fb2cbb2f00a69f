package depend

import (
	"fmt"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// FixConstants returns new texts for the strings of a bound tree that other sessions would read differently from
// the given one, such as a timestamptz without an offset.
func FixConstants[Tree any](tree Tree, m *binder.Meanings, session *builtin.Context) (map[*sql.Literal]string, error) {
	fixed := map[*sql.Literal]string{}
	for _, lit := range nodesOf[*sql.Literal](tree) {
		t, ok := m.Dated[lit]
		if !ok {
			continue
		}
		text, err := session.FixLiteral(t, lit.Text)
		if err != nil {
			return nil, err
		}
		if text != lit.Text {
			fixed[lit] = text
		}
	}
	return fixed, nil
}

// OpenConstant returns a string of the text that release 0.6.0 or an earlier one stored as it was written, and that
// its author may have meant differently from how it is read now. It returns nil if there is none.
func (g *Graph) OpenConstant(b *Bound) *sql.Literal {
	ctx := g.env.Builtin.WithLabels(g.cat)
	for _, lit := range nodesOf[*sql.Literal](b.Trees) {
		if t, ok := b.Meanings.Dated[lit]; ok && ctx.LiteralInfluence(t, lit.Text)&^builtin.ByDateStyle != 0 {
			return lit
		}
	}
	return nil
}

// Doubt is a stored text whose value depended on its reader in an earlier release.
type Doubt struct {
	Text
	Advice string
	Mild   bool // it may be sound, and then stays listed
}

// Doubts returns the texts of some definitions that a user must look at.
func (g *Graph) Doubts(definitions ...Object) (doubts []Doubt) {
	for _, o := range definitions {
		for _, t := range Texts(g.cat, o) {
			b := g.Bind(t)
			if b.Err != nil || t.relation != nil && t.relation.Hidden {
				continue
			}
			if lit := g.OpenConstant(b); lit != nil {
				const advice = "its constant %s is read in UTC, with IntervalStyle postgres and at the time of use; define it again"
				doubts = append(doubts, Doubt{Text: t, Advice: fmt.Sprintf(advice, sql.QuoteLiteral(lit.Text))})
			}
			if advice := b.valueAdvice(); advice != "" {
				doubts = append(doubts, Doubt{Text: t, Advice: advice})
			} else if b.followsTextRules() {
				const note = "it sees the padding of char(n), case under a collation, the order of jsonb, hstore, cube or tsquery, " +
					"a path in json, or the greed or groups of a pattern; " +
					"compare it with rows from release 0.6.0 or earlier"
				doubts = append(doubts, Doubt{Text: t, Advice: note, Mild: true})
			}
		}
	}
	return doubts
}

// followsTextRules reports whether a check, a generated column or a partition key may have had other values for older rows.
func (b *Bound) followsTextRules() bool {
	switch b.Kind {
	case catalog.CheckText, catalog.DomainCheckText, catalog.GeneratedText, catalog.PartitionKeyText:
		certain, suspected := ir.Influences(b.value)
		return (certain|suspected)&builtin.ByTextRules != 0
	}
	return false
}

const rebuiltByItself = "Helios rebuilds it in the background, unless an upgrade is incomplete or rows share a key"

// valueAdvice says what to do about an expression whose values are stored, or returns "" if it is sound.
func (b *Bound) valueAdvice() string {
	certain, suspected := ir.Influences(b.value)
	switch b.Kind {
	case catalog.GeneratedText, catalog.PartitionKeyText:
		if certain&builtin.Mutable != 0 {
			return "its cast uses UTC and the default styles, but older rows may follow their writers' settings; " +
				"define it again, with AT TIME ZONE for a time"
		}
	case catalog.IndexText:
		x, _ := b.relation.IndexByOID(b.Part)
		rounding := (certain | suspected) & ir.Rounding(x)
		switch exact := b.Position > 0 && x.Method == "btree"; {
		case certain&builtin.Mutable != 0:
			return "its cast uses UTC and the default styles, so other sessions do not use it; replace it, with AT TIME ZONE for a time"
		case exact && rounding&builtin.ByProcessor != 0:
			return "its values depend on the processor, so no query uses it; drop it, and index a generated column instead"
		case exact && rounding != 0:
			return "its values have the rounding of an earlier release, so no query uses it; " + rebuiltByItself
		case (certain|suspected)&ir.Outdated(x) != 0:
			return "its entries follow an earlier release's padding of char(n), case under a collation, " +
				"order of jsonb, hstore, cube or tsquery, " +
				"paths in json, patterns or text of reals, so no query uses it; " + rebuiltByItself
		}
	}
	return ""
}
