package balance

import "net/netip"

// Distance is how far a node is from a router. The cluster map has no zones of nodes, so addresses decide:
// a subnet usually lies within one availability zone.
type Distance int32

// The distances, ascending. A node of unknown distance comes first, so that a read finds it out.
const (
	Unknown Distance = iota
	SameHost
	SameSubnet
	Elsewhere
	Detoured // reached through another process, which says nothing of its distance once that detour has ended
)

// detouredRounds is the number of rounds after which the next read locates a Detoured node again.
const detouredRounds = 32

// DistanceOf returns the distance of an address from a host whose interfaces have these addresses and masks.
func DistanceOf(node netip.Addr, own []netip.Prefix) Distance {
	if node = node.Unmap().WithZone(""); node.IsLoopback() {
		return SameHost
	}
	distance := Elsewhere
	for _, network := range own {
		if network.Addr() == node {
			return SameHost
		}
		if network.Contains(node) {
			distance = SameSubnet
		}
	}
	return distance
}

// Locate records the node's distance unless that is known. n may be nil.
func (n *Node) Locate(distance func() Distance) {
	if n != nil && n.distance.Load() == int32(Unknown) {
		n.distance.Store(int32(distance()))
	}
}

// forgetDetours makes the distance of each Detoured node unknown.
func (s *shard) forgetDetours() {
	s.primary.distance.CompareAndSwap(int32(Detoured), int32(Unknown))
	for _, n := range s.standbys {
		n.distance.CompareAndSwap(int32(Detoured), int32(Unknown))
	}
}

// outranks reports whether the node has fewer reads under way than another, or as many and is nearer.
func (n *Node) outranks(other *Node) bool {
	mine, theirs := n.reads.Load(), other.reads.Load()
	return mine < theirs || mine == theirs && n.distance.Load() < other.distance.Load()
}
