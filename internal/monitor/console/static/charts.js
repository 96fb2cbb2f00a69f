// The time series and the map of cells, drawn as SVG at the width of their containers.

import {byId, bytes, count, legend, shardColor, svg} from './dom.js';

const clock = (seconds, timeStyle) => new Date(1000 * seconds).toLocaleTimeString('en-GB', {timeStyle});

// linearAxis and logAxis return the values of the grid lines, and the height of a value from 0 to 1.
export function linearAxis(values) {
  const most = Math.max(1, ...values), unit = 10 ** Math.floor(Math.log10(most));
  const top = unit * [1, 2, 3, 4, 6, 8, 10].find(step => step * unit >= most);
  return {ticks: [0, top / 2, top], share: v => v / top};
}

export function logAxis(values) {
  const low = Math.floor(Math.log10(Math.min(1, ...values))), high = Math.ceil(Math.log10(Math.max(10, ...values)));
  return {ticks: Array.from({length: high - low + 1}, (_, i) => 10 ** (low + i)), share: v => (Math.log10(v) - low) / (high - low)};
}

// timeChart draws series ({label, color, value(row), area}) over the rows of the history. A value of
// null leaves a gap.
export function timeChart(id, rows, series, makeAxis, format) {
  byId(`${id}-legend`).replaceChildren(...legend(series.map(s => [s.label, s.color])));
  if (rows.length < 2) return byId(id).replaceChildren();
  const width = byId(id).clientWidth, height = 132, left = 52, floor = height - 20;
  const axis = makeAxis(series.flatMap(s => rows.map(s.value)).filter(v => v != null));
  const step = (width - left - 4) / (rows.length - 1);
  const x = i => left + i * step, y = v => floor - axis.share(v) * (floor - 8);
  const parts = [];
  for (const v of axis.ticks) {
    parts.push(svg('line', {class: 'grid', x1: left, x2: width, y1: y(v), y2: y(v)}),
      svg('text', {x: left - 8, y: y(v) + 4, 'text-anchor': 'end'}, format(v)));
  }
  const labelEvery = rows.length > 60 ? 120 : 60;
  rows.forEach((row, i) => {
    if (row.at % labelEvery === 0 && x(i) < width - 16) {
      parts.push(svg('text', {x: x(i), y: height - 3, 'text-anchor': 'middle'}, clock(row.at, 'short')));
    }
  });
  for (const s of series.toReversed()) {
    const values = rows.map(s.value), style = {color: s.color};
    const d = values.map((v, i) => v == null ? '' : `${values[i - 1] == null ? 'M' : 'L'}${x(i)} ${y(v)}h0`).join('');
    if (s.area) parts.push(svg('path', {class: 'area', style, d: `${d}V${floor}H${left}Z`}));
    parts.push(svg('path', {class: 'series', style, d}));
  }
  rows.forEach((row, i) => parts.push(svg('rect', {class: 'probe', x: x(i) - step / 2, y: 0, width: step, height: floor},
    svg('title', {}, [clock(row.at, 'medium'), ...series.map(s => `${s.label}: ${format(s.value(row))}`)].join('\n')))));
  byId(id).replaceChildren(svg('svg', {width, height, role: 'img', 'aria-label': `${id} over time`}, parts));
}

function cellShape(tag, cell, geometry) {
  const lines = [`${cell.kind === 'slot' ? 'slot' : `${cell.kind} cell`} ${cell.cell} on shard ${cell.shard}`];
  if (cell.to_shard) lines.push(`moving to shard ${cell.to_shard}`);
  if (cell.rows != null) lines.push(`${count(cell.rows)} rows, ${bytes(cell.bytes)}`);
  if (cell.queries) lines.push(`${count(cell.queries)} searches through this router`);
  return svg(tag, {class: cell.to_shard ? 'cell moving' : 'cell', style: {color: shardColor(cell.shard)}, ...geometry},
    svg('title', {}, lines.join('\n')));
}

// separate pushes overlapping circles apart, within the picture.
function separate(circles, width, height) {
  for (let round = 0; round < 30; round++) {
    circles.forEach((a, i) => {
      for (const b of circles.slice(i + 1)) {
        const dx = b.cx - a.cx || 0.01, dy = b.cy - a.cy, distance = Math.hypot(dx, dy);
        const push = Math.max(0, a.r + b.r + 1 - distance) / distance / 2;
        [a.cx, a.cy, b.cx, b.cy] = [a.cx - dx * push, a.cy - dy * push, b.cx + dx * push, b.cy + dy * push];
      }
      a.cx = Math.min(width - a.r, Math.max(a.r, a.cx));
      a.cy = Math.min(height - a.r, Math.max(a.r, a.cy));
    });
  }
}

// scatter places cells at their projected centroids, with areas that follow their rows.
function scatter(cells, points, width, height) {
  const at = new Map(points.map(p => [p.cell, p]));
  const placed = cells.filter(c => at.has(c.cell)).sort((a, b) => b.rows - a.rows);
  const largest = Math.max(1, ...placed.map(c => c.rows ?? 0));
  const radius = Math.min(22, Math.max(3, 0.34 * Math.sqrt(width * height / placed.length)));
  const scale = (axis, size) => {
    const values = points.map(p => p[axis]), low = Math.min(...values), span = Math.max(...values) - low;
    return p => radius + 2 + (span ? (p[axis] - low) / span : 0.5) * (size - 2 * radius - 4);
  };
  const x = scale('x', width), y = scale('y', height);
  const circles = placed.map(c =>
    ({cx: x(at.get(c.cell)), cy: y(at.get(c.cell)), r: Math.max(2.5, radius * Math.sqrt((c.rows ?? largest / 4) / largest))}));
  if (circles.length <= 500) separate(circles, width, height); // it takes quadratic time
  return placed.map((c, i) => cellShape('circle', c, circles[i]));
}

// tiles places cells in a grid, in the order of their numbers.
function tiles(cells, width, height) {
  const columns = Math.max(Math.floor(width / 72), Math.ceil(Math.sqrt(cells.length * width / height)));
  const w = Math.min(72, width / columns), h = Math.min(w, height / Math.ceil(cells.length / columns));
  return cells.map((c, i) => cellShape('rect', c, {x: i % columns * w, y: Math.floor(i / columns) * h, width: w, height: h, rx: w / 8}));
}

// cellMap draws a scatter plot if there are points, and tiles otherwise.
export function cellMap(cells, points) {
  const width = byId('map').clientWidth, height = 318;
  const shards = [...new Set(cells.map(c => c.shard))].sort((a, b) => a - b);
  byId('map-legend').replaceChildren(...legend(shards.map(s => [`shard ${s}`, shardColor(s)])));
  byId('map').replaceChildren(svg('svg', {width, height, role: 'img', 'aria-label': 'cells, coloured by shard'},
    points.length ? scatter(cells, points, width, height) : tiles(cells, width, height)));
}
