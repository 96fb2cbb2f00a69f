// One function for each response of the API, which redraws the panels that show it.

import {cellMap, linearAxis, logAxis, timeChart} from './charts.js';
import {bar, byId, bytes, count, dot, duration, html, legend, shardColor, table} from './dom.js';

const isDown = node => node.state === 'down';
const isBad = node => isDown(node) || node.state === 'damaged';

function nodeColor(node) {
  if (isBad(node)) return 'var(--bad)';
  if (node.state === 'disk_full' || node.state === 'clock_ahead') return 'var(--warn)';
  return node.role === 'standby' && (node.state !== 'streaming' || node.lag_ms > 10000) ? 'var(--warn)' : 'var(--good)';
}

function nodeLine(node) {
  const streams = node.role === 'standby' && node.state === 'streaming';
  return html('div', {class: 'node', title: node.sql_address ?? ''},
    dot(nodeColor(node)), html('b', {}, node.node_id), html('span', {class: 'muted'}, node.role),
    html('span', {class: isBad(node) ? 'bad' : 'muted'},
      streams ? `lag ${duration(node.lag_ms)}, ${bytes(node.lag_bytes)}` : node.state ?? ''));
}

const meter = (label, share, text) =>
  html('div', {class: 'meter'}, html('span', {class: 'muted'}, label), bar(share), html('span', {}, text));

// diskMeter shows the disk of a shard that has the least space left.
const diskMeter = disk => disk ? meter('disk', 1 - disk.free_bytes / disk.total_bytes, `${bytes(disk.free_bytes)} free`) : meter('disk', 0, '–');

// rates returns each shard's statements per second since the previous response, or null if that is
// unknown. A router that restarts lowers the counters.
function rates(now, before) {
  return now.shards.rows.map(shard => {
    const old = before?.shards.rows.find(s => s.shard === shard.shard);
    return old && shard.statements >= old.statements ? 1000 * (shard.statements - old.statements) / (now.at - before.at) : null;
  });
}

function drawTopology(data, before) {
  const nodes = data.nodes.rows, shards = data.shards.rows, load = rates(data, before);
  const most = Math.max(...load);
  byId('others').replaceChildren(...legend([
    ...data.routers.rows.map(r => [`router ${r.name}`, 'var(--accent)']),
    ...nodes.filter(n => n.role === 'observer').map(n => [`${n.node_id.startsWith('observer') ? '' : 'observer '}${n.node_id}${isDown(n) ? ' (down)' : ''}`, nodeColor(n)]),
  ]));
  byId('shards').replaceChildren(...shards.map((s, i) => html('div', {class: 'shard', style: {'--shard': shardColor(s.shard)}},
    html('div', {class: 'title'}, html('h2', {}, `Shard ${s.shard}`),
      s.state === 'active' ? [] : html('span', {class: 'badge warn'}, s.state),
      html('small', {}, [s.zone, `${s.slots} slots`, `${s.cells} cells`, bytes(s.disk_bytes)].filter(Boolean).join(' · '))),
    nodes.filter(n => n.shard === s.shard).map(nodeLine),
    diskMeter(data.disks.rows.find(d => d.shard === s.shard)),
    meter('load', load[i] / most, load[i] == null ? '–' : `${count(load[i])}/s`))));
}

function drawSummary(data) {
  const nodes = data.nodes.rows, shards = data.shards.rows, latest = data.history.rows.at(-1) ?? {};
  const down = nodes.filter(isDown).length;
  const leaderless = shards.filter(s => !nodes.some(n => n.shard === s.shard && n.role === 'primary' && !isDown(n)));
  let health = ['good', 'All nodes up'];
  if (data.links.rows.length) health = ['warn', 'Network links are down'];
  if (down) health = ['warn', `${down} of ${nodes.length} nodes down`];
  if (data.conflicts.rows[0]?.conflicts > 0) health = ['warn', 'Conflicts after a repair: see helios.repair_conflicts'];
  if (data.repairs.rows.length) health = ['bad', `Lost commits: ${data.repairs.rows.map(r => `${r.state} shard ${r.shard}`).join(', ')}`];
  if (leaderless.length) health = ['bad', `No primary: shard ${leaderless.map(s => s.shard).join(', ')}`];
  showHealth(...(data.nodes.error ? ['bad', 'Unknown'] : health));
  const lags = nodes.filter(n => n.role === 'standby' && n.lag_ms != null).map(n => n.lag_ms);
  byId('figures').replaceChildren(...[
    ['Statements per second', count(latest.seconds && latest.statements / latest.seconds)],
    ['Latency, median', duration(latest.p50_ms)],
    ['Latency, 99th percentile', duration(latest.p99_ms)],
    ['Errors in 10 minutes', count(data.history.rows.reduce((sum, r) => sum + r.errors, 0))],
    ['Greatest replication lag', duration(lags.length ? Math.max(...lags) : null)],
    ['On disk, primaries', shards.length ? bytes(shards.reduce((sum, s) => sum + s.disk_bytes, 0)) : '–'],
  ].map(([label, value]) => html('div', {class: 'card'}, html('span', {class: 'muted'}, label), html('strong', {}, value))));
}

export function showHealth(level, text) {
  Object.assign(byId('health'), {className: `badge ${level}`, textContent: text});
}

function drawHistory(all) {
  const first = all.findIndex(r => r.statements || r.errors); // skip the idle start, but show two minutes
  const rows = all.slice(Math.max(0, Math.min(first - 1, all.length - 24)));
  timeChart('throughput', rows, [
    {label: 'statements', color: 'var(--accent)', value: r => r.statements / r.seconds, area: true},
    {label: 'errors', color: 'var(--bad)', value: r => r.errors / r.seconds},
  ], linearAxis, count);
  timeChart('latency', rows, [
    {label: 'p50', color: 'var(--good)', value: r => r.p50_ms},
    {label: 'p95', color: 'var(--accent)', value: r => r.p95_ms},
    {label: 'p99', color: 'var(--violet)', value: r => r.p99_ms},
  ], logAxis, duration);
}

function drawMoves(job, moves) {
  byId('job').textContent = !job ? 'No job has run.' : [
    `Job ${job.id}: ${job.state}`, job.paused && 'paused', `${job.moves_done} of ${job.moves_total} moves`,
    `${count(job.rows_copied)} rows and ${bytes(job.bytes_copied)} copied`, `${job.mb_per_second} MB/s`,
    job.seconds_left != null && `about ${Math.ceil(job.seconds_left / 60)} min left`, job.error,
  ].filter(Boolean).join(' · ');
  const end = shard => [dot(shardColor(shard)), `shard ${shard}`];
  byId('moves').replaceChildren(job?.running ? bar(job.moves_done / job.moves_total) : '', moves.length ? table([
    ['Move', m => [...end(m.from_shard), ' → ', ...end(m.to_shard)]], ['State', m => m.state], ['Units', m => count(m.units)],
    ['Rows', m => count(m.rows_copied)], ['Copied', m => bytes(m.bytes_copied)],
  ], moves) : '');
}

function drawLinks(links) {
  byId('links-card').hidden = !links.length;
  byId('links').replaceChildren(table([
    ['From', l => l.process], ['To', l => l.peer], ['Address', l => l.address ?? '–'], ['Detour', l => l.via ?? 'none'],
  ], links));
}

function drawRegions(regions) {
  byId('regions-card').hidden = !regions.length;
  byId('regions').replaceChildren(table([
    ['Region', r => r.region + (r.is_local ? ' (this one)' : '')], ['Endpoint', r => r.endpoint], ['Role', r => r.role],
    ['State', r => [r.state, r.error].filter(Boolean).join(': ')], ['Lag', r => duration(r.lag_ms)],
  ], regions));
}

const share = x => x === null ? '–' : x.toFixed(3);

function drawIndexes(rows) {
  byId('indexes-card').hidden = !rows.length;
  byId('indexes').replaceChildren(table([
    ['Table', r => r.table_name], ['Index', r => r.index_name], ['State', r => r.state], ['Rows', r => count(r.rows)],
    ['Backlog', r => count(r.backlog)], ['Estimated recall', r => share(r.recall)],
  ], rows));
}

function drawRecall(rows) {
  byId('recall-card').hidden = !rows.length;
  byId('recall').replaceChildren(table([
    ['Table', r => r.table_name], ['Search', r => r.shape], ['Target', r => share(r.recall_target)], ['Observed', r => share(r.observed_recall)],
    ['95 % interval', r => r.samples ? `${share(r.recall_low)} to ${share(r.recall_high)}` : '–'], ['Samples', r => count(r.samples)],
    ['Effective target', r => String(r.effective_target)],
  ], rows));
}

export function drawCluster(data, before) {
  const session = data.session.rows[0];
  byId('who').textContent = session ? `${session.role} @ ${session.database}` : '';
  const standalone = !data.shards.error && !data.shards.rows.length;
  for (const card of document.querySelectorAll('.sharded')) card.hidden = standalone;
  document.querySelector('.column').classList.toggle('wide', standalone);
  drawSummary(data);
  drawTopology(data, before);
  drawLinks(data.links.rows);
  drawRegions(data.regions.rows);
  drawIndexes(data.indexes.rows);
  drawRecall(data.recall.rows);
  drawHistory(data.history.rows);
  drawMoves(data.jobs.rows[0], data.moves.rows);
}

export function drawStatements({statements, tenants}) {
  byId('tenants').replaceChildren(table([
    ['Shard key', t => t.keyed ? t.tenant : '–'], ['Database', t => t.database], ['Tables', t => t.tables], ['Shards', t => t.shards],
    ['Statements', t => count(t.statements)], ['Time', t => duration(t.time_ms)], ['Rows', t => count(t.rows)],
    ['Waited for turns', t => duration(t.queued_ms)],
  ], tenants.rows));
  if (document.activeElement.matches('#statements code') && document.hasFocus()) return; // the user is reading one
  byId('statements').replaceChildren(table([
    ['Statement', s => html('code', {tabindex: 0}, s.query)], ['Role', s => s.role], ['Calls', s => count(s.calls)],
    ['Mean', s => duration(s.mean_exec_time)], ['Max', s => duration(s.max_exec_time)], ['Total', s => duration(s.total_exec_time)],
    ['Rows', s => count(s.rows)], ['Shards', s => s.mean_shards.toFixed(1)],
  ], statements.rows));
}

export function drawCells({tables, cells, points}) {
  const select = byId('table'), chosen = select.options.length ? select.value : tables.rows[0]?.table_name ?? '';
  const names = [...tables.rows.map(t => t.table_name), ''];
  if (JSON.stringify(names) !== JSON.stringify([...select.options].map(o => o.value))) {
    select.replaceChildren(...names.map(name => html('option', {value: name}, name || 'hash slots')));
    select.value = names.includes(chosen) ? chosen : '';
  }
  cellMap(cells.rows, points?.rows ?? []);
  const total = tables.rows.find(t => t.table_name === chosen)?.cells;
  let note = chosen ? 'One tile for each cell.' : 'One tile for each slot. Hash-placed tables share the slots.';
  if (points?.rows.length) note = 'Cells with similar centroids are drawn close together. Area follows rows.';
  if (points?.error) note += ` Positions are not shown: ${points.error}.`;
  if (total > cells.rows.length) note += ` The first ${cells.rows.length} of ${total} cells.`;
  byId('map-note').textContent = note;
}
