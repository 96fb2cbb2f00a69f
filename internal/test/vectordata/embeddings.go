package vectordata

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// Embeddings generates unit vectors that resemble a text encoder's: overlapping topics of unequal
// size, a low intrinsic dimension, a common offset, and a little noise in every dimension. A vector
// depends only on the seed and its number, so a large set needs no memory. It is safe for
// concurrent use.
type Embeddings struct {
	seed       uint64
	dims       int
	projection []float32 // dims rows of latentDims
	topics     []topic
	cumulative []float64 // running sum of the topics' sizes
}

// topic is a normal distribution in the latent space.
type topic struct{ centre, deviation [latentDims]float32 }

const (
	latentDims = 64
	topicCount = 200
	blendMax   = 0.5 // the largest weight of a vector's second topic
	noiseShare = 0.2 // the length of the noise relative to the signal
)

// NewEmbeddings returns a generator of vectors with dims dimensions.
func NewEmbeddings(dims int, seed uint64) *Embeddings {
	random := rand.New(rand.NewPCG(seed, math.MaxUint64))
	e := &Embeddings{seed: seed, dims: dims, projection: make([]float32, dims*latentDims), topics: make([]topic, topicCount)}
	for i := range e.projection {
		e.projection[i] = float32(random.NormFloat64() * math.Pow(float64(i%latentDims+1), -0.25))
	}
	total := 0.0
	for i := range e.topics {
		t := &e.topics[i]
		for axis, rank := range random.Perm(latentDims) {
			t.centre[axis] = float32(random.NormFloat64())
			t.deviation[axis] = float32(2 * math.Exp(-float64(rank)/20))
		}
		t.centre[0] += 2
		total += math.Pow(float64(i+1), -0.8)
		e.cumulative = append(e.cumulative, total)
	}
	return e
}

// At returns vector number n and its main topic. Lower topics have more vectors.
func (e *Embeddings) At(n int) (v []float32, mainTopic int) {
	random := rand.New(rand.NewPCG(e.seed, uint64(n)*0x9E3779B97F4A7C15))
	draw := func() int {
		i, _ := slices.BinarySearch(e.cumulative, random.Float64()*e.cumulative[topicCount-1])
		return i
	}
	mainTopic = draw()
	first, second, blend := &e.topics[mainTopic], &e.topics[draw()], blendMax*random.Float32()
	var latent [latentDims]float32
	for i := range latent {
		latent[i] = (1-blend)*first.centre[i] + blend*second.centre[i] + first.deviation[i]*float32(random.NormFloat64())
	}
	v = make([]float32, e.dims)
	distance.Dots(v, latent[:], e.projection, latentDims)
	width := float32(noiseShare * distance.Norm(v) * math.Sqrt(12/float64(e.dims)))
	for i := range v {
		v[i] += width * (random.Float32() - 0.5)
	}
	distance.Normalize(v)
	return v, mainTopic
}
