package vectorpart

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"github.com/heliosdb/helios/centroids"
)

// docs/format/coverage.md has the binary form.
const (
	magic   = "HCOV"
	version = 8
	// noWeightsVersion has no weights of the shards, and no nearness.remote. It is written unless Coverage.weighed is set.
	noWeightsVersion = 7
	// noCeilingsVersion has no ceilings.
	noCeilingsVersion = 6
	// noStrataVersion has no bound for outlying queries, and no strata.
	noStrataVersion = 5
	// noLandmarkBoundVersion has no bound on a query's distance from the landmarks.
	noLandmarkBoundVersion = 4
	// noNearnessVersion has no nearness.
	noNearnessVersion = 3
	// noBiasVersion has no per-cell bias.
	noBiasVersion = 2
	// noLayoutVersion has no layout of cells on shards, and no curves for one.
	noLayoutVersion = 1
	headerSize      = 76
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Encode returns a set and its coverage, which may be nil, as one blob for the catalog. Equal values have
// equal bytes.
func Encode(set *centroids.Set, c *Coverage) []byte {
	le := binary.LittleEndian
	cells := set.Encode()
	var marks []byte
	var head Coverage
	steps := 0
	if c != nil {
		head, marks, steps = *c, c.landmarks.Encode(), len(thresholds)
	}
	out := append(make([]byte, 0, headerSize+len(cells)+len(marks)), magic...)
	if head.weighed {
		out = le.AppendUint32(out, version)
	} else {
		out = le.AppendUint32(out, noWeightsVersion)
	}
	out = le.AppendUint64(out, uint64(len(cells)))
	out = le.AppendUint64(out, uint64(len(marks)))
	out = le.AppendUint64(out, head.SampleRows)
	out = le.AppendUint64(out, head.TableRows)
	for _, x := range []float64{head.shape.sharpness, head.shape.distance, head.shape.reach} {
		out = le.AppendUint64(out, math.Float64bits(x))
	}
	out = le.AppendUint32(out, uint32(len(head.curves)))
	out = le.AppendUint32(out, uint32(steps))
	out = le.AppendUint32(out, uint32(len(head.layout.of)))
	out = append(append(out, cells...), marks...)
	out = appendTables(out, head.mass)
	for _, shard := range head.layout.of {
		out = le.AppendUint32(out, uint32(shard))
	}
	for _, weight := range head.layout.weights {
		out = le.AppendUint64(out, math.Float64bits(weight))
	}
	for _, curve := range slices.Concat(head.curves, head.layoutCurves) {
		out = le.AppendUint32(out, uint32(curve.k))
		for _, r := range curve.recall {
			out = le.AppendUint64(out, math.Float64bits(r))
		}
	}
	if c != nil {
		n := c.nearness
		if !c.weighed {
			n.remote = remoteRows{}
		}
		for _, x := range []float64{n.least[0], n.least[1], n.slope, n.remote.best, n.outlying} {
			out = le.AppendUint64(out, math.Float64bits(x))
		}
		if n.remote.best > 0 {
			out = le.AppendUint64(out, math.Float64bits(n.remote.slope))
		}
		out = appendCeilings(c.appendStrata(out), c.ceilings)
	}
	if len(head.bias.weights) > 0 {
		out = le.AppendUint64(out, math.Float64bits(head.shape.biasWeight))
		out = le.AppendUint64(out, math.Float64bits(head.bias.radius))
		for _, x := range slices.Concat(head.bias.centre, head.bias.weights) {
			out = le.AppendUint32(out, math.Float32bits(x))
		}
	}
	return le.AppendUint32(out, crc32.Checksum(out, castagnoli))
}

func (c *Coverage) appendStrata(out []byte) []byte {
	le := binary.LittleEndian
	out = le.AppendUint32(out, uint32(len(c.strata)))
	for _, x := range c.strata {
		out = le.AppendUint64(out, math.Float64bits(x))
	}
	for _, curve := range slices.Concat(c.curves, c.layoutCurves) {
		for _, x := range curve.shifts {
			out = le.AppendUint32(out, math.Float32bits(x))
		}
	}
	return out
}

func appendCeilings(out []byte, list []ceiling) []byte {
	out = binary.LittleEndian.AppendUint32(out, uint32(len(list)))
	for _, c := range list {
		for _, w := range c {
			out = binary.LittleEndian.AppendUint64(out, math.Float64bits(w))
		}
	}
	return out
}

func appendTables(out []byte, tables [][]cellMass) []byte {
	le := binary.LittleEndian
	for _, row := range tables {
		out = le.AppendUint32(out, uint32(len(row)))
		for _, m := range row {
			out = le.AppendUint32(out, m.cell)
			out = le.AppendUint32(out, math.Float32bits(m.mass))
		}
	}
	return out
}

// openBlob checks a blob's magic number and checksum, and returns a reader of the bytes between them.
func openBlob(raw []byte, magic string) (*reader, error) {
	if len(raw) < headerSize+4 || string(raw[:4]) != magic {
		return nil, fmt.Errorf("%w: too short, or it does not begin with %s", ErrInvalid, magic)
	}
	body, sum := raw[:len(raw)-4], binary.LittleEndian.Uint32(raw[len(raw)-4:])
	if crc32.Checksum(body, castagnoli) != sum {
		return nil, fmt.Errorf("%w: checksum mismatch", ErrInvalid)
	}
	return &reader{raw: body[4:]}, nil
}

// Decode decodes the result of Encode. It returns ErrInvalid for input that is truncated, too long, corrupt
// or of a later version. It does not retain raw.
func Decode(raw []byte) (*centroids.Set, *Coverage, error) {
	r, err := openBlob(raw, magic)
	if err != nil {
		return nil, nil, err
	}
	v := r.uint32()
	if v < noLayoutVersion || v > version {
		return nil, nil, fmt.Errorf("%w: format version %d, this program reads %d", ErrInvalid, v, version)
	}
	cells, marks := r.uint64(), r.uint64()
	c := &Coverage{SampleRows: r.uint64(), TableRows: r.uint64()}
	c.shape = shape{r.share(math.MaxFloat32), r.share(1), r.share(math.MaxFloat32), 0}
	curves, steps, assigned := r.uint32(), r.uint32(), 0
	if v != noLayoutVersion {
		assigned = int(r.uint32())
	}
	set, err := centroids.Decode(r.bytes(cells))
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if marks == 0 {
		if curves != 0 || steps != 0 || assigned != 0 || len(r.raw) != 0 || c.SampleRows != 0 || c.TableRows != 0 || c.shape != (shape{}) {
			return nil, nil, fmt.Errorf("%w: coverage without landmarks", ErrInvalid)
		}
		return set, nil, nil
	}
	if c.landmarks, err = centroids.Decode(r.bytes(marks)); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if int(steps) != len(thresholds) || int(curves) > len(calibratedKs) {
		return nil, nil, fmt.Errorf("%w: %d curves of %d steps", ErrInvalid, curves, steps)
	}
	c.Generation = set.Generation
	for _, cell := range set.Cells {
		c.cells = append(c.cells, cell.ID)
	}
	if assigned != 0 && assigned != len(c.cells) {
		return nil, nil, fmt.Errorf("%w: %d of %d cells have a shard", ErrInvalid, assigned, len(c.cells))
	}
	c.mass = r.tables(len(c.landmarks.Cells), len(c.cells))
	c.layout, c.weighed = r.layout(assigned), v > noWeightsVersion
	if c.weighed {
		c.layout.weights = r.weights(c.layout.shards)
	}
	c.curves = r.curves(int(curves))
	if assigned > 0 {
		c.layoutCurves = r.curves(int(curves))
	}
	if c.nearness = r.nearness(v); v > noStrataVersion {
		c.strata = r.strata(c.curves, c.layoutCurves)
	}
	if v > noCeilingsVersion {
		c.ceilings = r.ceilings()
	}
	if v > noBiasVersion && len(r.raw) > 0 {
		c.shape.biasWeight, c.bias = r.share(math.MaxFloat32), r.cellBias(set)
	}
	if r.bad || len(r.raw) != 0 || c.landmarks.NextID != uint32(len(c.mass)+1) {
		return nil, nil, fmt.Errorf("%w: coverage is damaged", ErrInvalid)
	}
	if err := c.fits(set); err != nil {
		return nil, nil, err
	}
	return set, c, nil
}

// nearness decodes the fields of a nearness that format version v has.
func (r *reader) nearness(v uint32) (n nearness) {
	if v > noNearnessVersion {
		n.least, n.slope = [2]float64{r.share(math.MaxFloat32), r.share(math.MaxFloat32)}, r.share(1)
	}
	if v > noLandmarkBoundVersion {
		if x := r.share(math.MaxFloat32); v > noWeightsVersion { // it had another meaning before
			n.remote.best = x
		}
	}
	if v > noStrataVersion {
		n.outlying = r.share(math.MaxFloat32)
	}
	if n.remote.best > 0 {
		n.remote.slope = r.share(1)
	}
	return n
}

// strata decodes the bounds of the strata, and fills in the shifts of the curves.
func (r *reader) strata(anywhere, there []curve) (s strata) {
	n := r.uint32()
	if n == 0 || n > uint32(len(stratumEnds)) {
		r.bad = r.bad || n > 0
		return nil
	}
	for range n {
		s = append(s, r.share(math.MaxFloat32))
	}
	r.bad = r.bad || !slices.IsSorted(s)
	for _, curves := range [][]curve{anywhere, there} {
		for i := range curves {
			for range (len(s) + 1) * len(thresholds) {
				x := math.Float32frombits(r.uint32())
				r.bad = r.bad || !(math.Abs(float64(x)) <= float64(len(thresholds)))
				curves[i].shifts = append(curves[i].shifts, x)
			}
		}
	}
	return s
}

// ceilings decodes the ceilings, of which there are either none or one for each of calibratedKs.
func (r *reader) ceilings() []ceiling {
	n := int(r.uint32())
	if n != len(calibratedKs) {
		r.bad = r.bad || n != 0
		return nil
	}
	list := make([]ceiling, n)
	for i := range list {
		for j := range list[i] {
			list[i][j] = math.Float64frombits(r.uint64())
			r.bad = r.bad || !(math.Abs(list[i][j]) <= math.MaxFloat32)
		}
	}
	return list
}

// tables decodes the landmarks' tables of neighbour shares by cell.
func (r *reader) tables(landmarks, cells int) [][]cellMass {
	mass := make([][]cellMass, landmarks)
	for i := range mass {
		n := int(r.uint32())
		if n > cells || 8*n > len(r.raw) {
			r.bad = true
			return nil
		}
		for j := range n {
			m := cellMass{r.uint32(), math.Float32frombits(r.uint32())}
			if int(m.cell) >= cells || !(m.mass >= 0 && m.mass <= 1) || (j > 0 && mass[i][j-1].cell >= m.cell) {
				r.bad = true
				return nil
			}
			mass[i] = append(mass[i], m)
		}
	}
	return mass
}

func (r *reader) cellBias(set *centroids.Set) cellBias {
	radius, n := r.share(math.MaxFloat32), set.Dims+len(set.Cells)*biasWidth(set.Dims)
	if len(r.raw) != 4*n || radius == 0 {
		r.bad = true
		return cellBias{}
	}
	all := make([]float32, n)
	for i := range all {
		all[i] = math.Float32frombits(r.uint32())
		r.bad = r.bad || !(math.Abs(float64(all[i])) <= 1e30)
	}
	return cellBias{centre: all[:set.Dims], radius: radius, weights: all[set.Dims:]}
}

func (r *reader) curves(n int) (curves []curve) {
	for range n {
		one := curve{k: int(r.uint32()), recall: make([]float64, len(thresholds))}
		for i := range one.recall {
			one.recall[i] = math.Float64frombits(r.uint64())
		}
		curves = append(curves, one)
	}
	return curves
}

// layout decodes the shard of each cell.
func (r *reader) layout(cells int) (h cellLayout) {
	for range cells {
		shard := int(r.uint32())
		if shard > h.shards {
			r.bad = true
		}
		h.of, h.shards = append(h.of, shard), max(h.shards, shard+1)
	}
	return h
}

// weights decodes the weight of each shard.
func (r *reader) weights(shards int) (weights []float64) {
	for range shards {
		weight := r.share(1)
		if r.bad = r.bad || weight == 0; r.bad {
			return nil
		}
		weights = append(weights, weight)
	}
	return weights
}

// reader decodes values from the front of raw. Past the end it returns zeros and sets bad.
type reader struct {
	raw []byte
	bad bool
}

func (r *reader) bytes(n uint64) []byte {
	if n > uint64(len(r.raw)) {
		r.bad, r.raw = true, nil
		return nil
	}
	out := r.raw[:n]
	r.raw = r.raw[n:]
	return out
}

func (r *reader) uint32() uint32 {
	if b := r.bytes(4); b != nil {
		return binary.LittleEndian.Uint32(b)
	}
	return 0
}

func (r *reader) uint64() uint64 {
	if b := r.bytes(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// share decodes a float64, and sets bad unless it is in [0, limit].
func (r *reader) share(limit float64) float64 {
	x := math.Float64frombits(r.uint64())
	if !(x >= 0 && x <= limit) {
		r.bad = true
	}
	return x
}

const (
	bordersMagic   = "HBOR"
	bordersVersion = 1
)

// Encode returns b as one blob for the catalog.
func (b *Borders) Encode() []byte {
	le, coverage := binary.LittleEndian, Encode(b.set, b.coverage)
	out := []byte(bordersMagic)
	for _, n := range []int{bordersVersion, int(b.First), len(b.replicaCells), b.hub} {
		out = le.AppendUint32(out, uint32(n))
	}
	out = append(le.AppendUint64(out, uint64(len(coverage))), coverage...)
	for _, x := range slices.Concat([]float64{b.Share, b.usual}, b.floors) {
		out = le.AppendUint64(out, math.Float64bits(x))
	}
	for _, c := range b.replicaCells {
		out = le.AppendUint32(le.AppendUint32(out, uint32(c.from)), uint32(c.to))
	}
	out = appendTables(out, b.copied)
	return le.AppendUint32(out, crc32.Checksum(out, castagnoli))
}

// DecodeBorders decodes the result of [Borders.Encode], and rejects bad input as [Decode] does.
func DecodeBorders(raw []byte) (*Borders, error) {
	r, err := openBlob(raw, bordersMagic)
	if err != nil {
		return nil, err
	}
	if v := r.uint32(); v != bordersVersion {
		return nil, fmt.Errorf("%w: borders of format version %d, this program reads %d", ErrInvalid, v, bordersVersion)
	}
	b := &Borders{First: r.uint32()}
	cells, hub := r.uint32(), r.uint32()
	if b.set, b.coverage, err = Decode(r.bytes(r.uint64())); err != nil {
		return nil, err
	}
	if b.coverage == nil || b.coverage.layout.shards == 0 || cells > uint32(len(b.set.Cells)) || hub > hubMost {
		return nil, fmt.Errorf("%w: boundary replicas do not match their cells", ErrInvalid)
	}
	b.hub, b.Share, b.usual = int(hub), r.share(1), r.share(1)
	shards := b.coverage.layout.shards
	for range shards {
		b.floors = append(b.floors, r.share(math.MaxFloat64))
	}
	for i := range int(cells) {
		c := replicaCell{int(r.uint32()), int(r.uint32())}
		r.bad = r.bad || c.from == c.to || max(c.from, c.to) >= shards || i > 0 && b.replicaCells[i-1].compare(c) >= 0
		b.replicaCells = append(b.replicaCells, c)
	}
	if b.copied = r.tables(len(b.coverage.mass), int(cells)); r.bad || len(r.raw) != 0 {
		return nil, fmt.Errorf("%w: borders are damaged", ErrInvalid)
	}
	return b, nil
}
