package session

import (
	"math"
	"strconv"

	"github.com/heliosdb/helios/internal/sql/catalog"
)

// Recall is the share of the true nearest neighbours that a search aims to find, by a vector
// index if there is one; at 1 all rows are compared. It is helios.recall_target, and more when
// pgvector's setting for the index's method asks for more than usual.
func (i *Info) Recall(x *catalog.Index) float64 {
	set := &i.values().often().recall
	if set.exact {
		return 1
	}
	target := set.target
	if x == nil {
		return target
	}
	switch x.Method {
	case "hnsw":
		return fewerMisses(target, usualCandidates, set.candidates)
	case "ivfflat":
		lists, probes := float64(listsOf(x)), set.probes
		if probes >= lists {
			return 1
		}
		return fewerMisses(target, math.Sqrt(lists), probes)
	}
	return target
}

// VectorOrders reports whether searches may use orders of codes, and have them built: helios.vector_orders.
func (i *Info) VectorOrders() bool { return i.values().often().recall.orders }

// usualCandidates is pgvector's default of hnsw.ef_search. For ivfflat.probes, whose default finds
// little, its manual begins with the square root of the lists.
const usualCandidates = 40

// fewerMisses lets a search that is to go n times as far as usual miss an n-th of what it would.
// That is about what pgvector's searches do. One that is to go less far keeps to the target.
func fewerMisses(target, usual, asked float64) float64 {
	return 1 - (1-target)*min(1, usual/asked)
}

// listsOf is the option of an ivfflat index, or pgvector's default.
func listsOf(x *catalog.Index) int {
	for _, o := range x.Options {
		if o.Name == "lists" && o.Value != nil {
			if n, err := strconv.Atoi(*o.Value); err == nil {
				return n
			}
		}
	}
	return 100
}

// recallSettings are the settings that Recall and VectorOrders depend on.
type recallSettings struct {
	exact, orders              bool
	target, candidates, probes float64
}

func recallSettingsOf(v *values) recallSettings {
	text, _ := v.get("helios.recall_target")
	target, err := strconv.ParseFloat(text, 64)
	return recallSettings{
		exact:  err != nil || v.on("helios.vector_exact") || !v.on("enable_indexscan"), // pgvector's way to the exact answer
		orders: v.on("helios.vector_orders"),
		target: target, candidates: float64(v.number("hnsw.ef_search")), probes: float64(v.number("ivfflat.probes")),
	}
}
