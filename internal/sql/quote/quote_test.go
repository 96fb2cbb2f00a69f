package quote

import "testing"

func TestQuote(t *testing.T) {
	for _, c := range []struct{ text, ident, literal string }{
		{`a`, `"a"`, `'a'`},
		{`it's "x"`, `"it's ""x"""`, `'it''s "x"'`},
		{`\'`, `"\'"`, `E'\\'''`},
	} {
		if ident, literal := Ident(c.text), Literal(c.text); ident != c.ident || literal != c.literal {
			t.Errorf("%s: %s and %s, want %s and %s", c.text, ident, literal, c.ident, c.literal)
		}
	}
}
