package wal

import (
	"errors"
	"fmt"
)

// Errors of a log. After a failed write or sync, later appends, reads and truncations return ErrFailed, because the
// contents of the disk are then unknown.
var (
	ErrFailed    = errors.New("wal: the log failed")
	ErrDamaged   = errors.New("wal: a durable part of the log is damaged")
	ErrClosed    = errors.New("wal: the log is closed")
	ErrReleased  = errors.New("wal: the LSN is below the kept log")
	ErrBeyondEnd = errors.New("wal: the LSN is above the end of the log")
	ErrTruncated = errors.New("wal: the log was cut below the LSN")
	ErrBoundary  = errors.New("wal: no record begins at the LSN")
	ErrTooLarge  = errors.New("wal: the record is too large")
	ErrRefused   = errors.New("wal: the record does not continue the log")
)

// DamageError reports where the log is damaged, and wraps ErrDamaged. The node must not use this log, and is
// restored from a peer.
type DamageError struct {
	LSN    LSN
	Reason string
}

func (e *DamageError) Error() string { return fmt.Sprintf("%v at %v: %s", ErrDamaged, e.LSN, e.Reason) }

// Unwrap returns ErrDamaged.
func (e *DamageError) Unwrap() error { return ErrDamaged }

// damage converts an error about invalid record bytes to a DamageError. It returns other errors unchanged.
func damage(at LSN, err error) error {
	if notARecord(err) {
		return &DamageError{LSN: at, Reason: err.Error()}
	}
	return err
}
