// Apps and the history of changes.

import { look } from './api.js';
import { graphLines, offer } from './revert.js';
import { byID, called, dateAndTime, el, fill, lasting, plain, table, whole, write } from './dom.js';
import { matcher } from './view.js';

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

const shownSteps = 3; // the steps that a change's text names; see api.ShownSteps
const mostLines = 20; // a change with more records is folded

const pageSize = 200; // changes
const wholeHistory = 10000; // fsm.MaxChanges

// wanted selects the changes to list, by search and before. It is replaced to list others.
let wanted = {};
const expanded = new Set(); // the indexes of the changes that are shown in full

// historySearch has the search of the history work.
export function historySearch(page) {
  const form = byID('history-search'), { topic } = form.elements;
  const search = () => {
    wanted = { search: topic.value.trim() };
    page.now();
  };
  form.addEventListener('submit', (e) => { e.preventDefault(); search(); });
  topic.addEventListener('input', () => { if (!topic.value) search(); });
}

// readChanges returns a page of changes, the number of older ones, and the number of items that it read. A search reads
// the whole history, which alone has the names of destroyed topics.
async function readChanges({ search, before }) {
  const query = search ? { before, limit: wholeHistory, all: true } : { before, limit: pageSize };
  const { changes: all, older = 0 } = (await look('/v1/history', query)).data;
  const items = all.reduce((n, c) => n + 1 + c.topics.length + c.graph.length + c.removed.length + c.added.length, 0);
  if (!search) return { changes: all, older, items };

  const matches = matcher(search);
  const lacksTopics = (c) => c.cut && !c.removed.length && !c.added.length;
  const found = all.filter((c) => lacksTopics(c) || c.topics.some((name) => matches(`${name} ${plain(name)}`)));
  return { changes: found.slice(-pageSize), older: Math.max(0, found.length - pageSize), items };
}

// history shows who changed what, the newest on top. It returns the number of items that it read.
export async function history(page) {
  const query = wanted;
  const { changes, older, items } = await readChanges(query);
  if (query !== wanted) return 0;

  const button = (key, label, onclick) => el('button', { type: 'button', class: 'small', 'data-key': key, onclick }, label);
  const turn = (label, before) => button(label, label, () => { wanted = { ...query, before }; page.now(); });
  const rows = [...changes].reverse().map((c) => [String(c.index), c.time ? dateAndTime(c.time) : '', c.from ? called(c.from) : c.by_node ? 'a node' : '',
    el('div', {}, what(c), page.editing ? button('undo ' + c.index, 'Undo this and all later changes …', () => offer(c.index - 1)) : null)]);
  const count = whole(rows.length) + (older ? `, and ${whole(older)} older` : '');
  const none = query.search ? 'No change is about a topic with such a name.' : 'No changes yet.';
  write(byID('history-count'), count);
  show('history-list', [query, changes, older, page.editing],
    el('p', { class: 'actions' }, query.before ? turn('Newest') : null, older ? turn('Older', changes[0].index) : null),
    rows.length ? table('Changes', ['Index', 'Time', 'Author', 'Change'], rows) : el('p', {}, none));
  return items;
}

// what describes a change. If its text or its records are shortened, it expands to all of them.
function what(c) {
  const records = [...c.removed.map((r) => ['del', '− ' + plain(r)]), ...c.added.map((r) => ['ins', '+ ' + plain(r)])];
  const diff = (lines) => {
    const box = el('div', { class: 'diff' });
    for (const [tag, text] of lines) box.append(el(tag, {}, text));
    return box;
  };
  const shortened = c.graph.length > shownSteps || records.length > mostLines;
  const cut = c.cut && (records.length || c.graph.length) ? el('p', { class: 'note' }, 'and more, which the history has no room for') : null;
  if (!shortened) return el('div', {}, called(c.text), records.length ? diff(records) : null, cut);

  const summary = el('summary', { 'data-key': 'all ' + c.index }, `Show all ${whole(c.graph.length + records.length)} steps`);
  const ontoggle = ({ target: details }) => {
    if (!details.open) return expanded.delete(c.index);
    expanded.add(c.index);
    if (!details.querySelector('.diff')) details.append(diff([...graphLines(c.graph), ...records]));
  };
  return el('div', {}, called(c.text), el('details', { open: expanded.has(c.index), ontoggle }, summary), cut);
}
