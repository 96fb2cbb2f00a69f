package workload

import (
	"encoding/json"
	"math"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/types"
)

func example(text string) func() Statement { return func() Statement { return Statement{Text: text} } }

func TestCallsFade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Store
		e := s.Record(Key{Database: 1, Query: 7}, example("a"))
		for range 7 {
			e.Count(0, false)
		}
		if e.Count(9, false) || e.Count(0, true) || len(s.Statements(2)) > 0 {
			t.Error("the entry has counted for another key")
		}
		for _, want := range []float64{8, 4, 2} {
			if got := s.Statements(1)[0].Calls; math.Abs(got-want) > 1e-9 {
				t.Errorf("%v calls, want %v", got, want)
			}
			time.Sleep(HalfLife)
		}
		if time.Sleep(8 * HalfLife); len(s.Statements(1)) > 0 || e.Count(0, false) {
			t.Error("an old statement is kept")
		}
	})
}

func TestFrequentStatementsSurvive(t *testing.T) {
	for _, text := range []string{"short", strings.Repeat("x", TextMax)} {
		var s Store
		for i := range 3 * entriesMax {
			s.Record(Key{Query: int64(i)}, example(text))
			if s.Record(Key{Query: -1}, example(text)); len(s.entries) > entriesMax || s.bytes > bytesMax+TextMax {
				t.Fatalf("after %d statements there are %d of %d bytes", i, len(s.entries), s.bytes)
			}
		}
		if calls := Merge(s.Statements(0))[0].Calls; calls < 3*entriesMax*0.9 {
			t.Errorf("the frequent statement has %v calls", calls)
		}
	}
}

func TestExampleIsRenewed(t *testing.T) {
	var s Store
	e := s.Record(Key{}, example("old"))
	for range renewal {
		if !e.Count(0, false) {
			e = s.Record(Key{}, example("newer"))
		}
	}
	if got := s.Statements(0)[0]; got.Text != "newer" || got.Calls != renewal+1 || s.bytes != len("newer") {
		t.Errorf("got %+v, and %d bytes", got, s.bytes)
	}
}

func TestStatementsTravel(t *testing.T) {
	row := &builtin.Variable{Name: "new", Type: types.T(types.RecordOID), Param: 1, Row: true, Fields: []builtin.Variable{{Name: "id", Type: types.T(types.Int4OID), Param: 2}}}
	sent := Statement{Key: Key{Query: math.MaxInt64}, Text: "a", Calls: 2, Variables: &Variables{}}
	sent.Variables.Note(sql.Name{"new"}, row)
	text, _ := json.Marshal(sent)
	var received Statement
	if err := json.Unmarshal(text, &received); err != nil {
		t.Fatal(err)
	}
	merged := Merge([]Statement{{Text: "b", Calls: 3}, received, sent})
	if got, _ := merged[0].Variables.Variable(sql.Name{"new"}); len(merged) != 2 || merged[0].Calls != 4 || !reflect.DeepEqual(got, row) {
		t.Errorf("got %+v with %+v", merged, got)
	}
}
