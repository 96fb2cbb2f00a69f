package detour

import (
	"cmp"
	"math/rand/v2"
	"slices"
)

// Member is a process of the cluster. Its addresses are the only ones that a detour leads to.
type Member struct {
	Name  string
	Shard uint16 // 0 for a router or an observer
	SQL   string // empty for an observer
	GRPC  string // empty for a router
}

// door returns the address at which the member is asked to carry.
func (m Member) door() string { return cmp.Or(m.GRPC, m.SQL) }

// directory is an immutable list of members.
type directory struct {
	self   Member
	others []Member
	byAddr map[string]Member
}

// newDirectory lists members. Of two with one address, the earlier counts.
func newDirectory(self Member, members []Member) *directory {
	d := &directory{self: self, byAddr: map[string]Member{}}
	for _, m := range slices.Concat([]Member{self}, members) {
		_, known := d.byAddr[m.door()]
		if !known && m.door() != "" && m.Name != self.Name {
			d.others = append(d.others, m)
		}
		for _, addr := range []string{m.SQL, m.GRPC} {
			if _, known := d.byAddr[addr]; !known && addr != "" {
				d.byAddr[addr] = m
			}
		}
	}
	return d
}

// name returns the name of the member at an address, or else the address.
func (d *directory) name(addr string) string { return cmp.Or(d.byAddr[addr].Name, addr) }

// A search asks at most carriersMax members, so that the loss of a machine in a large cluster causes no storm. At
// most likelyMax of them are chosen for a reason, and the rest at random, so that repeated searches try all.
const carriersMax, likelyMax = 12, 8

// carriers returns the doors of the members to ask for a way to addr. proven are those that carry for other links.
// The next most likely to see both sides are the nodes of the two ends' shards, and the observers.
func (d *directory) carriers(addr string, proven []string) (doors []string) {
	target := d.byAddr[addr]
	rank := func(m Member) int {
		switch {
		case slices.Contains(proven, m.door()):
			return 0
		case m.Shard != 0 && (m.Shard == target.Shard || m.Shard == d.self.Shard):
			return 1
		case m.SQL == "":
			return 2
		}
		return 3
	}
	all := slices.DeleteFunc(slices.Clone(d.others), func(m Member) bool { return m.door() == target.door() })
	shuffle(all)
	slices.SortStableFunc(all, func(a, b Member) int { return rank(a) - rank(b) })
	shuffle(all[min(len(all), likelyMax):])
	for _, m := range all[:min(len(all), carriersMax)] {
		doors = append(doors, m.door())
	}
	return doors
}

func shuffle[T any](list []T) {
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
}
