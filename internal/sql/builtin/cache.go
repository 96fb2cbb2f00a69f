package builtin

import "sync"

// cache keeps what was made of a text; it is emptied when it has grown too big.
type cache[T any] struct {
	mu   sync.Mutex
	made map[string]*T
}

// get gives nil for a text that is not there.
func (c *cache[T]) get(text string) *T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.made[text]
}

func (c *cache[T]) put(text string, made *T) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.made) >= 256 || c.made == nil {
		c.made = make(map[string]*T)
	}
	c.made[text] = made
}
