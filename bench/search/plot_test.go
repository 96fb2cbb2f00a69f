//go:build linux

package search

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// plot is a line chart with linear axes.
type plot struct {
	xLabel, yLabel string
	relative       bool // each line is divided by its first value
	lines          []line
}

type line struct {
	label  string
	unit   float64
	points []point
}

type point struct{ x, y float64 }

func (p *plot) add(label string, at point) {
	i := slices.IndexFunc(p.lines, func(l line) bool { return l.label == label })
	if i < 0 {
		if i, p.lines = len(p.lines), append(p.lines, line{label: label, unit: 1}); p.relative {
			p.lines[i].unit = at.y
		}
	}
	p.lines[i].points = append(p.lines[i].points, point{at.x, at.y / p.lines[i].unit})
}

// addRatio adds a point to a line that begins at 1 for one shard.
func (p *plot) addRatio(label string, at point) {
	if !slices.ContainsFunc(p.lines, func(l line) bool { return l.label == label }) {
		p.add(label, point{1, 1})
	}
	p.add(label, at)
}

// axis is a list of round numbers at equal distances.
type axis []float64

func axisOver(values []float64) (ticks axis) {
	low := slices.Min(values)
	high := max(slices.Max(values), low+0.01)
	step := math.Pow(10, math.Floor(math.Log10((high-low)/8)))
	for _, factor := range []float64{2, 2.5, 2} {
		if (high-low)/step > 8 {
			step *= factor
		}
	}
	for n := math.Floor(low / step); n <= math.Ceil(high/step); n++ {
		ticks = append(ticks, n*step)
	}
	return ticks
}

func (a axis) share(value float64) float64 { return (value - a[0]) / (a[len(a)-1] - a[0]) }

// Sizes of a picture, in pixels.
const (
	panelWidth  = 530
	legendWidth = 270
)

// save writes the plot as SVG if -plots is set. The plots beside it have the same lines, and share its legend.
func (p *plot) save(b *testing.B, name string, beside ...*plot) {
	if *plots == "" || len(p.lines) == 0 {
		return
	}
	right := panelWidth * (1 + len(beside))
	svg := fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d 360" width="%[1]d" font-family="sans-serif" font-size="15" text-anchor="middle">
<rect width="%[1]d" height="360" fill="white"/>
`, right+legendWidth)
	for i, panel := range append([]*plot{p}, beside...) {
		svg = fmt.Appendf(svg, `<g transform="translate(%d)">%s</g>`+"\n", i*panelWidth, panel.draw())
	}
	for i, l := range p.lines {
		svg = fmt.Appendf(svg, `<text x="%d" y="%d" fill="%s" text-anchor="start">%s</text>`+"\n", right+5, 32+20*i, colourOf(i), l.label)
	}
	check(b, os.WriteFile(filepath.Join(*plots, name), append(svg, "</svg>\n"...), 0o644))
}

func colourOf(line int) string {
	return []string{"#0072b2", "#d55e00", "#009e73", "#555555", "#cc79a7", "#e69f00"}[line%6]
}

// draw returns the SVG elements of the axes and lines.
func (p *plot) draw() []byte {
	xs, ys := []float64{}, []float64{0}
	for _, l := range p.lines {
		for _, at := range l.points {
			xs, ys = append(xs, at.x), append(ys, at.y)
		}
	}
	across, up := axisOver(xs), axisOver(ys)
	x := func(value float64) float64 { return 70 + 450*across.share(value) }
	y := func(value float64) float64 { return 310 - 290*up.share(value) }
	svg := fmt.Appendf(nil, `<text x="295" y="350">%s</text><text transform="translate(18 165) rotate(-90)">%s</text>
`, p.xLabel, p.yLabel)
	for _, tick := range across {
		svg = fmt.Appendf(svg, `<path d="M%.1f 20V310" stroke="#ddd"/><text x="%.1f" y="328">%.6g</text>`+"\n", x(tick), x(tick), tick)
	}
	for _, tick := range up {
		svg = fmt.Appendf(svg, `<path d="M70 %.1fH520" stroke="#ddd"/><text x="64" y="%.1f" text-anchor="end">%.6g</text>`+"\n", y(tick), y(tick)+4, tick)
	}
	for i, l := range p.lines {
		colour, path := colourOf(i), ""
		for _, at := range l.points {
			path += fmt.Sprintf("%.1f,%.1f ", x(at.x), y(at.y))
			svg = fmt.Appendf(svg, `<circle cx="%.1f" cy="%.1f" r="3" fill="%s"/>`, x(at.x), y(at.y), colour)
		}
		svg = fmt.Appendf(svg, `<polyline points="%s" fill="none" stroke="%s" stroke-width="2"/>`, path, colour)
	}
	return svg
}
