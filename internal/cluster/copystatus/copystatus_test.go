package copystatus

import "testing"

// TestWireForm pins the text, which routers and nodes of different releases exchange.
func TestWireForm(t *testing.T) {
	for text, want := range map[string]Status{
		"none 0 0 0":                    {State: None},
		"copying 1 2 0":                 {Copying, 1, 2, 0, ""},
		"following 1 2 3":               {Following, 1, 2, 3, ""},
		"failed 1 2 3":                  {Failed, 1, 2, 3, ""},
		"failed 1 2 3 the disk is full": {Failed, 1, 2, 3, "the disk is full"},
	} {
		if got, err := Parse(text); got != want || err != nil || want.String() != text {
			t.Errorf("%q parses as %#v, %v; %#v prints as %q", text, got, err, want, want)
		}
	}
	if _, err := Parse("following 1"); err == nil {
		t.Error("a truncated status parses")
	}
}
