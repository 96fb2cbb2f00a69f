package histories

import (
	"fmt"
	"slices"
)

// GenerateRestore returns the history of a seed for the restore of one shard: sharded, with an archive and
// branches. Three in four have Late steps, which that archive lacks.
func GenerateRestore(seed uint64) History {
	g := generate(seed, []Follower{Archive, Branch})
	h := g.h
	h.Sharded = true
	h.Steps = slices.DeleteFunc(h.Steps, func(s Step) bool { return s.Kind == Detach })
	if seed%2 == 1 { // beside a branch, TRUNCATE keeps a table's storage
		h.Steps = slices.Insert(h.Steps, g.IntN(len(h.Steps)), Step{Kind: Fork, Text: "early"})
	}
	if seed%4 == 3 {
		return *h
	}
	for range 3 {
		h.Late = append(h.Late, g.late(pick(g, g.tables...)))
	}
	// One of each kind whose effect on the rows no definition shows, on different tables if there are enough.
	for i, change := range []func(*generator, *table) Step{(*generator).truncate, (*generator).rescale, (*generator).splitDefault} {
		h.Late = append(h.Late, change(g, g.tables[(int(seed)+i)%len(g.tables)]))
	}
	h.Late = slices.Insert(h.Late, g.IntN(len(h.Late)+1), Step{Kind: Fork, Text: "late"})
	return *h
}

func (g *generator) late(t *table) Step {
	switch g.IntN(8) {
	case 0:
		return Step{Kind: Reshard}
	case 1, 2:
		return g.placement()
	case 3:
		return g.truncate(t)
	}
	s := g.definition()
	s.Text = s.Schema
	return s
}

func (g *generator) truncate(t *table) Step {
	return Step{Kind: SQL, Text: "TRUNCATE " + t.name + " CASCADE"}
}

// rescale converts a column to the type that it has.
func (g *generator) rescale(t *table) Step {
	c := pick(g, t.columns...)
	return define("ALTER TABLE %s ALTER %s TYPE %s USING %[2]s::numeric + 100", t.name, c.name, c.typ)
}

// splitDefault deletes rows of a default partition, and gives their range to a new one.
func (g *generator) splitDefault(t *table) Step {
	if t.partitions == nil {
		return g.addIndex(t)
	}
	return Step{Kind: SQL, Text: fmt.Sprintf("DELETE FROM %s WHERE id >= 5000; CREATE TABLE %s PARTITION OF %[1]s FOR VALUES FROM (5000) TO (1000000)", t.name, g.name("p"))}
}
