// Apps and the history of changes.

import { look } from './api.js';
import { offer } from './revert.js';
import { byID, called, dateAndTime, el, fill, lasting, plain, table, whole } from './dom.js';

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

// history shows who changed what, the newest on top.
export async function history(page) {
  const { changes } = (await look('/v1/history', { limit: 200 })).data;
  const rows = [...changes].reverse().map((c) => [String(c.index), c.time ? dateAndTime(c.time) : '', c.from ? called(c.from) : c.by_node ? 'a node' : '',
    page.editing ? el('div', {}, what(c), el('button', { type: 'button', class: 'small', 'data-key': 'to ' + c.index, onclick: () => offer(c.index) }, 'Revert to here …')) : what(c)]);
  show('history-list', [changes, page.editing], el('div', { class: 'card' }, el('h2', {}, 'Changes ', el('span', { class: 'count' }, whole(rows.length))),
    rows.length ? table('Changes', ['Index', 'Time', 'Author', 'Change'], rows) : el('p', {}, 'No changes yet.')));
}

function what(c) {
  const lines = [...c.removed.map((r) => ['del', '− ' + plain(r)]), ...c.added.map((r) => ['ins', '+ ' + plain(r)])];
  return el('div', {}, called(c.text), lines.length ? el('div', { class: 'diff' }, ...lines.slice(0, mostLines).map(([tag, text]) => el(tag, {}, text)),
    lines.length > mostLines || c.cut ? el('p', { class: 'note' }, 'and more') : null) : null);
}
