package txntable

// Len returns the number of preparations.
func (d InDoubt) Len() int { return len(d.routers) + len(d.clients) }
