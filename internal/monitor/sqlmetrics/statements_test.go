package sqlmetrics

import (
	"strconv"
	"testing"
	"time"
)

func TestErrorLabelsAreBounded(t *testing.T) {
	const codes = 3000
	s := NewStatements()
	before := len(s.mu.errors)
	for i := range codes {
		s.Error(strconv.Itoa(90000+i), time.Now())
	}
	s.Error("23505", time.Now())
	s.Error("90000", time.Now())
	got := s.mu.errors
	if len(got) != before+customCodesMax+2 || got["other"] != codes-customCodesMax || got["23505"] != 1 || got["90000"] != 2 {
		t.Errorf("%d series: other %d, 23505 %d, 90000 %d", len(got), got["other"], got["23505"], got["90000"])
	}
}
