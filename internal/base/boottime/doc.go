// Package boottime is the clock of leases. It never goes back, and keeps running while the machine is suspended.
package boottime
