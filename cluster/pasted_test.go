package cluster

import (
	"strings"
	"testing"
)

const sampleFile = `cluster: shop
observers: [o1:5433, o2:5433, o3:5433]
slots: 4
shards:
  - id: 2
    weight: 200
    zone: eu
    nodes:
      - {id: b, sql: b:5432, native: b:5433}
  - id: 1
    nodes:
      - {id: a, sql: localhost:5432, native: a:5433}
`

// TestPastedFile: what an editor or a web page has put into a file is named, with its line.
func TestPastedFile(t *testing.T) {
	const (
		tab   = "a tab character in the indentation: YAML indents with spaces"
		nbsp  = "a no-break space (U+00A0): replace it by a plain space, or remove it"
		fence = "a Markdown code fence (```): remove the line"
	)
	with := func(old, text string) string { return strings.Replace(sampleFile, old, text, 1) }
	for name, test := range map[string]struct{ text, want string }{
		"tab before a dash":       {with("  - id: 2", "\t- id: 2"), "f:5: " + tab},
		"tab before a key":        {with("    zone", "\tzone"), "f:7: " + tab},
		"tab behind a dash":       {with("- id: 1", "-\tid: 1"), "f:10: " + tab},
		"fences":                  {"```yaml\n" + sampleFile + "```\n", "f:1: " + fence + "\nf:14: " + fence},
		"closing fence, CRLF":     {strings.ReplaceAll(sampleFile+"```", "\n", "\r\n"), "f:13: " + fence},
		"no-break indentation":    {with("    weight", "\u00a0\u00a0\u00a0\u00a0weight"), "f:6: " + nbsp},
		"no-break after a colon":  {with("slots: 4", "slots:\u00a04"), "f:3: " + nbsp},
		"no-break in a list":      {with(", o2", ",\u00a0o2"), "f:2: " + nbsp},
		"no-break behind a value": {with("zone: eu", "zone: eu\u00a0"), "f:7: " + nbsp},
		"zero width":              {with("b:5432", "b\u200b:5432"), "f:9: a zero width space (U+200B): remove it"},
		"curly quotes":            {with("zone: eu", "zone: “eu”"), `f:7: a left double quotation mark (U+201C): replace it by a plain quote (")`},
		"tab as a separator":      {with("slots: 4", "slots:\t4\t# four\u00a0slots"), ""},
		"no-break within a value": {with("zone: eu", "zone: eu\u00a0west"), ""},
		"byte order mark":         {"\ufeff" + sampleFile, ""},
		"another fault":           {"\ufeff# a\u00a0b\n" + with("slots: 4", "slots: 3"), "f:4: slots: 3 is not a power of two"},
	} {
		got := ""
		if _, err := ParseFile("f", []byte(test.text)); err != nil {
			got = err.Error()
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestDifferences(t *testing.T) {
	parse := func(text string) *File {
		f, err := ParseFile("f", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	running, err := New("shop", parse(sampleFile).Shards, []ShardID{1, 2, 1, 2})
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ old, text, want string }{
		{"", "", ""},
		{"localhost", "127.0.0.1", ""},
		{"slots: 4\n", "", ""},
		{"    weight: 200\n    zone: eu\n", "", ""},
		{sampleFile[strings.Index(sampleFile, "shards:"):], "", ""},
		{"slots: 4", "slots: 8", "f:3: slots: the file says 8, the cluster has 4"},
		{"weight: 200", "weight: 100", "f:6: shards[0].weight: the file says 100, shard 2 has 200"},
		{"zone: eu", "zone: us", `f:7: shards[0].zone: the file says "us", shard 2 has "eu"`},
		{"b:5433", "c:5433", `f:9: shards[0].nodes[0].native: the file says c:5433, node b is at "b:5433"`},
		{"id: a", "id: c", "f:11: shards[1].nodes: shard 1 has a node a, which the file lacks; f:12: shards[1].nodes[0].id: shard 1 has no node c"},
		{"id: 1", "id: 3", "f:4: shards: the cluster has a shard 1, which the file lacks; f:10: shards[1].id: the cluster has no shard 3: add it with helios reshard, or delete the entry"},
	} {
		var got []string
		for _, d := range parse(strings.Replace(sampleFile, test.old, test.text, 1)).Differences(running) {
			got = append(got, d.Error())
		}
		if got := strings.Join(got, "; "); got != test.want {
			t.Errorf("%q for %q: got %q, want %q", test.text, test.old, got, test.want)
		}
	}
}
