package router

import (
	"slices"
	"time"
)

// passed are the settings that shards need to compute as the router would, to wait as long
// for locks, and to plan as the client asks.
var passed = [...]string{
	"TimeZone", "DateStyle", "IntervalStyle", "extra_float_digits", "bytea_output", "lock_timeout", "work_mem",
	"helios.recall_target", "helios.vector_exact", "hnsw.ef_search", "ivfflat.probes",
	"pg_trgm.similarity_threshold", "pg_trgm.strict_word_similarity_threshold", "pg_trgm.word_similarity_threshold",
	"enable_seqscan", "enable_indexscan", "enable_bitmapscan", "enable_nestloop", "enable_hashjoin", "enable_mergejoin",
}

// settings are the values of passed; "" is one that is not known.
type settings [len(passed)]string

// byKey returns settings under which a join probes an index for each row, in the rows' order.
func (s settings) byKey() settings {
	for i, name := range passed {
		switch name {
		case "enable_hashjoin":
			s[i] = "off"
		case "enable_indexscan", "enable_nestloop":
			s[i] = "on"
		}
	}
	return s
}

// impatient returns settings under which a shard waits only briefly for a lock. Unlike Context.ShortLockWait,
// they let a restarted statement keep the locks that it got.
func (s settings) impatient() settings {
	s[slices.Index(passed[:], "lock_timeout")] = "10ms"
	return s
}

// settings are the session's, read anew when one has changed.
func (t *Tx) settings() settings {
	if t.o.Info == nil {
		own := settings{"UTC"}
		own[slices.Index(passed[:], "enable_hashjoin")] = "on" // byKey may have left it off
		own[slices.Index(passed[:], "lock_timeout")] = "0"     // and impatient, short
		return own
	}
	now := t.o.Info.Settings()
	if known := t.s.passed.Load(); known != nil && known.of == now {
		return known.settings
	}
	read := &passedSettings{of: now, staleness: stalenessOf(t.o.Info.Raw)}
	for i, name := range passed {
		read.settings[i], _ = t.o.Info.Raw(name)
	}
	if read.settings[0] == "" {
		read.settings[0] = "UTC"
	}
	t.s.passed.Store(read)
	return read.settings
}

// passedSettings are the settings of one state of a session's.
type passedSettings struct {
	of        any
	staleness time.Duration // that balanced reads permit; 0 if reads are not balanced
	settings
}
