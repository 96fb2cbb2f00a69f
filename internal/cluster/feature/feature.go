// Package feature holds the flags with which an operator restricts what a process may do.
package feature

import (
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// Flag names one capability.
type Flag string

// The flags, by the capability that each allows.
const (
	Standbys   Flag = "ha-tier1"
	Regions    Flag = "ha-tier2"
	Sharding   Flag = "ha-tier3"
	Dedup      Flag = "ha-dedup"
	BranchPush Flag = "ha-branch-replication"
)

// Flags lists all flags.
var Flags = []Flag{Standbys, Regions, Sharding, Dedup, BranchPush}

const (
	// Setting is the read-only SQL setting that shows a process's Set.
	Setting = "helios.features"
	// Query returns a server's Set as text for Parse. A server without the setting allows everything.
	Query = "SELECT coalesce(current_setting('" + Setting + "', true), 'all')"
)

// Set is the enabled flags. The zero Set enables all.
type Set struct{ disabled []Flag }

// Parse reads a comma-separated list of flags, "all" or "none". The empty text means all.
func Parse(text string) (Set, error) {
	s := Set{disabled: slices.Clone(Flags)}
	switch text {
	case "", "all":
		return Set{}, nil
	case "none":
		return s, nil
	}
	for name := range strings.SplitSeq(text, ",") {
		flag := Flag(strings.TrimSpace(name))
		if !slices.Contains(Flags, flag) {
			return s, fmt.Errorf("unknown feature %q: use all, none, or some of %s", flag, Set{})
		}
		s.disabled = slices.DeleteFunc(s.disabled, func(f Flag) bool { return f == flag })
	}
	return s, nil
}

// Has reports whether a flag is enabled.
func (s Set) Has(f Flag) bool { return !slices.Contains(s.disabled, f) }

// Require returns SQLSTATE 0A000 if a flag is disabled. what is the subject of the message.
func (s Set) Require(f Flag, what string) error {
	if s.Has(f) {
		return nil
	}
	return types.Errorf("0A000", "%s needs the feature %s, which the server's --features leaves out", what, f)
}

// String lists the enabled flags in the form that Parse reads.
func (s Set) String() string {
	var names []string
	for _, f := range Flags {
		if s.Has(f) {
			names = append(names, string(f))
		}
	}
	if names == nil {
		return "none"
	}
	return strings.Join(names, ",")
}
