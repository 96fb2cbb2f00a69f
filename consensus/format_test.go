package consensus

import (
	"strings"
	"testing"
)

// TestDocumentFormat: a document that holds more than this build knows is neither read nor rewritten.
func TestDocumentFormat(t *testing.T) {
	for stored, refusal := range map[string]string{
		`{"id":"a"}`:                       "", // as b9ead5c wrote it
		`{"_format":1,"id":"a"}`:           "",
		`{"_format":1}`:                    "",
		`{"id":"a","rack":"r1"}`:           `unknown field "rack"`,
		`{"_format":1,"id":"a","rack":1}`:  `unknown field "rack"`,
		`{"_format":2,"id":"a"}`:           "format 2",
		`{"_format":"x","id":"a"}`:         "_format",
		`{"_format":1,"id":"a"}{"id":"b"}`: "trailing data",
	} {
		store := NewFake().Client("a")
		mustSwap(t, store, Put("nodes/a", []byte(stored), 0))
		_, err := Nodes(store).At("a").Update(t.Context(), func(n *Node) error { n.Weight = 5; return nil })
		item, _ := store.Get(t.Context(), "nodes/a")
		switch now := string(item.Value); {
		case refusal == "" && (err != nil || !strings.HasPrefix(now, `{"_format":1,"id":`)):
			t.Errorf("%s became %s, %v", stored, now, err)
		case refusal != "" && (err == nil || !strings.Contains(err.Error(), refusal) || now != stored):
			t.Errorf("%s became %s, %v; want it kept, and an error with %q", stored, now, err, refusal)
		}
	}
}

func TestHolderReadsPartOfALease(t *testing.T) {
	store := NewFake().Client("a")
	mustSwap(t, store, Put("shards/1/lease", []byte(`{"_format":1,"term":3,"holder":"a","renewals":9}`), 0))
	if got, _, err := Lease[Holder](store, 1).Load(t.Context()); got != (Holder{3, "a"}) || err != nil {
		t.Errorf("got %+v, %v", got, err)
	}
}
