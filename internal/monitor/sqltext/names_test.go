package sqltext

import (
	"strings"
	"testing"
)

func TestTruncationNotices(t *testing.T) {
	long, quote := strings.Repeat("a", 63), strings.Repeat("a", 40)+`"`+strings.Repeat("a", 22)
	for text, want := range map[string]string{
		"SELECT 1 AS " + long:                           "",
		`SELECT 1 AS "` + long + `"`:                    "",
		"SELECT '" + long + "b' -- b" + long:            "",
		"SELECT 1 AS " + long + "B":                     `identifier "` + long + `b" will be truncated to "` + long + `"`,
		`TABLE "` + long[:40] + `""` + long[:22] + `B"`: `identifier "` + quote + `B" will be truncated to "` + quote + `"`,
	} {
		var got string
		for _, notice := range TruncationNotices(text) {
			got += notice.Message
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
