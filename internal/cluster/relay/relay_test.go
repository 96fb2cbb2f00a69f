package relay

import (
	"errors"
	"reflect"
	"testing"

	"github.com/heliosdb/helios/types"
)

func TestRequestAndReportSurviveTheirText(t *testing.T) {
	request := Request{ID: 1, Home: 20000, Gated: []types.OID{3}, Loans: []Loan{{7, []int64{-1, 1 << 62}}}, Settings: "{\"a\":\n\"b\"}"}
	if got, err := ParseRequest(request.String()); err != nil || !reflect.DeepEqual(got, request) {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := ParseRequest(`{"id":1,"later":true}`); types.CodeOf(err) != "22023" {
		t.Errorf("a request with an unknown field: %v", err)
	}
	report := Report{ID: 12, Draws: []Draw{{7, 2, 9}}}
	if got, err := ParseReport(report.String(), 12); err != nil || got.Used(7) != 2 {
		t.Errorf("got %+v, %v", got, err)
	}
	if got, err := ParseReport(report.String(), 1); err != nil || !got.Empty() {
		t.Errorf("the report of another request gives %+v, %v", got, err)
	}
}

func TestMemoryBacksOff(t *testing.T) {
	var m Memory
	call := &Call{Statement: &Statement{}}
	skipped := func() (n int) {
		for !m.Advise(call) {
			n++
		}
		return n
	}
	for i, step := range []struct {
		err       error
		transient bool
		want      int
	}{{errors.New("the client's"), false, 0}, {Refusal("x"), true, 0}, {Refusal("x"), false, 8}, {Refusal("x"), false, 64}, {nil, false, 0}, {Refusal("x"), false, 8}} {
		call.Report.Transient = step.transient
		m.Learn(call, step.err)
		if !m.Advise(&Call{Statement: &Statement{}, Alone: true}) {
			t.Errorf("step %d: a refusal in a block counts outside", i)
		}
		if got := skipped(); got != step.want {
			t.Errorf("step %d: %d executions are not relayed, want %d", i, got, step.want)
		}
	}
}

func TestMemorySizesLoans(t *testing.T) {
	var m Memory
	call := &Call{Statement: &Statement{draws: map[types.OID]int{7: 1}}}
	for _, step := range [][2]int{{1, 40}, {40, 0}, {20, 20}, {20, 0}} { // lent, used
		if m.Advise(call); call.Wanted[7] != step[0] {
			t.Errorf("%d values are lent, want %d", call.Wanted[7], step[0])
		}
		call.Report.Draws = []Draw{{Sequence: 7, Count: step[1]}}
		m.Learn(call, nil)
	}
}
