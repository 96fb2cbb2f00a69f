// Package syncutil provides the mutexes of the transaction and replication paths. They are those of
// package sync, except under the build tag lockpause: then a goroutine sometimes pauses before it
// locks and after it unlocks. That widens the gaps between critical sections, where the race
// detector sees nothing, so that tests find code that relies on state it no longer holds.
package syncutil
