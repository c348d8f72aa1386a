// The page: its views, and what it asks the node every two seconds.

import { showAccess } from './access.js';
import { forgetDenials, isDenial, look, readStatus, Refused } from './api.js';
import { byID, el, lasting, plain, plural, short, write } from './dom.js';
import { Clients } from './clients.js';
import { apps, history, historySearch } from './cluster.js';
import { createForm } from './change.js';
import { loadForm } from './load.js';
import { otherPages, showNodes } from './nodes.js';
import { revertForm } from './revert.js';
import { rateMillis, Rates } from './rates.js';
import { Routes } from './routes.js';
import { ignoreHeldEnter, ignoreSecondClick } from './send.js';
import { askForToken, showTokenState, tokenDialog } from './token.js';
import { Topics } from './topics.js';
import { withCommands } from './commands.js';
import { FailedCounts, topicLink, topicProblems, topicsLine } from './troubles.js';
import { patch, reveal, sleep } from './view.js';

const many = 1000; // of what is asked for each time; more are only every so many times:
const seldom = 5;
const pausePerItem = 0.6; // milliseconds; a minute for 100,000 topics
const queryLength = 6000; // nginx refuses a request line over 8 KiB

const views = ['topics', 'clients', 'routes', 'apps', 'nodes', 'access', 'history'];

const page = {
  rates: new Rates(),
  failedCounts: new FailedCounts(),
  editing: false,
  view: 'topics',
  turn: 0,

  // remember keeps the view in the address, so that it can be sent to others. It adds a step for Back, unless replace is set.
  remember(view, name, replace = false) {
    const hash = '#' + view + (name === undefined ? '' : '/' + encodeURIComponent(name));
    if (hash === (location.hash || '#topics')) return;
    if (replace) window.history.replaceState(null, '', hash);
    else window.history.pushState(null, '', hash);
  },

  // retitle names the number of problems, the selected topic, the view and the node in the window's title.
  retitle() {
    const topic = page.view === 'topics' ? page.topics.selected : undefined;
    const parts = [byID('tab-' + page.view).firstChild.textContent, page.status ? `floe ${page.status.node}` : 'floe'];
    if (topic !== undefined) parts.unshift(short(topic, 40));
    const count = page.status?.problems.length;
    document.title = (count ? `(${count}) ` : '') + parts.join(' · ');
  },

  // refused notes that a call was not allowed.
  refused(e) { if (e.status === 401) askForToken(); },

  // now looks again at once. polled settles when the latest such poll has ended.
  now: () => page.polled = again(true),
};

// again asks once more, after what is under way. If the user waits for the answer, nothing is put off.
async function again(awaited = false) {
  while (page.asking) await page.asking;
  page.asking = ask(awaited).finally(() => { page.asking = undefined; });
  await page.asking;
}

// Reading is a read of the replicated state, which is repeated only if that has changed. A large one costs the node
// much, so it is followed by a pause.
class Reading {
  // repeat calls read, which returns the number of items that it got, if that is due.
  async repeat(index, awaited, read) {
    if (index === this.index || !awaited && performance.now() < this.pauseEnd) return;
    const items = await read();
    this.index = index;
    this.pauseEnd = performance.now() + items * pausePerItem;
  }
}

const graphReading = new Reading();
let historyReading = new Reading();

async function readGraph() {
  const graph = (await look('/v1/graph')).data;
  page.topics.take(graph);
  return graph.topics.length + graph.links.length;
}

// readAt has, for each view that may be shown, the start of the poll that last read its data.
const readAt = new Map();

// ask asks the node for all that is in sight.
async function ask(awaited) {
  if (awaited) {
    page.turn = 0;
    historyReading = new Reading(); // the search or the buttons may have changed
    forgetDenials();
  }
  const start = performance.now();
  let status, view, failed; // view is set once the requests that all views share have succeeded
  try {
    status = await readStatus();
    page.status = status;
    readAt.set('nodes', start);
    head(status);
    if (page.view === 'nodes') showNodes(status); // a node in no cluster refuses the calls below
    page.turn++;
    await graphReading.repeat(status.applied_index, awaited, readGraph);
    page.failedCounts.poll(status); // the next turn shows the result
    await figures();
    view = page.view;
    await inSight(awaited);
    readAt.set(view, start);
    byID('main').hidden = false;
    problems(status.problems);
  } catch (e) {
    if (!(e instanceof Refused)) console.error(e);
    failed = e;
    if (isDenial(e) && !view) forgetTroubles();
    if (e.status === 401 || isDenial(e) && !status) forgetAll();
    else if (isDenial(e) && page.view !== 'nodes') readAt.delete(page.view); // the nodes need only the status
    byID('main').hidden = !readAt.has(page.view);
    if (page.view === 'nodes' && page.status) showNodes(page.status);
    problems(page.status?.problems ?? [], e);
    if (e.status === 401 && !page.askedForToken) {
      page.askedForToken = true; // once: whoever closes the dialog wants to
      askForToken();
    }
  }
  if (status || isDenial(failed)) showTokenState(failed?.status === 401);
  document.body.classList.toggle('outdated', readAt.get(page.view) !== start);
}

// forgetTroubles drops the counts of the topics that the banner links to.
function forgetTroubles() {
  page.rates.topics.clear();
  page.failedCounts.byTopic.clear();
}

// forgetAll takes out of sight what the token could read earlier.
function forgetAll() {
  readAt.clear();
  page.status = undefined;
  write(byID('where'), 'No access');
  page.retitle();
}

// due tells whether this is a turn to ask for so many things: many are asked for seldom.
const due = (n) => n <= many || page.turn % seldom === 1;

// figures requests the counters of the busiest topics, and of as many of those in sight as fit in a URL.
async function figures() {
  let length = 0;
  const fits = (name) => (length += new URLSearchParams({ topic: name }).toString().length) <= queryLength;
  const topic = page.view === 'topics' ? page.topics.inSight().filter((name, i) => fits(name) || i === 0) : [];
  page.rates.take((await look('/v1/top', { topic })).data, page.topics.selected);
}

async function inSight(awaited) {
  switch (page.view) {
    case 'topics':
      page.topics.tick();
      if (due(page.topics.answer?.length ?? 0)) await page.topics.refresh();
      return undefined;
    case 'clients': return page.clients.refresh();
    case 'routes': return page.routes.refresh(awaited);
    case 'apps': return apps(page);
    case 'access': return showAccess(page.status.warnings ?? []);
    case 'history':
      page.checkRevert(page.status.applied_index); // not awaited, because it needs a leader
      return historyReading.repeat(page.status.applied_index, false, () => history(page));
  }
}

function head(s) {
  const age = s.contact_age_seconds;
  const late = s.node !== s.leader && (age < 0 || age > 5) ? age < 0 ? ', no leader contact yet' : `, no leader contact for ${lasting(age)}` : '';
  write(byID('where'), `node ${plain(s.node)} · ${s.leader ? 'leader ' + plain(s.leader) : 'no leader'} · index ${s.applied_index}${late}`);
  page.retitle();
}

function problems(all, e) {
  const topics = new Map(topicProblems(page.status).map((f) => [f.text, f.topic]));
  const line = (text) => el('li', {}, ...exists(topics.get(text)) ? [topicLink(topics.get(text), showTopic), ' · '] : [], ...withCommands(text));
  const counted = page.failedCounts.covered(page.status);
  const lines = [...e ? [failure(e)] : [], ...page.status ? troubledTopics() : [], ...all.filter((text) => !counted.has(text)).map(line)];
  const box = byID('problems');
  const warnings = page.status?.warnings?.length ?? 0;
  write(byID('tab-nodes').querySelector('.tag'), warnings ? plural(warnings, 'warning') : '');
  box.className = lines.length ? 'wrong' : 'fine';
  patch(box, lines.length ? el('ul', {}, ...lines) : el('p', {}, 'No problems.'));
}

// failure returns the banner's line about a poll that failed.
function failure(e) {
  const age = readAt.has(page.view) ? performance.now() - readAt.get(page.view) : 0;
  const old = age > rateMillis ? ` The data shown is ${lasting(age / 1000)} old.` : '';
  const gone = e.status === 0 || e.status >= 500;
  return el('li', {}, ...withCommands(e.words ?? 'This page failed: ' + e.message), old, ...gone ? otherPages(page.status) : []);
}

// exists reports whether a topic can be shown. Its problems can outlast it.
const exists = (topic) => page.topics.model.names.has(topic);

function showTopic(name) {
  open('topics');
  page.topics.pick(name, true);
}

// troubledTopics returns the banner's lines that link to topics with failed events or unreachable receivers.
function troubledTopics() {
  const failing = [...page.rates.topics.values()].filter((t) => t.failing > 0).map((t) => [t.name, t.failing]);
  return [
    topicsLine(page.failedCounts.byTopic, (n) => `${plural(n, 'event')} failed`, showTopic),
    topicsLine(new Map(failing), (n) => `${plural(n, 'receiver')} can’t be reached`, showTopic),
  ].filter(Boolean);
}

function open(view) {
  page.view = views.includes(view) ? view : 'topics';
  document.body.dataset.view = page.view;
  document.body.classList.add('outdated'); // until the poll below
  if (page.view !== 'topics') page.topics.events.stop();
  for (const v of views) {
    const on = v === page.view, tab = byID('tab-' + v);
    tab.setAttribute('aria-selected', on);
    tab.tabIndex = on ? 0 : -1;
    byID(v).hidden = !on;
  }
  page.retitle();
  page.now();
}

function tabs() {
  for (const v of views) {
    byID('tab-' + v).addEventListener('click', () => {
      page.remember(v, { topics: page.topics.selected, clients: page.clients.topic }[v]);
      open(v);
    });
  }
  document.querySelector('.skip').addEventListener('click', (e) => {
    e.preventDefault(); // the address must keep naming the view
    byID('main').focus();
  });
  document.querySelector('nav').addEventListener('keydown', (e) => {
    const step = { ArrowRight: 1, ArrowLeft: -1 }[e.key];
    if (!step) return;
    const tab = byID('tab-' + views.at((views.indexOf(page.view) + step) % views.length));
    tab.focus();
    tab.click();
  });
}

// goTo shows what the address says. It leaves the address alone, or Back would add a step.
function goTo() {
  const [view, encoded] = location.hash.slice(1).split('/');
  let name;
  try {
    if (encoded !== undefined) name = decodeURIComponent(encoded);
  } catch { /* no name: nothing to show */ }
  if (view === 'clients') page.clients.filter(name ?? '');
  else if (view === 'topics' || !views.includes(view)) page.topics.show(name, true);
  open(view);
}

function showEditing() {
  page.editing = byID('edit').checked;
  for (const f of document.querySelectorAll('#create, #load, #revert')) f.hidden = !page.editing;
  page.topics.detail();
}

function tools() {
  page.askedForToken = tokenDialog();
  showEditing();
  byID('edit').addEventListener('change', () => {
    showEditing();
    page.now();
  });
  addEventListener('click', ignoreSecondClick, { capture: true });
  addEventListener('keydown', ignoreHeldEnter, { capture: true });
  addEventListener('click', ({ target }) => {
    const details = target.closest('summary')?.parentElement;
    if (details) requestAnimationFrame(() => reveal(details)); // once it is open
  });
  showTokenState(false);
  const theme = byID('theme');
  theme.value = localStorage.getItem('floe-theme') ?? '';
  const paint = () => { document.documentElement.dataset.theme = theme.value; };
  theme.addEventListener('change', () => { localStorage.setItem('floe-theme', theme.value); paint(); });
  paint();
}

async function forever() {
  await page.polled;
  for (;;) {
    await sleep(rateMillis);
    if (!document.hidden) await again();
  }
}

page.topics = new Topics(page);
page.clients = new Clients(page);
page.routes = new Routes(page);
tools();
tabs();
createForm(page);
loadForm(page);
page.checkRevert = revertForm(page);
historySearch(page);
addEventListener('hashchange', goTo);
goTo();
forever();
