package shardproto

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	gotypes "go/types"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/types"
)

// The texts in this file and in testdata are those of released builds. They may be added to, but
// never changed.

var known = Versions{Ownership: 7, Schema: 9}

var contexts = map[string]Context{
	"":                     {Versions: known},
	"v=8 s=10":             {Versions: Versions{8, 10}},
	"v=0 s=0":              {},
	"t=100":                {Versions: known, Snapshot: 100},
	"t=100 f=1":            {Versions: known, Snapshot: 100, Mode: Fixed},
	"f=3":                  {Versions: known, Replanned: true},
	"f=3 t=100 f=2 o=2,3":  {Versions: known, Replanned: true, Snapshot: 100, Mode: Pinned, Silent: []uint16{2, 3}},
	"a=0":                  {Versions: known, AnyNode: true},
	"r=0.333333 d=1e-07":   {Versions: known, Recall: 0.333333, Bound: 1e-7},
	"m=16384,16390":        {Versions: known, Uses: []types.OID{16384, 16390}},
	"u=7":                  {Versions: known, Refusals: 7},
	"q=4":                  {Versions: known, Quota: 4},
	"R=":                   {Versions: known, Rivals: []float32{}},
	"R=-0.5,1e-07":         {Versions: known, Rivals: []float32{-0.5, 1e-7}},
	"a=0 p=1":              {Versions: known, AnyNode: true, Balanced: true},
	"d=0.3333333333333333": {Versions: known, Bound: 1.0 / 3},
	"T=5 S=2":              {Versions: known, Order: Order{Tx: 5, Step: 2}},
	"T=5 S=2 J=0,3":        {Versions: known, Order: Order{Tx: 5, Step: 2, Joint: true, Rows: []uint32{0, 3}}},
	"M=1 H=0 W=1":          {Versions: known, MovesRows: true, Holds: true, Whole: true},
	"H=90":                 {Versions: known, Holds: true, HeldSince: 90},
	"L=1":                  {Versions: known, HoldsLocks: true},
	"K=1":                  {Versions: known, KeepsLocks: true},
	"c=16384:":             {Versions: known, Cells: Cells{16384: {}}},
	"C=3 A=2":              {Versions: Versions{7, 9}, Command: 3, AsOf: 2},
	"v=1 f=3 t=2 f=1 o=3 n=4 a=5 g=hx:1:2 b=1 k=1 w=1 h=1 e=timing r=0.95 d=1.5 s=6 c=16384:0,7": {
		Versions: Versions{1, 6}, Replanned: true, Snapshot: 2, Mode: Fixed, Silent: []uint16{3}, Above: 4, AnyNode: true, Floor: 5,
		GID: "hx:1:2", Continues: true, RouterChecksKeys: true, ChecksDeferred: true, ShortLockWait: true,
		Explain: "timing", Recall: 0.95, Bound: 1.5, Cells: Cells{16384: {0, 7}},
	},
}

func TestContextText(t *testing.T) {
	for text, c := range contexts {
		if got := string(c.Append([]byte("|"), known)); got != "|"+text {
			t.Errorf("wrote %q, want %q", got, "|"+text)
		}
		if got, err := Parse(text, known); err != nil || !reflect.DeepEqual(got, c) {
			t.Errorf("%q is read as %+v, %v", text, got, err)
		}
	}
	if got := string((&Context{Recall: 1.0 / 3}).Append(nil, Versions{})); got != "r=0.333333" {
		t.Errorf("wrote %q for a recall of one third", got)
	}
	several := Context{Cells: Cells{1: {2, 3}, 4: {}, 5: {6}}} // in any order
	if got, err := Parse(string(several.Append(nil, Versions{})), Versions{}); err != nil || !reflect.DeepEqual(got, several) {
		t.Errorf("cells of several tables are read as %v, %v", got.Cells, err)
	}
}

func TestMalformedContext(t *testing.T) {
	for _, text := range []string{"?=1", "q=x", "vv=1", "t", "t=-1", "v=9223372036854775808", "k=yes", "o=65536", "r=x", "R=1,x", "c=x:1", "c=1:x"} {
		if _, err := Parse("v=1 "+text, known); types.CodeOf(err) != "22023" || !strings.Contains(err.Error(), text) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestCommitText(t *testing.T) {
	gid := twophase.GID{Incarnation: 3, Seq: 41, Owner: 1}
	committed := twophase.Outcome{State: twophase.Committed, Time: 99}
	request := CommitRequest{GID: gid.String(), Above: 98, Participants: []uint16{2, 3}}
	for want, got := range map[string]string{
		"t=0":                             PrepareAbove(0),
		"PREPARE TRANSACTION 'hx:3:41:1'": Prepare(gid),
		"SET LOCAL helios.commit = 'hx:3:41:1@98;2,3'; COMMIT": request.Statement(),
		"COMMIT PREPARED 'hx:3:41:1@99'":                       Resolve(gid, committed),
		"ROLLBACK PREPARED 'hx:3:41:1'":                        Resolve(gid, twophase.Outcome{State: twophase.Aborted}),
	} {
		if got != want {
			t.Errorf("wrote %q, want %q", got, want)
		}
	}
	if got, err := ParseCommitRequest("hx:3:41:1@98;2,3"); err != nil || !reflect.DeepEqual(*got, request) {
		t.Errorf("read %v, %v", got, err)
	}
	for _, value := range []string{"", "hx:3:41:1", "x@98", "hx:3:41:1@;2", "hx:3:41:1@98;x"} {
		if _, err := ParseCommitRequest(value); types.CodeOf(err) != "22023" {
			t.Errorf("%q: %v", value, err)
		}
	}
	if name, o, ok := ParseCommitted("hx:3:41:1@99"); !ok || name != gid.String() || o != committed {
		t.Errorf("read %q, %v, %t", name, o, ok)
	}
	if _, _, ok := ParseCommitted("hx:3:41:1"); ok {
		t.Error("a name without a timestamp is read as a decision")
	}
}

// checkReply compares a reply with its text in both directions.
func checkReply[R any](t *testing.T, text string, reply R, format func(R) string, parse func(string) (R, error)) {
	t.Helper()
	if got := format(reply); got != text {
		t.Errorf("wrote %q, want %q", got, text)
	}
	if got, err := parse(text); err != nil || !reflect.DeepEqual(got, reply) {
		t.Errorf("%q is read as %+v, %v", text, got, err)
	}
	if _, err := parse("x"); err == nil {
		t.Errorf("any text is read as a %T", reply)
	}
}

func line[R interface{ Append([]byte) []byte }](reply R) string { return string(reply.Append(nil)) }

func TestReplyText(t *testing.T) {
	checkReply(t, "5 6 7 4", CatalogSummary{5, 6, 7, 4}, CatalogSummary.String, ParseCatalogSummary)
	checkReply(t, "5 6 ", View{Visible: 5, Clock: 6}, View.String, ParseView)
	checkReply(t, "5 6 2,3", View{5, 6, []uint16{2, 3}}, View.String, ParseView)
	checkReply(t, "hu:1:2:3:4:5:a+b committed@9", Finished{
		twophase.GID{Incarnation: 1, Seq: 2, Owner: 3, Database: 4, Role: 5, Name: "a b"}, twophase.Outcome{State: twophase.Committed, Time: 9},
	}, Finished.String, ParseFinished)
	checkReply(t, "-7+", Mark{-7, true}, Mark.String, ParseMark)
	checkReply(t, "7", Mark{7, false}, Mark.String, ParseMark)
	checkReply(t, "hx:1:2 local:1:8 3\n", LockWait{"hx:1:2", "local:1:8", 3}, line, ParseLockWait)
	checkReply(t, "16384 2 30\n", ScanCount{16384, 2, 30}, line, ParseScanCount)
	checkReply(t, "16384 7 30 4000\n", UnitCount{16384, 7, 30, 4000}, line, ParseUnitCount)
	if got, ok := ParseBlock("10,32,-1"); !ok || got != (Block{10, 32, -1}) || got.String() != "10,32,-1" {
		t.Errorf("a block is read as %v, %t", got, ok)
	}
	if _, ok := ParseBlock("10,0,1"); ok {
		t.Error("an empty block is accepted")
	}
}

func TestStoredRowBytes(t *testing.T) {
	row, want := StoredRow{Written: 1, Slot: 2, Value: []byte("v")}, "\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x02\x00\x00\x00\x01v"
	if got := string(row.Append(nil)); got != want {
		t.Errorf("wrote %q", got)
	}
	if got, rest, err := CutStoredRow([]byte(want + "next")); err != nil || !reflect.DeepEqual(got, row) || string(rest) != "next" {
		t.Errorf("read %+v and %q: %v", got, rest, err)
	}
	for n := range want {
		if _, _, err := CutStoredRow([]byte(want[:n])); err == nil {
			t.Errorf("%d bytes are read as a row", n)
		}
	}
}

func TestErrors(t *testing.T) {
	err := RestartAt(42)
	if got := fmt.Sprintln(StaleMap, err.Code, StaleSchema, err.Detail); got != "ZH001 ZH002 ZH003 42\n" {
		t.Errorf("codes and detail: %s", got)
	}
	if other := types.Errorf("40001", "other"); !AsksRetry(err) || TimestampOf(err) != 42 || AsksRetry(other) || TimestampOf(other) != 0 {
		t.Errorf("%v is not told from %v", err, other)
	}
}

// TestCallText compares every query in calls.go with the recorded ones and with the manual.
func TestCallText(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "calls.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	got := []string{CatalogAt(5), MarkRebuilt(16385), Strays(16384, "t.v")}
	ast.Inspect(file, func(n ast.Node) bool {
		if spec, ok := n.(*ast.ValueSpec); ok {
			if text, _ := strconv.Unquote(gotypes.ExprString(spec.Values[0])); strings.HasPrefix(text, "SELECT") {
				got = append(got, text)
			}
		}
		return true
	})
	slices.Sort(got)
	if want := readFile(t, "testdata/calls.txt"); strings.Join(got, "\n")+"\n" != want {
		t.Errorf("calls:\n%s\nwant:\n%s", strings.Join(got, "\n"), want)
	}
	page := readFile(t, "../../../docs/format/shardproto.md")
	for _, call := range got {
		name, _, _ := strings.Cut(call[strings.Index(call, ".")+1:], "(")
		if !strings.Contains(page, "| `"+name+"` |") {
			t.Errorf("docs/format/shardproto.md lacks %s", name)
		}
		if IsSequenceCall(call) != strings.HasPrefix(name, "sequence") {
			t.Errorf("IsSequenceCall(%q) is wrong", call)
		}
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
