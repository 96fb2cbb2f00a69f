package catalog

import (
	"sync"

	"github.com/heliosdb/helios/internal/sql"
)

// parsedTexts keeps the trees of recent texts of the catalog, because a definition that changes one part of
// a relation parses all its texts again. Nobody changes such a tree.
type parsedTexts[T any] struct {
	mu struct {
		sync.Mutex
		trees map[string]T
		bytes int // of their texts
	}
}

// parsedBytesMax bounds the texts of a parsedTexts, which starts anew when it is full.
const parsedBytesMax = 256 << 10

var (
	parsedExprs parsedTexts[sql.Expr]
	parsedViews parsedTexts[*sql.Select]
)

// get returns the tree of a text, from parse unless it is known.
func (p *parsedTexts[T]) get(text string, parse func(string) (T, error)) (T, error) {
	p.mu.Lock()
	tree, ok := p.mu.trees[text]
	p.mu.Unlock()
	if ok {
		return tree, nil
	}
	tree, err := parse(text)
	if err != nil || len(text) > parsedBytesMax/4 {
		return tree, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.bytes += len(text); p.mu.trees == nil || p.mu.bytes > parsedBytesMax {
		p.mu.trees, p.mu.bytes = map[string]T{}, len(text)
	}
	p.mu.trees[text] = tree
	return tree, nil
}
