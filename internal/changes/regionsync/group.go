package regionsync

import (
	"maps"
	"slices"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// group is what all regions agree on as of one entry of the trunk's log. Its methods are pure.
type group struct {
	ID     string `json:"id"`
	Stride int    `json:"stride"`
	Terms  []term `json:"terms"`
	progress
}

// progress is the part of a group that each log entry repeats.
type progress struct {
	Index    uint64            `json:"index"` // of the entry
	Strategy conflict.Strategy `json:"strategy"`
	Members  []member          `json:"members"`
	Merged   map[string]uint64 `json:"merged"` // by member ID, the last batch that the log includes
}

type member struct {
	ID        string   `json:"id"`
	Name      string   `json:"name"`
	Number    int      `json:"number"`
	Endpoints []string `json:"endpoints"`
	Removed   bool     `json:"removed,omitempty"`
}

// term is the reign of one trunk. Its number ends in the trunk's, so no two regions choose the same,
// and the greater term prevails without a vote.
type term struct {
	Number uint64   `json:"number"`
	Trunk  string   `json:"trunk"`
	After  progress `json:"after"` // the last entry that it took over
}

// position identifies a log entry together with all before it.
type position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

func (p progress) clone() progress {
	p.Members, p.Merged = slices.Clone(p.Members), maps.Clone(p.Merged)
	return p
}

func (p progress) member(id string) member {
	for _, m := range p.Members {
		if m.ID == id {
			return m
		}
	}
	return member{}
}

func (p progress) active() []member {
	return slices.DeleteFunc(slices.Clone(p.Members), func(m member) bool { return m.Removed })
}

// names returns the members' names by number.
func (p progress) names() []string {
	names := make([]string, catalog.MaxRegions)
	for _, m := range p.active() {
		names[m.Number] = m.Name
	}
	return names
}

func (g group) term() term {
	if len(g.Terms) == 0 {
		return term{}
	}
	return g.Terms[len(g.Terms)-1]
}

func (g group) positionAt(index uint64) position {
	p := position{Index: index}
	for _, t := range g.Terms {
		if t.After.Index < index {
			p.Term = t.Number
		}
	}
	return p
}

func (g group) position() position { return g.positionAt(g.Index) }

func (g group) contains(p position) bool { return p.Index <= g.Index && g.positionAt(p.Index) == p }

// common returns the last entry that g shares with a group of a greater term.
func (g group) common(other group) progress {
	same := 0
	for same < min(len(g.Terms), len(other.Terms)) && g.Terms[same].Number == other.Terms[same].Number {
		same++
	}
	last := g.progress
	for _, t := range slices.Concat(g.Terms[same:], other.Terms[same:]) {
		if t.After.Index < last.Index {
			last = t.After
		}
	}
	return last.clone()
}

// beginTerm makes a member the trunk of what the group has applied.
func (g *group) beginTerm(trunk string) {
	number := (g.term().Number/catalog.MaxRegions+1)*catalog.MaxRegions + uint64(g.member(trunk).Number)
	g.Terms = slices.DeleteFunc(slices.Clone(g.Terms), func(t term) bool { return t.After.Index >= g.Index })
	g.Terms = append(g.Terms, term{Number: number, Trunk: trunk, After: g.clone()})
}

// admit adds a region under the lowest free number, or adds endpoints to a member.
func (g *group) admit(m member, joining bool) error {
	if g.member(m.ID).Removed && !joining {
		return types.Errorf("55000", "region %q was removed", m.Name)
	}
	for i, have := range g.Members {
		switch {
		case have.Removed:
		case have.ID == m.ID:
			g.Members[i].Endpoints = slices.Compact(slices.Sorted(slices.Values(slices.Concat(have.Endpoints, m.Endpoints))))
			return nil
		case have.Name == m.Name:
			return errSameName(m.Name)
		}
	}
	if m.Number = slices.Index(g.names()[:g.Stride], ""); m.Number < 0 {
		return types.Errorf("54000", "there are already %d regions, which is the --ha-max-regions of the first", g.Stride)
	}
	g.Members = append(slices.DeleteFunc(g.Members, func(have member) bool { return have.ID == m.ID }), m)
	return nil
}

func errSameName(name string) error {
	return types.Errorf("42710", "another region is already named %q", name).
		WithHint("Choose another --ha-region. If that region is lost for good, run helios region remove first.")
}

// remove takes a region out. It stays listed, so that it learns of that when it returns.
func (g *group) remove(name string) error {
	at := slices.IndexFunc(g.Members, func(m member) bool { return m.Name == name && !m.Removed })
	if at < 0 {
		return types.Errorf("42704", "region %q does not exist", name)
	}
	if g.Members[at].ID == g.term().Trunk {
		return types.Errorf("55000", "region %q is the trunk", name).WithHint("Promote another region first.")
	}
	g.Members[at].Removed = true
	return nil
}
