package builtin

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/types"
)

var drawnKeys = []string{`"a"`, `"b"`, `"ab"`, `"\u0061"`, `""`, `"\\"`, `"a\": {"`, `"0"`, `"é"`}

// drawJSON draws a valid JSON text with odd white space, escapes and duplicate keys.
func drawJSON(t *rapid.T, depth int) string {
	space := func() string { return rapid.SampledFrom([]string{"", "", " ", "\n\t"}).Draw(t, "space") }
	kind := rapid.IntRange(0, 3).Draw(t, "kind")
	if kind == 0 || depth == 0 {
		return space() + rapid.SampledFrom([]string{
			`1`, `1.0`, `-0`, `-0.00`, `-0.5`, `1e2`, `null`, `true`, `false`, `"a"`, `"null"`, `"}, \""`, `"\\"`, `"\/\n"`, `"\\u0000"`,
			`"\ud83d\uDE00"`, `"\\ud83d"`,
		}).Draw(t, "scalar") + space()
	}
	members := make([]string, rapid.IntRange(0, 3).Draw(t, "members"))
	for i := range members {
		if members[i] = drawJSON(t, depth-1); kind > 1 {
			members[i] = space() + rapid.SampledFrom(drawnKeys).Draw(t, "key") + space() + ":" + members[i]
		}
	}
	if kind == 1 {
		return space() + "[" + strings.Join(members, ",") + space() + "]"
	}
	return space() + "{" + strings.Join(members, ",") + space() + "}" + space()
}

func drawJSONB(t *rapid.T) types.Value {
	v, err := types.NormalizeJSON(drawJSON(t, 4))
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func shownJSON(v types.Value) string {
	if v.IsNull() {
		return "NULL"
	}
	return fmt.Sprint(v.Kind(), " ", v.AsText())
}

// TestScannedPaths compares what is found in a document's text with what is found in its tree.
func TestScannedPaths(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for _, v := range []types.Value{types.Text(drawJSON(t, 6)), drawJSONB(t)} {
			d, err := openJSON(v)
			if err != nil {
				t.Fatal(err)
			}
			var steps []types.Value
			for range 7 {
				found, ok := d.path(steps)
				wantValue, wantText := types.Null, types.Null
				if ok {
					wantValue, wantText = found.value(), found.text()
				}
				args := []types.Value{v, types.NewArray(types.TextOID, steps)}
				value, _ := jsonAtPath(rawJSON.value, document.value)(nil, args)
				text, err := jsonAtPath(rawJSON.asText, document.text)(nil, args)
				if err != nil || shownJSON(value) != shownJSON(wantValue) || shownJSON(text) != shownJSON(wantText) {
					t.Fatalf("%s at %v: got %s and %s, %v; want %s", v.AsText(), steps, shownJSON(value), shownJSON(text), err, shownJSON(wantValue))
				}
				steps = append(steps, types.Text(rapid.SampledFrom(append([]string{"0", "a"}, found.Keys...)).Draw(t, "step")))
			}
		}
	})
}

func TestScanRefusesEscapesThatTextLacks(t *testing.T) {
	for _, escape := range []string{`\u0000`, `\ud83d`, `\uDE00`, `\ud83dx`, `\\ud83d\ude00`, `\ud83d\ud83d`} {
		if _, err := jsonMember(rawJSON.asText)(nil, []types.Value{types.Text(`{"a": 1, "b": "` + escape + `"}`), types.Text("a")}); err == nil {
			t.Errorf("%s is accepted", escape)
		}
	}
}

// TestNormalizedText compares the one-pass normalization with the printed tree, also for damaged texts.
func TestNormalizedText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		whole := drawJSON(t, 4)
		at := rapid.IntRange(0, len(whole)-1).Draw(t, "at")
		for _, text := range []string{whole, whole[:at], whole[:at] + whole[at+1:], whole[:at] + "," + whole[at:]} {
			rawJSON{text: text}.member("a") // it must not panic
			if types.CheckUTF8(text) != nil {
				continue
			}
			got, err := types.NormalizeJSON(text)
			tree, want := types.ParseJSON(text)
			if fmt.Sprint(err) != fmt.Sprint(want) || err == nil && got.AsText() != tree.Value().AsText() {
				t.Fatalf("%s: got %s, %v; want %s, %v", text, shownJSON(got), err, tree.Value().AsText(), want)
			}
		}
	})
}

// TestPathsOverMembers compares a path over the members that it names with the same path over the whole document.
func TestPathsOverMembers(t *testing.T) {
	paths := []string{
		`$`, `$.a`, `$.a == 1`, `$.a == $.b`, `$ ? (@.a == 1)`, `$ ? (@.a == 1).b`, `$ ? (@.a == 1) ? (exists(@.ab))`, `$.*`, `$.**`, `$[*].a`,
		`$[0].b`, `$.a ? (@.b == $.ab)`, `$ ? (@.a ? (@.b == 1).a == "a").b`, `$.a[$.b]`, `$.keyvalue()`, `$.a.keyvalue()`, `$.size()`, `$.type()`,
		`exists($ ? (@.a > 0))`, `$ ? (exists(@.*))`, `$ ? (@ == 1)`, `-$.a + $.b`, `$ ? (@.a[@.b] == 1).ab`, `$."\\" starts with "a"`, `1 ? ($.b == @)`,
	}
	rapid.Check(t, func(t *rapid.T) {
		doc := drawJSONB(t)
		for _, text := range paths {
			for _, text := range []string{text, "strict " + text} {
				path, err := parsedPath(text)
				if err != nil {
					t.Fatal(err)
				}
				wholeText := text + " "
				pathCache.put(wholeText, &compiledPath{JSONPath: path.JSONPath, readsAll: true})
				run := func(text string, all bool) string {
					items, found, failed, err := runPath(&Context{}, []types.Value{doc, types.Text(text)}, all)
					if !all {
						items = nil
					}
					return fmt.Sprint(types.JSON{Kind: types.JSONArray, Elems: items}.Value().AsText(), found, failed, err)
				}
				for _, all := range []bool{false, true} {
					if got, want := run(text, all), run(wholeText, all); got != want {
						t.Fatalf("%s over %s: got %s, want %s", text, doc.AsText(), got, want)
					}
				}
			}
		}
	})
}

// TestEqualStringsAsPathsDo compares the comparison of texts with the evaluation of the path, wherever it answers.
func TestEqualStringsAsPathsDo(t *testing.T) {
	answered := 0
	rapid.Check(t, func(t *rapid.T) {
		strings := rapid.SampledFrom([]string{`{"a": "a"}`, `{"a": "\"", "b": "a"}`, `{"a": "1", "b": "\""}`, `{"a": ["a"]}`})
		documents := rapid.OneOf(rapid.Custom(drawJSONB), rapid.Map(strings, types.JSONB))
		doc, vars := documents.Draw(t, "document"), documents.Draw(t, "variables")
		for _, text := range []string{
			`$.a == "a"`, `strict $.a == "\""`, `$.a == $b`, `strict $.b == $a`, `$.a == 1`, `$.a != "a"`, `$.a.b == "a"`, `$ == "a"`,
			`($.a == "a").type()`, `$.a == $b.a`, `$.a == $.b`, `"a" == $.a`,
		} {
			a := []types.Value{doc, types.Text(text), vars, types.Bool(false)}
			equal, ok := matchesAsStrings(a)
			if !ok {
				continue
			}
			items, _, _, err := runPath(&Context{}, a, true)
			if answered++; err != nil || len(items) != 1 || items[0].Kind != types.JSONBool || items[0].Bool != equal {
				t.Fatalf("%s over %s with %s: %v as texts, but %+v, %v", text, doc.AsText(), vars.AsText(), equal, items, err)
			}
		}
	})
	if answered == 0 {
		t.Error("no comparison was answered from the texts")
	}
}

// TestFiltersDoNotParseOtherMembers counts allocations: those of a filter must not grow with the document.
func TestFiltersDoNotParseOtherMembers(t *testing.T) {
	doc := types.JSONB(`{"a": [` + strings.Repeat(`{"b": 1.5}, `, 200) + `1], "owner": "t1"}`)
	funcs, paths := jsonFuncs(), jsonPathFuncs()
	for name, call := range map[string]struct {
		eval evalFunc
		args []types.Value
	}{
		"->> of jsonb": {funcs["jsonb_object_field_text"], []types.Value{doc, types.Text("owner")}},
		"->> of json":  {funcs["json_object_field_text"], []types.Value{types.Text(doc.AsText()), types.Text("owner")}},
		"@>":           {funcs["jsonb_contains"], []types.Value{doc, types.JSONB(`{"owner": "t2"}`)}},
		"@@":           {paths["jsonb_path_match_opr"], []types.Value{doc, types.Text(`$.owner == "t2"`)}},
		"@?":           {paths["jsonb_path_exists_opr"], []types.Value{doc, types.Text(`$ ? (@.owner == "t2")`)}},
	} {
		ctx := &Context{}
		if n := testing.AllocsPerRun(10, func() { _, _ = call.eval(ctx, call.args) }); n > 12 {
			t.Errorf("%s allocates %v times", name, n)
		}
	}
}
