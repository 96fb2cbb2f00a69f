// Helpers that build elements and format numbers. Strings always become text nodes: the content
// security policy forbids assigning markup.

export const byId = id => document.getElementById(id);

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name === 'style') {
      for (const [property, v] of Object.entries(value)) element.style.setProperty(property, v);
    } else {
      element.setAttribute(name, value);
    }
  }
  element.append(...children.flat());
  return element;
}

export const html = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);
export const svg = (tag, attributes, ...children) =>
  fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);

export const dot = color => html('span', {class: 'dot', style: {color}});
export const legend = entries => entries.map(([label, color]) => html('span', {}, dot(color), label));
export const bar = share => html('div', {class: 'bar'}, html('div', {style: {width: `${100 * (share || 0)}%`}}));

// table takes columns as [heading, function from a row to the cell's content].
export function table(columns, rows) {
  return html('table', {},
    html('thead', {}, html('tr', {}, columns.map(([heading]) => html('th', {}, heading)))),
    html('tbody', {}, rows.map(row => html('tr', {}, columns.map(([, cell]) => html('td', {}, cell(row)))))));
}

const palette = ['#4c7ff0', '#f0a028', '#22b088', '#d95b9a', '#8f6be8', '#2bb3d1', '#e2633f', '#8fae2f'];
export const shardColor = shard => palette[shard - 1] ?? `hsl(${shard * 137.5 % 360} 55% 55%)`;

const compact = new Intl.NumberFormat('en', {notation: 'compact', maximumSignificantDigits: 3});
const plain = new Intl.NumberFormat('en', {maximumSignificantDigits: 3});
const missing = '–';

export const count = n => n == null ? missing : compact.format(n);

export function duration(ms) {
  if (ms == null) return missing;
  return ms < 1000 ? `${plain.format(ms)} ms` : `${plain.format(ms / 1000)} s`;
}

export function bytes(n) {
  if (n == null) return missing;
  const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(n, 1)) / 10));
  return `${plain.format(n / 1024 ** power)} ${units[power]}`;
}
