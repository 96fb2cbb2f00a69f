//go:build chaosbug

package wal

import "os"

func confirmEarly() bool { return os.Getenv("HELIOS_BUG") == "confirm before the sync" }
