// Login, and the polling of the API.

import {byId} from './dom.js';
import {drawCells, drawCluster, drawStatements, showHealth} from './panels.js';

const feeds = {
  cluster: {everyMs: 3000, draw: drawCluster, query: () => ({})},
  statements: {everyMs: 10000, draw: drawStatements, query: () => ({order: byId('order').value})},
  cells: {everyMs: 10000, draw: drawCells, query: () => byId('table').options.length ? {table: byId('table').value} : {}},
};

const authorization = () => ({Authorization: `Bearer ${sessionStorage.token}`});

// endLogin reloads the page, which discards everything that the role has seen.
function endLogin(reason) {
  sessionStorage.clear();
  sessionStorage.reason = reason;
  location.reload();
}

function showProblems() {
  const problems = new Set(Object.values(feeds).flatMap(feed => feed.problems ?? []));
  Object.assign(byId('problems'), {hidden: !problems.size, textContent: [...problems].join('\n')});
}

async function load(name) {
  const response = await fetch(`api/${name}?${new URLSearchParams(feeds[name].query())}`, {headers: authorization()});
  const body = await response.json();
  if (response.status === 401) endLogin(body.error);
  if (!response.ok) throw new Error(body.error);
  return body;
}

// refresh loads and draws a feed, and schedules the next refresh. A newer call supersedes it.
async function refresh(name) {
  const feed = feeds[name], turn = feed.turn = (feed.turn ?? 0) + 1;
  clearTimeout(feed.timer);
  if (document.hidden && feed.data) return; // visibilitychange resumes
  try {
    const data = await load(name);
    if (turn !== feed.turn) return;
    feed.problems = Object.entries(data).flatMap(([panel, p]) =>
      [...p.warnings ?? [], ...p.error && panel !== 'points' ? [`${panel}: ${p.error}`] : []]);
    [feed.before, feed.data] = [feed.data, {...data, at: performance.now()}];
    feed.draw(feed.data, feed.before);
  } catch (error) {
    if (turn !== feed.turn) return;
    feed.problems = [`The figures are out of date: ${error.message}`];
    if (name === 'cluster') showHealth('bad', 'No answer');
  }
  showProblems();
  feed.timer = setTimeout(refresh, feed.everyMs, name);
}

function start() {
  byId('login').hidden = true;
  byId('app').hidden = false;
  const refreshAll = () => Object.keys(feeds).forEach(name => refresh(name));
  document.addEventListener('visibilitychange', refreshAll);
  addEventListener('resize', () => Object.values(feeds).forEach(feed => feed.data && feed.draw(feed.data, feed.before)));
  refreshAll();
}

byId('login').addEventListener('submit', async event => {
  event.preventDefault();
  const form = event.target;
  try {
    const response = await fetch('api/login', {
      method: 'POST', headers: {'Content-Type': 'application/json'}, body: JSON.stringify(Object.fromEntries(new FormData(form))),
    });
    const body = await response.json();
    if (!response.ok) throw new Error(body.error);
    sessionStorage.token = body.token;
    form.reset();
    start();
  } catch (error) {
    byId('login-error').textContent = error.message;
  }
});
byId('logout').addEventListener('click', () => fetch('api/logout', {method: 'POST', headers: authorization()}).finally(() => endLogin('')));
byId('table').addEventListener('change', () => refresh('cells'));
byId('order').addEventListener('change', () => refresh('statements'));

if (sessionStorage.token) {
  start();
} else {
  byId('login-error').textContent = sessionStorage.reason ?? '';
  sessionStorage.clear();
  byId('login').hidden = false;
}
