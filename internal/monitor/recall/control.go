package recall

import "math"

// Estimate is the mean recall of some searches.
type Estimate struct {
	Samples      int
	sum, squares float64
}

// Add counts the recall of one search.
func (e *Estimate) Add(recall float64) {
	e.Samples, e.sum, e.squares = e.Samples+1, e.sum+recall, e.squares+recall*recall
}

// Mean is NaN without samples.
func (e Estimate) Mean() float64 { return e.sum / float64(e.Samples) }

// Interval returns the 95 % confidence interval of the mean.
func (e Estimate) Interval() (low, high float64) {
	margin := 1.96 * e.standardError()
	return max(0, e.Mean()-margin), min(1, e.Mean()+margin)
}

// standardError includes the variance of one coin toss, so that a few perfect searches prove little.
func (e Estimate) standardError() float64 {
	return math.Sqrt(max(0, e.squares-e.sum*e.Mean())+0.25) / float64(e.Samples)
}

// Exhaustive is the highest target that a controller sets. Searches then ask all cells and lists.
const Exhaustive = 0.9999

const (
	decideEvery = 10  // samples between two decisions
	settledFrom = 80  // samples from which a small shortfall counts
	window      = 400 // samples that an estimate covers at most
	lowerAfter  = 200 // samples before the effort is lowered, at first
	lowerLatest = 64 * lowerAfter
)

// controller adjusts the target that searches aim at until they reach the one that was asked for. It
// never aims lower than that. It is a step function without clock or lock.
type controller struct {
	target, aim float64
	recent      []float64 // a ring of the recalls since aim last changed
	seen        int       // their number, with those that the ring has dropped
	raises      int       // in a row, each of which fell short
	lowered     bool      // the last change
	patience    int       // samples before the next lowering
}

func newController(target float64) controller {
	return controller{target: target, aim: target, patience: lowerAfter}
}

// estimate covers the latest searches with the present aim.
func (c *controller) estimate() (e Estimate) {
	for _, recall := range c.recent {
		e.Add(recall)
	}
	return e
}

// observe takes the recall of a search with the present aim.
func (c *controller) observe(recall float64) {
	if len(c.recent) < window {
		c.recent = append(c.recent, recall)
	} else {
		c.recent[c.seen%window] = recall
	}
	if c.seen++; c.seen%decideEvery != 0 {
		return
	}
	e, errors := c.estimate(), 2.0
	if c.seen >= settledFrom {
		errors = 1
	}
	if c.aim > c.target { // calibration has failed once, and loses the benefit of the doubt
		errors--
	}
	allowed, missed := 1-c.target, 1-e.Mean()
	switch {
	case missed-errors*e.standardError() > allowed && c.aim < Exhaustive:
		if c.raises++; c.lowered && c.seen < lowerAfter {
			c.patience = min(2*c.patience, lowerLatest)
		}
		step := min(allowed/missed, 0.7) // steeper with each raise that has not helped
		c.scaleMisses(max(math.Pow(step, float64(4*c.raises-2)), 1.0/16))
	case c.seen >= c.patience && missed+2*e.standardError() < 0.6*allowed && c.aim > c.target:
		c.raises = 0
		c.scaleMisses(2)
	case c.seen >= lowerAfter:
		c.raises = 0
	}
}

// scaleMisses multiplies the misses that searches plan for, and begins a new estimate.
func (c *controller) scaleMisses(by float64) {
	c.aim = max(c.target, min(1-(1-c.aim)*by, Exhaustive))
	c.recent, c.seen, c.lowered = c.recent[:0], 0, by > 1
}
