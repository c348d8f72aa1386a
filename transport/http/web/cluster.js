// Apps and the history of changes.

import { look } from './api.js';
import { offer } from './revert.js';
import { byID, called, dateAndTime, el, fill, lasting, plain, table, whole, write } from './dom.js';
import { fold } from './view.js';

// apps shows the programs that asked for a route table.
export async function apps(page) {
  const [{ data }, relay] = await Promise.all([look('/v1/apps'), look('/v1/routes/relay')]);
  const version = relay.data.version;
  const rows = data.map((a) => [called(a.name), a.node, had(a, version), a.age_seconds > 0 ? lasting(a.age_seconds) + ' ago' : '', a.error ? el('span', { class: 'bad' }, plain(a.error)) : 'none']);
  show('apps', [data, version], el('div', { class: 'card' },
    el('h2', {}, 'Apps ', el('span', { class: 'count' }, whole(data.length))),
    el('p', { class: 'note' }, `The current table version is ${version}. Unlike the version under Routes, it also counts relay changes and withdrawn endpoints. ${relayed(relay.data)}`),
    rows.length ? table('Apps', ['App', 'Served by', 'Table', 'Last response', 'Error'], rows) : el('p', {}, 'No RMR applications are registered.')));
}

// show fills a view where the answer is another one than before.
const before = new Map();
function show(id, answer, ...children) {
  const now = JSON.stringify(answer);
  if (before.get(id) !== now) fill(byID(id), ...children);
  before.set(id, now);
}

function had(a, version) {
  if (!a.version_acked) return el('span', { class: 'warn' }, a.version_sent ? `sent version ${a.version_sent}, nothing acknowledged` : 'none yet');
  if (a.version_acked >= version) return el('span', { class: 'good' }, `acknowledged version ${a.version_acked}: up to date`);
  return el('span', { class: 'warn' }, `acknowledged version ${a.version_acked}: behind`);
}

const relayed = ({ all, except }) => {
  const but = except.length ? ', except types ' + except.join(', ') : '';
  if (all) return 'All messages go through floe' + but + '.';
  return except.length ? 'Messages of types ' + except.join(', ') + ' go through floe.' : 'Applications send messages directly to each other.';
};

const mostLines = 20; // of a change that are shown

const pageSize = 200; // changes

// wanted selects the changes to list, by topic and before. It is replaced to list others.
let wanted = {};
let denied; // the selection that the node denied, which is not requested again

// historySearch has the search of the history work.
export function historySearch(page) {
  const form = byID('history-search'), { topic } = form.elements;
  const search = () => {
    wanted = topic.value ? { topic: topic.value } : {};
    page.now();
  };
  form.addEventListener('submit', (e) => { e.preventDefault(); search(); });
  topic.addEventListener('input', () => { if (!topic.value) search(); });
}

// history shows who changed what, the newest on top. It returns the number of items that it read.
export async function history(page) {
  const query = wanted;
  if (query === denied) return 0;
  const { changes = [], older = 0, refusal } = await look('/v1/history', { ...query, limit: pageSize }).then(({ data }) => data, (e) => {
    if (e.status !== 403 || !query.topic) throw e;
    denied = query;
    return { refusal: e.words };
  });
  if (query !== wanted) return 0;
  const meant = query.topic && !changes.length && likelyName(query.topic, page.topics.model.names);
  if (meant && meant !== query.topic) {
    wanted = { topic: meant };
    return history(page);
  }

  const button = (key, label, onclick) => el('button', { type: 'button', class: 'small', 'data-key': key, onclick }, label);
  const turn = (label, before) => button(label, label, () => { wanted = { ...query, before }; page.now(); });
  const rows = [...changes].reverse().map((c) => [String(c.index), c.time ? dateAndTime(c.time) : '', c.from ? called(c.from) : c.by_node ? 'a node' : '',
    el('div', {}, what(c), page.editing ? button('undo ' + c.index, 'Undo this and all later changes …', () => offer(c.index - 1)) : null)]);
  const count = whole(rows.length) + (older ? `, and ${whole(older)} older` : '');
  const none = refusal ?? (query.topic ? 'No change is about a topic of exactly that name.' : 'No changes yet.');
  write(byID('history-count'), count);
  show('history-list', [query, changes, older, page.editing],
    el('p', { class: 'actions' }, query.before ? turn('Newest') : null, older ? turn('Older', changes[0].index) : null),
    rows.length ? table('Changes', ['Index', 'Time', 'Author', 'Change'], rows) : el('p', {}, none));
  return changes.reduce((n, c) => n + 1 + c.topics.length + c.graph.length + c.removed.length + c.added.length, 0);
}

// likelyName returns the topic that a search means, apart from case, accents and outer spaces.
function likelyName(search, names) {
  if (names.has(search)) return search;
  const trimmed = search.trim(), folded = fold(trimmed);
  return names.has(trimmed) ? trimmed : [...names].find((name) => fold(name) === folded) ?? trimmed;
}

function what(c) {
  const lines = [...c.removed.map((r) => ['del', '− ' + plain(r)]), ...c.added.map((r) => ['ins', '+ ' + plain(r)])];
  return el('div', {}, called(c.text), lines.length ? el('div', { class: 'diff' }, ...lines.slice(0, mostLines).map(([tag, text]) => el(tag, {}, text)),
    lines.length > mostLines || c.cut ? el('p', { class: 'note' }, 'and more') : null) : null);
}
