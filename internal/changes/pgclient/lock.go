package pgclient

import "context"

// TryLock takes an advisory lock until the session ends, and reports false if another session has it.
func (c *Conn) TryLock(ctx context.Context, key int64) (bool, error) {
	return Value[bool](ctx, c, "SELECT pg_try_advisory_lock($1::int8)", key)
}

// Lock is TryLock, but waits. Commands exclude each other with it, because the lock ends with the
// process that holds it and works on PostgreSQL too.
func (c *Conn) Lock(ctx context.Context, key int64) error {
	return c.Run(ctx, "SELECT pg_advisory_lock($1::int8)", key)
}
