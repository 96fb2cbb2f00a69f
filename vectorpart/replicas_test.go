package vectorpart

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/distance"
)

// TestBorders: with copies fewer shards are asked for the same recall, and no row is found twice.
func TestBorders(t *testing.T) {
	n := 6000
	if raceDetector {
		n = 1500
	}
	all := clustered(n+500, 16, 30, 2)
	rows := all[:n]
	p, _ := placed(t, rows, 4)
	s := newSearch(t, p, distance.L2, rows, all[n:], 10)
	without := s.route(t, p, 0.95)
	copied, balance := s.copy(t, p, rows, 0.25)
	with := s.route(t, copied, 0.95)
	if with.recall < 0.95 || with.shards > 0.95*without.shards || len(s.copies) > n/4 || balance > 1.12 {
		t.Errorf("%+v with %d copies and a balance of %.2f, %+v without", with, len(s.copies), balance, without)
	}
	for _, v := range rows[:200] {
		cell, _ := p.Place(v)
		if r, err := copied.RouteByCopies(v, 1, 0.01); err != nil || !slices.Contains(r.Cells, cell) {
			t.Fatalf("a row's own cell %d is not asked: %+v, %v", cell, r, err)
		}
		if _, ok := copied.borders.Of(cell+1, v); ok {
			t.Fatal("a row outside its cell has a copy")
		}
	}
	if p.With(copied.borders, p.owners).borders != nil {
		t.Error("copies count whose cells have no owner")
	}
	moved := cluster.CellSet{Cells: slices.Clone(p.owners.Cells)}
	moved.Cells[0].Shard = moved.Cells[0].Shard%4 + 1
	if _, ok := copied.borders.Owners(moved); ok {
		t.Error("borders fit though a cell has moved")
	}

	raw := copied.borders.Encode()
	if back, err := DecodeBorders(raw); err != nil || !bytes.Equal(back.Encode(), raw) {
		t.Errorf("read back they are others: %v", err)
	}
	for _, cut := range []int{4, 24, len(raw) / 2, len(raw) - 8} {
		if _, err := DecodeBorders(sealed(raw[:cut])); !errors.Is(err, ErrInvalid) {
			t.Errorf("cut off at %d of %d: %v", cut, len(raw), err)
		}
	}
}
