// The page: its views, and what it asks the node every two seconds.

import { showAccess } from './access.js';
import { look, Refused, token, useToken } from './api.js';
import { byID, el, lasting, plain, plural, short, write } from './dom.js';
import { Clients } from './clients.js';
import { apps, history } from './cluster.js';
import { createForm } from './change.js';
import { loadForm } from './load.js';
import { showNodes } from './nodes.js';
import { revertForm } from './revert.js';
import { Rates } from './rates.js';
import { Routes } from './routes.js';
import { Topics } from './topics.js';
import { withCommands } from './commands.js';
import { FailedCounts, topicLink, topicProblems, topicsLine } from './troubles.js';
import { patch } from './view.js';

const every = 2000; // milliseconds between two questions
const many = 1000; // of what is asked for each time; more are only every so many times:
const seldom = 5;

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
  refused(e) { if (e.status === 401) tokenDialog(); },

  // now looks again at once.
  async now() {
    page.index = undefined;
    page.turn = 0;
    await again();
  },
};

// again asks once more, after what is under way.
async function again() {
  while (page.asking) await page.asking;
  page.asking = ask().finally(() => { page.asking = undefined; });
  await page.asking;
}

// ask asks the node for all that is in sight.
async function ask() {
  try {
    const status = (await look('/v1/status')).data;
    page.status = status;
    page.last = performance.now();
    head(status);
    if (page.view === 'nodes') showNodes(status); // a node in no cluster refuses the calls below
    page.turn++;
    if (page.index === undefined || status.applied_index !== page.index && due(page.topics.model.topics.length)) {
      page.topics.take((await look('/v1/graph')).data);
      page.index = status.applied_index;
    }
    page.failedCounts.poll(status); // the next turn shows the result
    await figures();
    await inSight();
    problems(status.problems);
  } catch (e) {
    if (!(e instanceof Refused)) console.error(e);
    problems(page.status?.problems ?? [], e);
    if (e.status === 401 && !page.askedForToken) {
      page.askedForToken = true; // once: whoever closes the dialog wants to
      tokenDialog();
    }
  }
}

// due tells whether this is a turn to ask for so many things: many are asked for seldom.
const due = (n) => n <= many || page.turn % seldom === 1;

// figures asks for the counters of all nodes, or of this one where it does not ask the others.
async function figures() {
  const top = page.alone ? undefined : (await look('/v1/top').catch((e) => { if (e.status !== 404) throw e; }))?.data;
  if (top?.nodes.length) return page.rates.take(top, true);
  page.alone = true;
  const all = due(page.topics.model.topics.length);
  const query = all ? {} : { topic: [...new Set([...page.topics.graph.names(), ...page.topics.list.seen()])].slice(0, 150) };
  const traffic = await look('/v1/traffic', query).catch((e) => { if (e.kind !== 'no_such_topic') throw e; }); // one is gone by now
  if (traffic) page.rates.take(traffic.data, all);
}

async function inSight() {
  switch (page.view) {
    case 'topics':
      page.topics.tick();
      if (due(page.topics.answer?.length ?? 0)) await page.topics.refresh();
      return undefined;
    case 'clients': return page.clients.refresh();
    case 'routes': return page.routes.refresh();
    case 'apps': return apps(page);
    case 'access': return showAccess(page.status.warnings ?? []);
    case 'history': return history(page);
  }
}

function head(s) {
  const age = s.contact_age_seconds;
  const late = s.node !== s.leader && (age < 0 || age > 5) ? age < 0 ? ', no leader contact yet' : `, no leader contact for ${lasting(age)}` : '';
  write(byID('where'), `node ${plain(s.node)} · ${s.leader ? 'leader ' + plain(s.leader) : 'no leader'} · index ${s.applied_index}${late}`);
  page.retitle();
}

function problems(all, e) {
  const said = [];
  if (e) said.push((e.words ?? 'This page failed: ' + e.message) + (e.status === 0 && page.last ? ` The data shown is ${lasting((performance.now() - page.last) / 1000)} old.` : ''));
  const topics = new Map(topicProblems(page.status).map((f) => [f.text, f.topic]));
  const line = (text) => el('li', {}, ...exists(topics.get(text)) ? [topicLink(topics.get(text), showTopic), ' · '] : [], ...withCommands(text));
  const counted = page.failedCounts.covered(page.status, exists);
  const lines = [...said.map(line), ...troubledTopics(), ...all.filter((text) => !counted.has(text)).map(line)];
  const box = byID('problems');
  const warnings = page.status?.warnings?.length ?? 0;
  write(byID('tab-nodes').querySelector('.tag'), warnings ? plural(warnings, 'warning') : '');
  box.className = lines.length ? 'wrong' : 'fine';
  patch(box, lines.length ? el('ul', {}, ...lines) : el('p', {}, 'No problems.'));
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
  const failed = [...page.failedCounts.byTopic].filter(([name]) => exists(name));
  return [
    topicsLine(new Map(failed), (n) => `${plural(n, 'event')} failed`, showTopic),
    topicsLine(new Map(failing), (n) => `${plural(n, 'receiver')} can’t be reached`, showTopic),
  ].filter(Boolean);
}

function open(view) {
  page.view = views.includes(view) ? view : 'topics';
  document.body.dataset.view = page.view;
  if (page.view !== 'topics') page.topics.events.stop();
  for (const v of views) {
    const on = v === page.view, tab = byID('tab-' + v);
    tab.setAttribute('aria-selected', on);
    tab.tabIndex = on ? 0 : -1;
    byID(v).hidden = !on;
  }
  page.retitle();
  again();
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
    const there = views.filter((v) => !byID('tab-' + v).hidden);
    const step = { ArrowRight: 1, ArrowLeft: -1 }[e.key];
    if (!step) return;
    const tab = byID('tab-' + there.at((there.indexOf(page.view) + step) % there.length));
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

function tokenDialog() {
  const dialog = byID('token-dialog');
  if (dialog.open) return;
  dialog.querySelector('input').value = token();
  dialog.showModal();
}

function tools() {
  byID('token').addEventListener('click', tokenDialog);
  byID('token-dialog').addEventListener('close', (e) => {
    if (e.target.returnValue === 'use') useToken(e.target.querySelector('input').value.trim());
    write(byID('token'), token() === '' ? 'Token …' : 'Token ✓');
    featureTest();
    page.topics.failed.select(page.topics.selected); // forgets what the previous token could read, or was denied
    page.failedCounts = new FailedCounts();
    page.now();
  });
  write(byID('token'), token() === '' ? 'Token …' : 'Token ✓');
  byID('edit').addEventListener('change', (e) => {
    page.editing = e.target.checked;
    for (const f of document.querySelectorAll('#create, #load, #revert')) f.hidden = !page.editing;
    page.topics.detail();
    again();
  });
  const theme = byID('theme');
  theme.value = localStorage.getItem('floe-theme') ?? '';
  const paint = () => { document.documentElement.dataset.theme = theme.value; };
  theme.addEventListener('change', () => { localStorage.setItem('floe-theme', theme.value); paint(); });
  paint();
}

// featureTest shows the view of changes where the node has that call.
async function featureTest() {
  try {
    await look('/v1/history', { limit: 1 });
    byID('tab-history').hidden = false;
  } catch (e) {
    byID('tab-history').hidden = e.status === 404 || e.status === 0;
  }
}

async function forever() {
  for (let wait = every / 2; ; wait = every) { // the first rates need a second answer
    await new Promise((done) => setTimeout(done, wait));
    if (!document.hidden) await again();
  }
}

page.topics = new Topics(page);
page.clients = new Clients(page);
page.routes = new Routes(page);
page.topics.detail();
tools();
tabs();
createForm(page);
loadForm(page);
revertForm(page);
featureTest();
addEventListener('hashchange', goTo);
goTo();
forever();
