package routers

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestFrozenAndDeadRouters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		thaw := make(chan struct{})
		g := NewGroup(Options{
			Self: uint32(len("myself, too")),
			List: func(context.Context) ([]string, error) { return []string{"dead", "frozen", "live", "myself, too"}, nil },
			Call: func(_ context.Context, addr, _ string) (string, error) {
				switch addr {
				case "dead":
					return "", fmt.Errorf("dial: %w", syscall.ECONNREFUSED)
				case "frozen":
					<-thaw // ignores its context
				}
				return fmt.Sprintf(`{"Router": %d, "Found": true, "FieldOfANewerRelease": 1}`, len(addr)), nil
			},
		})
		defer g.Close()
		for _, want := range []time.Duration{Timeout, 0} {
			began := time.Now()
			replies, silent := g.Ask(t.Context(), Request{Op: Sessions})
			if len(replies) != 1 || replies[0].From != "live" || !replies[0].Found || !slices.Equal(silent, []string{"frozen"}) {
				t.Errorf("replies %v, silent %v", replies, silent)
			}
			if got := time.Since(began); got != want {
				t.Errorf("took %s, want %s", got, want)
			}
		}
		close(thaw)
		time.Sleep(backoff)
		if replies, silent := g.Ask(t.Context(), Request{Op: Sessions}); len(replies) != 2 || len(silent) != 0 {
			t.Errorf("after the thaw: replies %v, silent %v", replies, silent)
		}
	})
}

func TestControlStoreAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		away := false
		g := NewGroup(Options{List: func(ctx context.Context) ([]string, error) {
			if away {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return []string{"a"}, nil
		}})
		g.Members(t.Context())
		away = true
		began := time.Now()
		for range 10 {
			if got := g.Members(t.Context()); !slices.Equal(got, []string{"a"}) {
				t.Errorf("members %v", got)
			}
		}
		if got := time.Since(began); got != listTimeout {
			t.Errorf("waited %s", got)
		}
	})
}
