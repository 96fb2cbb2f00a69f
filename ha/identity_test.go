package ha

import (
	"strings"
	"testing"
)

// TestIdentityFormat: the file of b9ead5c is read; one that holds more than this build knows is not.
func TestIdentityFormat(t *testing.T) {
	for line, refusal := range map[string]string{
		`{"incarnation":7}`:               "",
		`{"format":1,"incarnation":7}`:    "",
		`{"format":2,"incarnation":7}`:    "format 2",
		`{"incarnation":7,"witness":"a"}`: `unknown field "witness"`,
	} {
		id, err := parseIdentity([]byte(line))
		if refusal == "" && (err != nil || id.Incarnation != 7) || refusal != "" && (err == nil || !strings.Contains(err.Error(), refusal)) {
			t.Errorf("%s: got %+v, %v; want the refusal %q", line, id, err, refusal)
		}
	}
}
