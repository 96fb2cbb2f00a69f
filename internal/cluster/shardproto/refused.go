package shardproto

import (
	"math"
	"strconv"
	"strings"
)

// Refused is the value of RefusedParameter: the distances of the nearest rows that a search's filter has
// rejected, with commas. It has as many as Context.Refusals, unless fewer are nearer than the last result.
type Refused string

// RefusedUnknown is the report of a search that has not seen the rejected rows, as when another index has
// found those that pass.
const RefusedUnknown Refused = "?"

// RefusedAt returns the report of some distances.
func RefusedAt(distances []float64) Refused {
	text := []byte{'='} // an absent parameter reads as empty
	for i, d := range distances {
		if i > 0 {
			text = append(text, ',')
		}
		text = strconv.AppendFloat(text, d, 'g', -1, 32)
	}
	return Refused(text)
}

// Within counts the rejected rows that may be no farther than a distance. known is false if the report does
// not say.
func (r Refused) Within(distance float64) (rows int, known bool) {
	list, known := strings.CutPrefix(string(r), "=")
	for known && list != "" {
		var one string
		one, list, _ = strings.Cut(list, ",")
		d, err := strconv.ParseFloat(one, 64)
		if known = err == nil; d-1e-6*math.Abs(d) <= distance {
			rows++
		}
	}
	return rows, known
}
