package liveness

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/types"
)

// TestLeaseEndsInTime delays renewals at random, by up to several terms. A session that the router has given up
// never holds its lease for longer than a term, and one that the router keeps gets it back.
func TestLeaseEndsInTime(t *testing.T) {
	for seed := range uint64(100) {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			leases := NewLeases(func() time.Duration { return time.Since(began) })
			kept, dropped := leases.Grant(1), leases.Grant(2)
			var givenUp, healed atomic.Bool
			var messages atomic.Uint64
			delay := func() {
				if rng := rand.New(rand.NewPCG(seed, messages.Add(1))); !healed.Load() && rng.IntN(3) == 0 {
					time.Sleep(time.Duration(rng.Int64N(int64(3 * LeaseTerm))))
				}
			}
			router := Renewer{
				Sessions: func() map[string][]string {
					if givenUp.Load() {
						return map[string][]string{"node": {"1"}}
					}
					return map[string][]string{"node": {"1", "2"}}
				},
				Connect: func(context.Context, string) (func(string) error, func(), error) {
					var ticket Ticket
					return func(sql string) error {
						delay()
						defer delay()
						return leases.Renew(&ticket, strings.Split(sql, "'")[1])
					}, func() {}, nil
				},
			}
			ctx, stop := context.WithCancel(t.Context())
			go router.Run(ctx)

			time.Sleep(time.Minute + time.Duration(seed)*37*time.Millisecond)
			givenUp.Store(true)
			time.Sleep(LeaseTerm)
			for range 600 {
				if err := dropped.Check(); types.CodeOf(err) != "40001" {
					t.Fatalf("seed %d: a session that was given up may commit: %v", seed, err)
				}
				time.Sleep(100 * time.Millisecond)
			}
			healed.Store(true)
			kept.Await(ctx)
			if err := kept.Check(); err != nil {
				t.Errorf("seed %d: %v", seed, err)
			}
			stop()
			time.Sleep(4 * LeaseTerm)
		})
	}
}

func TestRenewalNeedsTicket(t *testing.T) {
	now := time.Hour
	leases := NewLeases(func() time.Duration { return now })
	lease := leases.Grant(7)
	now += LeaseTerm
	var ticket Ticket
	for _, valid := range []bool{false, true} {
		if err := leases.Renew(&ticket, "7 8"); err != nil || (lease.Check() == nil) != valid {
			t.Errorf("renewal: %v; lease: %v; want valid %t", err, lease.Check(), valid)
		}
	}
	if err := leases.Renew(&ticket, "seven"); types.CodeOf(err) != "22023" {
		t.Errorf("a malformed list: %v", err)
	}
}
