package admission

// Wait is what a connection is waiting for, as far as its ticket knows.
type Wait int32

// The kinds of Wait.
const (
	Running Wait = iota
	ForClient
	ForMemory
	ForTurn
)

// Waits returns what the connection is waiting for. Any goroutine may call it, and t may be nil.
func (t *Ticket) Waits() Wait {
	if t == nil {
		return Running
	}
	return Wait(t.waits.Load())
}

// noteWait begins a wait, and returns the function that ends it. t may be nil.
func (t *Ticket) noteWait(w Wait) (end func()) {
	if t == nil {
		return func() {}
	}
	t.EndTurn()
	t.waits.Store(int32(w))
	return func() { t.waits.Store(int32(Running)) }
}
