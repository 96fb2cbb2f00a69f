package types

import (
	"fmt"
	"runtime/debug"
)

// Panic is what a goroutine ended with that worked for a statement; it is the Cause of the
// statement's error.
type Panic struct {
	Value any
	Stack []byte
}

func (p *Panic) Error() string { return fmt.Sprintf("panic: %v", p.Value) }

// Guarded runs what a goroutine does for a statement. A panic there would end the process; so
// it is the statement's error, XX000, and pgwire logs it.
func Guarded(f func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = &Error{
				Code: "XX000", Message: "internal error", Detail: "See the server log for details.",
				Cause: &Panic{Value: v, Stack: debug.Stack()},
			}
		}
	}()
	return f()
}
