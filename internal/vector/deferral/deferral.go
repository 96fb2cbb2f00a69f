// Package deferral lets the shards of one nearest-neighbour search read only the rows that can win among those of all.
//
// A shard that searches alone must read its own best rows, although few of them are among the best of all shards. Where
// reads are dear, it therefore defers each candidate that the search's [Rivals] beat, and sends the router a [Report] of
// their estimates. The router derives better rivals from the reports and the rows, and asks again the shards that have a
// candidate which those do not beat. Shards and routers judge by the same function, [Rule.Beats].
//
// All distances are on the scale of an index, on which the errors of its codes are normal: L2 distances are squared.
package deferral

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Rivals is a sample of the distances of the best k rows of all shards, in ascending order. The last is that of the k-th.
// Empty rivals stand for rows that nobody knows yet, and beat every candidate. Nil ones permit no deferral.
type Rivals []float32

// sampled is the most distances in Rivals.
const sampled = 32

// RivalsAmong returns the rivals for the k least of some distances, which it sorts, or nil if there are fewer.
func RivalsAmong(distances []float64, k int) (r Rivals) {
	if k < 1 || len(distances) < k {
		return nil
	}
	slices.Sort(distances)
	step := (k + sampled - 1) / sampled
	for i := (k - 1) % step; i < k; i += step {
		r = append(r, math.Nextafter32(float32(distances[i]), math.MaxFloat32)) // a tie may be won by the key
	}
	return r
}

// Append appends the distances, with commas between them.
func (r Rivals) Append(b []byte) []byte {
	for i, d := range r {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendFloat(b, float64(d), 'g', -1, 32)
	}
	return b
}

// ParseRivals reads what Append wrote. The result is not nil.
func ParseRivals(text string) (Rivals, error) {
	r := Rivals{}
	for text != "" {
		var one string
		one, text, _ = strings.Cut(text, ",")
		d, err := strconv.ParseFloat(one, 32)
		if err != nil {
			return nil, err
		}
		r = append(r, float32(d))
	}
	return r, nil
}

// Candidate is a row of which a search knows only what its code says.
type Candidate struct {
	Bound  float32 // a lower bound of its distance
	Margin float32 // by which the estimate exceeds the bound; 0 if only the bound is known
}

// Estimate returns the likeliest distance.
func (c Candidate) Estimate() float64 { return float64(c.Bound) + float64(c.Margin) }

// Rule says which risk a search takes when it leaves a candidate unread.
type Rule struct {
	Sigmas float32 // the standard deviations in a candidate's margin
	Slack  float32 // the share of the best rows that may be missed for their estimates
}

// Beats reports whether a candidate may stay unread beside some rivals: its bound is beyond the last, or no more than the
// slack of them would have so high an estimate. Nearer rivals beat all that farther ones do.
func (u Rule) Beats(r Rivals, c Candidate) bool {
	if len(r) == 0 || c.Bound > r[len(r)-1] {
		return true
	}
	if u.Slack == 0 || !(c.Margin > 0 && c.Estimate() > float64(r[len(r)-1])) {
		return false
	}
	missed := 0.0
	for _, d := range r {
		missed += u.Overestimates(float64(d), c)
	}
	return missed <= float64(u.Slack)*float64(len(r))
}

// Overestimates returns the probability that a row at a distance gets an estimate as high as c's, from a code with the
// same margin.
func (u Rule) Overestimates(distance float64, c Candidate) float64 {
	return math.Erfc((c.Estimate()-distance)*float64(u.Sigmas/c.Margin)/math.Sqrt2) / 2
}

// Report lists the candidates that a shard has deferred. Its rows are complete if the final rivals beat them all.
type Report struct {
	Rule
	Candidates []Candidate
}

// Trim keeps the n candidates with the least bounds. If there were more, the last loses its margin, so that it stands for
// the rest.
func (r *Report) Trim(n int) {
	if len(r.Candidates) > n {
		slices.SortFunc(r.Candidates, func(a, b Candidate) int { return cmp.Compare(a.Bound, b.Bound) })
		r.Candidates = r.Candidates[:n]
		r.Candidates[n-1].Margin = 0
	}
}

// Contests reports whether a candidate may be among the rows that some rivals stand for. Any may if they are nil.
func (r Report) Contests(rivals Rivals) bool {
	return slices.ContainsFunc(r.Candidates, func(c Candidate) bool { return rivals == nil || !r.Beats(rivals, c) })
}

// String returns the text of a report, which is empty without candidates.
func (r Report) String() string {
	if len(r.Candidates) == 0 {
		return ""
	}
	b := appendPair(make([]byte, 0, 8+8*len(r.Candidates)), r.Sigmas, r.Slack)
	for _, c := range r.Candidates {
		b = appendPair(b, c.Bound, c.Margin)
	}
	return base64.StdEncoding.EncodeToString(b)
}

func appendPair(b []byte, x, y float32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, math.Float32bits(x)), math.Float32bits(y))
}

func pairAt(b []byte) (x, y float32) {
	return math.Float32frombits(binary.BigEndian.Uint32(b)), math.Float32frombits(binary.BigEndian.Uint32(b[4:]))
}

// ParseReport reads the text of a report that has candidates.
func ParseReport(text string) (r Report, err error) {
	b, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(b) < 16 || len(b)%8 != 0 {
		return r, errors.New("a report of deferred rows is malformed")
	}
	r.Sigmas, r.Slack = pairAt(b)
	for pair := range slices.Chunk(b[8:], 8) {
		bound, margin := pairAt(pair)
		r.Candidates = append(r.Candidates, Candidate{bound, margin})
	}
	return r, nil
}
