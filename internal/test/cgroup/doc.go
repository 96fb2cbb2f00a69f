// Package cgroup gives the child processes of a test or a benchmark quotas of processor time, memory and
// disk reads, as if each had a small machine of its own.
//
// It needs Linux with cgroups v1 or v2, and the right to create one, which root has. A group is created below
// the caller's own, or on v2 beside it, because there a group with processes cannot limit children.
package cgroup
