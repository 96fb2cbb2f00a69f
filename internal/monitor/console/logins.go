package console

import (
	"crypto/rand"
	"crypto/sha256"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	maxLogins     = 1000
	loginIdle     = 30 * time.Minute
	loginLifetime = 12 * time.Hour
)

// login is what a token stands for. It holds no password.
type login struct {
	user, database, credential string
	began, used                time.Time
}

// tokenHash keys the logins, so that the time of a lookup reveals nothing about a token.
type tokenHash [sha256.Size]byte

// logins are the valid tokens. The zero value has none; it is safe for concurrent use.
type logins struct {
	mu struct {
		sync.Mutex
		byToken map[tokenHash]login
	}
}

// add returns a new token. At the limit, the least recently used login ends.
func (ls *logins) add(l login, now time.Time) string {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.mu.byToken == nil {
		ls.mu.byToken = map[tokenHash]login{}
	}
	all := ls.mu.byToken
	if len(all) >= maxLogins {
		delete(all, slices.MinFunc(slices.Collect(maps.Keys(all)), func(a, b tokenHash) int { return all[a].used.Compare(all[b].used) }))
	}
	token := rand.Text()
	l.began, l.used = now, now
	all[sha256.Sum256([]byte(token))] = l
	return token
}

// find returns the login of a token that has not expired, and notes its use.
func (ls *logins) find(token string, now time.Time) (login, bool) {
	key := sha256.Sum256([]byte(token))
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l, ok := ls.mu.byToken[key]
	if !ok || now.Sub(l.used) > loginIdle || now.Sub(l.began) > loginLifetime {
		delete(ls.mu.byToken, key)
		return login{}, false
	}
	l.used = now
	ls.mu.byToken[key] = l
	return l, true
}

func (ls *logins) remove(token string) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	delete(ls.mu.byToken, sha256.Sum256([]byte(token)))
}
