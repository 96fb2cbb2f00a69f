package router

import (
	"fmt"
	"regexp"
	"strconv"
)

// searchWork sums the work of a statement's vector searches over all shards, for EXPLAIN ANALYZE. The plan that it shows
// is only the slowest shard's.
type searchWork struct {
	requests, lists, codes, compared, read int
}

var searchCounts = regexp.MustCompile(`(?:lists=(\d+)/\d+ )?codes=(\d+) rows compared=(\d+) rows read=(\d+)`)

// add counts the searches in the plan that a shard has reported.
func (w *searchWork) add(plan string) {
	searches := searchCounts.FindAllStringSubmatch(plan, -1)
	for _, counts := range searches {
		for i, sum := range []*int{&w.lists, &w.codes, &w.compared, &w.read} {
			n, _ := strconv.Atoi(counts[i+1]) // a search of an order has no lists
			*sum += n
		}
	}
	w.requests += min(len(searches), 1)
}

// lines returns what EXPLAIN shows, which is nothing unless several requests have searched.
func (w *searchWork) lines() []string {
	if w.requests < 2 {
		return nil
	}
	const format = "Searches of all %d requests: %d lists, %d codes, %d rows compared, %d rows read"
	return []string{fmt.Sprintf(format, w.requests, w.lists, w.codes, w.compared, w.read)}
}
