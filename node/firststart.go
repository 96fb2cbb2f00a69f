package node

import (
	"context"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
)

// firstStart is what all shards set up their catalogs from: the first node to need it
// writes it.
type firstStart struct {
	Database string `json:"database"`
	Verifier string `json:"verifier"`
	OneShard bool   `json:"oneShard,omitempty"`
}

// storeFirstStart stores proposal unless there is a firstStart, and returns the one in force.
func storeFirstStart(ctx context.Context, store consensus.Store, proposal firstStart) (firstStart, error) {
	return consensus.At[firstStart](store, "bootstrap").Update(ctx, func(f *firstStart) error {
		if f.Database == "" {
			*f = proposal
		}
		return nil
	})
}

func (m *member) firstStart(ctx context.Context, current *cluster.Map) (firstStart, error) {
	first, err := storeFirstStart(ctx, m.o.store, firstStart{Database: m.o.database, Verifier: m.o.verifier, OneShard: len(current.Shards) == 1})
	// A verifier has a salt of its own: an equal one is this node's.
	if tell := m.o.founded; err == nil && first.Verifier == m.o.verifier && tell != nil {
		m.o.founded = nil
		tell()
	}
	return first, err
}
