package difftest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
)

// meaningful are what means something between the tokens of a statement.
var meaningful = []string{
	"'", "''", `"`, `\`, `\'`, ";", "--", "/*", "*/", "$$", "$tag$", "$1", "E'", "U&'", `\0041`, "\n", "\r", ")", ",", " ", "é", "%s", "DROP TABLE hostile",
}

// spellings are the ways to write a text as a constant.
var spellings = []func(string) string{
	func(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" },
	func(s string) string { return "E'" + strings.NewReplacer("'", `\'`, `\`, `\\`).Replace(s) + "'" },
	func(s string) string {
		return "U&'" + strings.NewReplacer("'", "!0027", ";", "!+00003B").Replace(s) + "' UESCAPE '!'"
	},
	func(s string) string { return "/* '; /* $$ */ -- */ $own$" + s + "$own$ -- ';\n" },
}

// sendQuoted holds that a text stays a value, and a name a name, on their way through a router: in
// rows, conditions, definitions and what the catalog keeps of them.
func sendQuoted(t *testing.T, c *client) {
	t.Helper()
	r := rand.New(rand.NewPCG(1, 2))
	draw := func() (s string) {
		for range 1 + r.IntN(5) {
			s += meaningful[r.IntN(len(meaningful))]
		}
		return s
	}
	for round := range 12 {
		value := draw()
		name := `"` + strings.ReplaceAll(fmt.Sprint(round, draw()), `"`, `""`) + `"`
		text := strings.NewReplacer("@name", name, "@value", spellings[round%len(spellings)](value)).Replace(`
			CREATE TABLE @name (id int PRIMARY KEY, @name text DEFAULT @value CHECK (@name = @value));
			CREATE VIEW quoted AS SELECT @name AS v FROM @name WHERE @name = @value;
			INSERT INTO @name (id) SELECT generate_series(1, 6);
			INSERT INTO @name VALUES (7, @value);
			UPDATE @name SET @name = @value WHERE @name = @value;
			SELECT min(v), max(v || @value), count(*) FROM quoted;
			DROP TABLE @name CASCADE`)
		results, err := c.conn.Exec(t.Context(), text).ReadAll()
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if got, want := string(bytes.Join(results[5].Rows[0], []byte("|"))), value+"|"+value+value+"|7"; got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

// copyBadVectors holds that COPY refuses the vectors that a constant cannot be, in text and in binary.
func copyBadVectors(t *testing.T, c *client) {
	t.Helper()
	inBinary := func(elements ...float64) string {
		be := binary.BigEndian
		b := []byte("PGCOPY\n\xff\r\n\x00" + "\x00\x00\x00\x00\x00\x00\x00\x00" + "\x00\x02" + "\x00\x00\x00\x04\x00\x00\x00\x09")
		b = be.AppendUint32(be.AppendUint32(b, uint32(4+4*len(elements))), uint32(len(elements))<<16)
		for _, x := range elements {
			b = be.AppendUint32(b, math.Float32bits(float32(x)))
		}
		return string(b) + "\xff\xff"
	}
	for _, test := range []struct{ format, data, want string }{
		{"text", "9\t[NaN,1,2]\n", "22000"},
		{"text", "9\t[]\n", "22000"},
		{"csv", `9,"[1,2,Infinity]"`, "22000"},
		{"binary", inBinary(math.NaN(), 1, 2), "22000"},
		{"binary", inBinary(0, math.Inf(-1), 2), "22000"},
		{"binary", inBinary(), "22000"},
		{"binary", inBinary(1, 2), "22000"},
		{"binary", inBinary(1, 2, 3), ""},
	} {
		_, err := c.conn.CopyFrom(t.Context(), strings.NewReader(test.data), "COPY hostile_vectors FROM STDIN (FORMAT "+test.format+")")
		if got := codeOf(err); got != test.want {
			t.Errorf("COPY of %q: %v, want %q", test.data, err, test.want)
		}
	}
}
