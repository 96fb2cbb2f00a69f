package remote

import "sync"

// logins keeps what nodes reported at the login of each connection that has been neither closed nor given up.
type logins struct {
	mu     sync.Mutex
	byConn map[*Conn]map[string]string
}

func (l *logins) add(c *Conn, parameters map[string]string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byConn == nil {
		l.byConn = map[*Conn]map[string]string{}
	}
	l.byConn[c] = parameters
}

func (l *logins) remove(c *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.byConn, c)
}

// Reported returns, by address, the values that nodes reported for a parameter at the logins of the open
// connections. A connection is left out before its user learns that it is lost, and before Discard returns.
func (c *Client) Reported(parameter string) map[string][]string {
	c.logins.mu.Lock()
	defer c.logins.mu.Unlock()
	values := map[string][]string{}
	for conn, parameters := range c.logins.byConn {
		if value := parameters[parameter]; value != "" {
			values[conn.Addr()] = append(values[conn.Addr()], value)
		}
	}
	return values
}
