package router

import (
	"slices"
	"time"
)

// forwardedSettings names the session settings that are sent to shards, so that they compute as the router
// would, wait as long for locks, and plan as the client asks.
var forwardedSettings = [...]string{
	"TimeZone", "DateStyle", "IntervalStyle", "extra_float_digits", "bytea_output", "lc_monetary", "lock_timeout", "work_mem",
	"helios.recall_target", "helios.vector_exact", "helios.vector_orders", "hnsw.ef_search", "ivfflat.probes",
	"pg_trgm.similarity_threshold", "pg_trgm.strict_word_similarity_threshold", "pg_trgm.word_similarity_threshold",
	"enable_seqscan", "enable_indexscan", "enable_bitmapscan", "enable_nestloop", "enable_hashjoin", "enable_mergejoin",
}

// settings holds the values of forwardedSettings, in that order; "" means unknown.
type settings [len(forwardedSettings)]string

// byKey returns settings under which a join probes an index for each row, in the rows' order.
func (s settings) byKey() settings {
	for i, name := range forwardedSettings {
		switch name {
		case "enable_hashjoin":
			s[i] = "off"
		case "enable_indexscan", "enable_nestloop":
			s[i] = "on"
		}
	}
	return s
}

// withShortLockTimeout returns settings under which a shard waits only briefly for a lock. Unlike
// Context.ShortLockWait, they let a restarted statement keep the locks that it got.
func (s settings) withShortLockTimeout() settings {
	s[slices.Index(forwardedSettings[:], "lock_timeout")] = "10ms"
	return s
}

// settings returns the session's values of forwardedSettings, cached until one changes, or defaults for an
// internal transaction.
func (t *Tx) settings() settings {
	if t.o.Info == nil {
		own := settings{"UTC"}
		own[slices.Index(forwardedSettings[:], "enable_hashjoin")] = "on" // byKey may have left it off
		own[slices.Index(forwardedSettings[:], "lock_timeout")] = "0"     // withShortLockTimeout may have left it short
		return own
	}
	now := t.o.Info.Settings()
	if known := t.s.settings.Load(); known != nil && known.of == now {
		return known.settings
	}
	read := &cachedSettings{of: now, staleness: stalenessOf(t.o.Info.Raw)}
	for i, name := range forwardedSettings {
		read.settings[i], _ = t.o.Info.Raw(name)
	}
	if read.settings[0] == "" {
		read.settings[0] = "UTC"
	}
	t.s.settings.Store(read)
	return read.settings
}

// cachedSettings caches the values that the router derives from a session's settings. The field of identifies
// the version of the settings from which they were derived.
type cachedSettings struct {
	of        any
	staleness time.Duration // that balanced reads permit; 0 if reads are not balanced
	settings
}
