//go:build !linux

package main

import "time"

// ownTime is not asked for where the machine's is not known.
func ownTime() time.Duration { return 0 }

func adviseHugePages() {}

func yieldProcessor() {}
