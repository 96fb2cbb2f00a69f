package regionsync

import (
	"testing"

	"github.com/heliosdb/helios/types"
)

func TestDecide(t *testing.T) {
	fresh := func(name string, empty bool) status { return status{Self: member{ID: name, Name: name}, Empty: empty} }
	// orphan is one of some regions whose trunk, a, is silent.
	orphan := func(name string, index uint64, regions int) status {
		s := fresh(name, false)
		s.Eligible, s.TrunkSilent = true, true
		s.Group = group{ID: "g", Terms: []term{{Number: 16, Trunk: "a"}}, progress: progress{Index: index}}
		for i, id := range []string{"a", "b", "c", "d"}[:regions] {
			s.Group.Members = append(s.Group.Members, member{ID: id, Name: id, Number: i})
		}
		return s
	}
	connected, ineligible := orphan("c", 5, 3), orphan("c", 9, 3)
	connected.TrunkSilent, ineligible.Eligible = false, false
	for _, c := range []struct {
		name       string
		self, peer status
		want       action
		code       string
	}{
		{"the first name founds", fresh("a", true), fresh("b", true), actFound, ""},
		{"the second waits", fresh("b", true), fresh("a", true), actWait, ""},
		{"data founds", fresh("b", false), fresh("a", true), actFound, ""},
		{"an empty region waits for it", fresh("a", true), fresh("b", false), actWait, ""},
		{"data cannot join", fresh("x", false), orphan("a", 5, 3), actWait, "55000"},
		{"an empty region joins", fresh("x", true), orphan("a", 5, 3), actJoin, ""},
		{"a majority promotes the first name", orphan("b", 5, 3), orphan("c", 5, 3), actPromote, ""},
		{"or the longest log", orphan("b", 5, 3), orphan("c", 6, 3), actWait, ""},
		{"of the eligible", orphan("b", 5, 3), ineligible, actPromote, ""},
		{"half is no majority", orphan("b", 5, 4), orphan("c", 5, 4), actWait, ""},
		{"a region that hears the trunk does not vote", orphan("b", 5, 3), connected, actWait, ""},
	} {
		if got, _, err := decide(c.self, []status{c.peer}, true); got != c.want || types.CodeOf(err) != c.code {
			t.Errorf("%s: %v, %v; want %v, %q", c.name, got, err, c.want, c.code)
		}
	}
}
