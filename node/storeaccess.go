package node

import (
	"context"
	"crypto/sha256"
	"errors"
	"net"
	"sync"

	"github.com/heliosdb/helios/consensus"
)

// storeCredentials is what this process shows to observers: the cluster's certificate, or the proof of
// its secret where all are on this machine.
func (w World) storeCredentials() consensus.Credentials {
	c := consensus.Credentials{Token: w.proof}
	if w.Trust != nil {
		c = consensus.Credentials{TLS: w.Trust.Client}
	}
	if w.links != nil {
		c.Dialer = w.links.dialer
	}
	return c
}

// refusedByObserver reports whether the observer at addr answers and refuses this process's proof.
func (w World) refusedByObserver(ctx context.Context, addr string) bool {
	return w.proof != "" && errors.Is(w.storeCredentials().Alive(ctx, addr), consensus.ErrRefused)
}

// proofKeeper decides who may call an observer on loopback, where no certificates are used. Every call
// must show the proof of a cluster secret. An observer that was given the secret accepts that one alone.
//
// One that was started without, as it may be on loopback, learns proofs: the first that is shown, and
// any that a process of the observer's own account shows, which can read the observer's files anyway.
type proofKeeper struct {
	learns     bool
	ownAccount func(client, server net.Addr) bool

	mu    sync.Mutex
	known map[[sha256.Size]byte]bool // by digest, so that the time of a lookup tells nothing of a proof
}

// newProofKeeper returns a keeper of one proof, or one that learns if that is empty.
func newProofKeeper(proof string) *proofKeeper {
	k := &proofKeeper{learns: proof == "", ownAccount: ownAccount, known: map[[sha256.Size]byte]bool{}}
	if proof != "" {
		k.known[sha256.Sum256([]byte(proof))] = true
	}
	return k
}

// admit is consensus.Options.Admit.
func (k *proofKeeper) admit(proof string, client, server net.Addr) bool {
	digest := sha256.Sum256([]byte(proof))
	k.mu.Lock()
	if k.learns && len(k.known) == 0 {
		k.known[digest] = true
	}
	known := k.known[digest]
	k.mu.Unlock()
	if known || !k.learns || !k.ownAccount(client, server) {
		return known
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.known[digest] = true
	return true
}
