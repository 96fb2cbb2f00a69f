package vecindex

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// A large index has a second level: its centres are clustered into groups, and each is coded relative to
// the centre of its group, as a row is relative to that of its list. A search or an insert scans these
// codes, and reads only the few centres that may be near (rank_prefilter.go). Each node derives the level from
// the centres, so it is not stored, and nodes need not agree on it.

// An index has a second level if its vectors have at least groupedDimsMin dimensions, and its centres have at least
// groupedElementsMin elements in total.
var (
	groupedDimsMin     = threshold.Of("vecindex.groupedDimsMin", 384, 64, 128)
	groupedElementsMin = threshold.Of("vecindex.groupedElementsMin", 1<<19, 256, 1<<10)
)

// groupedFrom returns the number of elements in all centres from which an index with vectors of the given
// size has a second level. Scanning all quantized centres is faster while they stay in the processor's cache,
// and always for short vectors, whose codes have too few bits to rule out enough of them.
func groupedFrom(size int) int {
	if size < groupedDimsMin {
		return math.MaxInt
	}
	return groupedElementsMin
}

// level clusters the centres of an index's lists into groups, so that a search need not read every centre. It
// belongs to one version of the centres, and is immutable.
type level struct {
	groups  []group
	order   []int32 // the members of all groups, which point into it
	unknown []int32 // the lists without a centre
	trained int     // centres when the groups were trained
	added   int     // centres that have joined a group since
}

// group is a cluster of centres.
type group struct {
	centre  []float32
	members []int32 // ascending indices of centres
	coded   *list   // their codes, in that order; versions of the level share it while no member changes
}

// ungrouped marks a centre that is new since the last call of regroup.
const ungrouped = -1

// regroup updates the second level after the centres have changed. It codes only the groups that have
// gained or lost a member, and trains new ones when the centres have doubled, halved or been replaced.
func (c *centres) regroup(k *coder) {
	old, count := c.level, len(c.norms)
	if c.level = nil; len(c.rough) < k.groupedFrom {
		return
	}
	if old == nil || old.added > old.trained || 2*count < old.trained {
		if old = c.trainGroups(k.size); old == nil {
			return
		}
	}
	next := &level{groups: make([]group, len(old.groups)), trained: old.trained, added: old.added}
	for i, g := range old.groups {
		next.groups[i] = group{centre: g.centre, members: make([]int32, 0, len(g.members)), coded: g.coded}
	}
	for i, norm := range c.norms {
		if norm != norm {
			next.unknown = append(next.unknown, int32(i))
			continue
		}
		if c.groupOf[i] == ungrouped {
			c.groupOf[i] = next.nearest(c.at(i, k.size))
			next.groups[c.groupOf[i]].coded = nil
			next.added++
		}
		g := &next.groups[c.groupOf[i]]
		g.members = append(g.members, int32(i))
	}
	next.order = make([]int32, 0, count)
	for i := range next.groups {
		g := &next.groups[i]
		next.order = append(next.order, g.members...)
		if g.members = next.order[len(next.order)-len(g.members):]; g.coded == nil || len(g.members) != len(old.groups[i].members) {
			g.encode(c, k)
		}
	}
	c.level = next
}

// trainGroups clusters the centres by k-means, returns a level whose groups have no members yet, and marks every
// centre as ungrouped. It returns nil if no list has a centre. It makes about √n/4 groups for n centres, since more
// would cost a search more than their tighter codes save.
func (c *centres) trainGroups(size int) *level {
	var known [][]float32
	for i, norm := range c.norms {
		if c.groupOf[i] = ungrouped; norm == norm {
			known = append(known, c.at(i, size))
		}
	}
	count := max(1, int(math.Sqrt(float64(len(known)))/4))
	means, err := centroids.Centroids(known, centroids.Options{
		K: count, Metric: distance.L2, Iterations: 4, Sample: sampled * count, MaxRatio: math.MaxFloat32, Seed: 1,
	})
	if err != nil { // there is nothing to train on
		return nil
	}
	l := &level{trained: len(known), added: -len(known)}
	for _, mean := range means {
		l.groups = append(l.groups, group{centre: mean})
	}
	return l
}

// nearest returns the group whose centre is nearest to a vector.
func (l *level) nearest(v []float32) (nearest int32) {
	least := math.Inf(1)
	for i, g := range l.groups {
		if square := distance.L2Squared.Distance(v, g.centre); square < least {
			nearest, least = int32(i), square
		}
	}
	return nearest
}

// encode codes the members of a group.
func (g *group) encode(c *centres, k *coder) {
	g.coded = new(list)
	g.coded.codes = slices.Grow(g.coded.codes, inGroups(len(g.members))*k.size/64)
	for at, i := range g.members {
		code := k.encode(c.at(int(i), k.size), g.centre)
		g.coded.encode(at, code)
		g.coded.squares += float64(code.square)
	}
}

// bytes returns the level's size in memory. l may be nil.
func (l *level) bytes() (n int64) {
	if l == nil {
		return 0
	}
	for _, g := range l.groups {
		n += int64(4*(len(g.centre)+len(g.members))) + g.coded.codeBytes()
	}
	return n
}
