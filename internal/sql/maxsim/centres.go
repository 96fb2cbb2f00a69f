package maxsim

import (
	"encoding/binary"
	"math"
	"math/bits"
	"math/rand/v2"
)

// signs are those of one vector in a sketch. Their Hamming distance estimates the angle of two vectors.
type signs [2]uint64

func signsOf(sketch []byte) signs {
	return signs{binary.LittleEndian.Uint64(sketch), binary.LittleEndian.Uint64(sketch[8:])}
}

func (a signs) distance(b signs) int {
	return bits.OnesCount64(a[0]^b[0]) + bits.OnesCount64(a[1]^b[1])
}

func nearest(centres []signs, v signs) (at, distance int) {
	distance = math.MaxInt
	for i, c := range centres {
		if d := c.distance(v); d < distance {
			at, distance = i, d
		}
	}
	return at, distance
}

const (
	trainRounds = 3
	// samplePerCentre is how many vectors training looks at for each centre.
	samplePerCentre = 16
	// beam is the number of regions in which a vector's nearest centre is sought.
	beam = 3
)

// cluster returns k centres of at least k vectors, by k-means with a majority vote on each sign.
func cluster(vectors []signs, k int) []signs {
	centres, votes := make([]signs, k), make([][8 * signBytes]int32, k)
	for i := range centres {
		centres[i] = vectors[i*len(vectors)/k]
	}
	for range trainRounds {
		clear(votes)
		for _, v := range vectors {
			at, _ := nearest(centres, v)
			for bit := range votes[at] {
				votes[at][bit] += int32(v[bit/64]>>(bit%64)&1)*2 - 1
			}
		}
		for at := range centres {
			for bit, vote := range &votes[at] {
				if mask := uint64(1) << (bit % 64); vote > 0 {
					centres[at][bit/64] |= mask
				} else if vote < 0 {
					centres[at][bit/64] &^= mask
				}
			}
		}
	}
	return centres
}

// quantizer assigns vectors to centres in two steps, so that a vector is compared with about the root of
// their number. It may miss the nearest centre. A search ranks all of them.
type quantizer struct {
	regions []signs
	first   []int // by region, the position of its first centre; then the number of centres
	centres []signs
}

// newQuantizer trains about k centres on a sample of at least one vector, which it shuffles.
func newQuantizer(sample []signs, k int) quantizer {
	rand.New(rand.NewPCG(1, 1)).Shuffle(len(sample), func(i, j int) { sample[i], sample[j] = sample[j], sample[i] })
	k = min(k, len(sample))
	regions := cluster(sample, int(math.Sqrt(float64(k))))
	parts := make([][]signs, len(regions))
	for _, v := range sample {
		at, _ := nearest(regions, v)
		parts[at] = append(parts[at], v)
	}
	q := quantizer{first: []int{0}}
	for at, part := range parts {
		if len(part) > 0 {
			q.regions, q.centres = append(q.regions, regions[at]), append(q.centres, cluster(part, max(1, k*len(part)/len(sample)))...)
			q.first = append(q.first, len(q.centres))
		}
	}
	return q
}

// assign returns the position of a centre near v.
func (q *quantizer) assign(v signs) (centre int) {
	var best [beam]struct{ region, nearness int } // descending
	for region, c := range q.regions {
		nearness, at := 8*signBytes+1-c.distance(v), beam
		for ; at > 0 && best[at-1].nearness < nearness; at-- {
			if at < beam {
				best[at] = best[at-1]
			}
		}
		if at < beam {
			best[at].region, best[at].nearness = region, nearness
		}
	}
	least := math.MaxInt
	for _, b := range best {
		if at, d := nearest(q.centres[q.first[b.region]:q.first[b.region+1]], v); d < least {
			centre, least = q.first[b.region]+at, d
		}
	}
	return centre
}
