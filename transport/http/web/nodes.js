// @ts-check
// The Nodes tab: what floe status prints.

import { withCommands } from './commands.js';
import { bytes, called, el, lasting, plain, table, whole } from './dom.js';
import { element, patch } from './view.js';

/**
 * These are the parts of api.Status that the tab shows.
 * @typedef {{id: string, address: string, role: string, voter: boolean, version: string, draining: boolean,
 *   addresses?: Record<string, string[]>}} Member
 * @typedef {{node: string, kind: string, topic: string, receiver: string, events: number, bytes: number,
 *   spooled_bytes: number, oldest_seconds: number}} Backlog
 * @typedef {{memory_bytes: number, memory_limit_bytes: number, spool_bytes: number, spool_limit_bytes: number,
 *   backlogs: Backlog[]}} Queues
 * @typedef {{queued: number, dropped: number}} Counts
 * @typedef {{id: string, answers: boolean, applied_index: number, lag: number, contact_age_seconds: number,
 *   disk_free_bytes: number, disk_reserve_bytes: number, connections: Record<string, number>, events: Counts,
 *   messages: Counts, uptime_seconds: number, queues?: Queues}} Report
 * @typedef {{node: string, cluster_id: string, leader: string, term: number, applied_index: number,
 *   commit_index: number, digest: string, ice_instance: string, cluster_version: number, data: string,
 *   members: Member[], nodes: Report[] | null, warnings: string[] | null, counters_hidden?: boolean}} Status
 */

const shownBacklogs = 100;
const reportHeads = ['Applied', 'Lag', 'Contact', 'Disk free', 'Connections', 'Queued', 'Dropped', 'Uptime'];

/** @param {Status} status */
export function showNodes(status) {
  const reports = new Map((status.nodes ?? []).map((report) => [report.id, report]));
  const rows = status.members.map((m) => [
    el('span', {}, called(m.id), m.id === status.node ? el('span', { class: 'tag' }, 'this page') : null),
    m.address, role(m), m.voter ? 'yes' : 'no', m.version, ...reportCells(reports.get(m.id))]);
  const warnings = status.warnings ?? [];
  patch(element('nodes', HTMLElement),
    el('div', { id: 'warnings', class: 'card', hidden: !warnings.length }, el('h2', {}, 'Warnings'),
      el('ul', {}, ...warnings.map((text) => el('li', {}, ...withCommands(text))))),
    card('Nodes', table('Nodes', ['Node', 'Address', 'Role', 'Voter', 'Version', ...reportHeads], rows)),
    el('div', { class: 'pair' }, backlogs(status), cluster(status)),
    card('Listeners', listeners(status.members)));
}

/**
 * @param {string} title
 * @param {Node[]} content
 */
const card = (title, ...content) => el('div', { class: 'card' }, el('h2', {}, title), ...content);

/** @param {Member} m */
function role(m) {
  const style = m.role === 'leader' ? 'good' : ['follower', 'non-voter'].includes(m.role) ? '' : 'bad';
  return el('span', { class: style }, m.role + (m.draining ? ', draining' : ''));
}

/** @param {Report | undefined} r */
function reportCells(r) {
  if (!r?.answers) return reportHeads.map(() => '–');
  const number = (/** @type {string} */ text, style = '') => el('span', { class: `number ${style}` }, text);
  const connections = Object.entries(r.connections).filter(([, n]) => n > 0);
  const dropped = r.events.dropped + r.messages.dropped;
  const counters = [number(whole(r.events.queued + r.messages.queued)), number(whole(dropped), dropped ? 'warn' : '')];
  return [
    number(whole(r.applied_index)), number(whole(r.lag)),
    r.contact_age_seconds < 0 ? number('never', 'bad') : number(lasting(r.contact_age_seconds)),
    number(bytes(r.disk_free_bytes), r.disk_free_bytes < r.disk_reserve_bytes ? 'bad' : ''),
    el('div', {}, whole(connections.reduce((sum, [, n]) => sum + n, 0)),
      el('p', { class: 'note' }, connections.map(([name, n]) => `${name} ${whole(n)}`).join(', '))),
    ...r.queues ? counters : ['–', '–'],
    number(lasting(r.uptime_seconds)),
  ];
}

/**
 * Shows each node's queue memory and spool, and the largest backlogs.
 * @param {Status} status
 */
function backlogs({ members, nodes, counters_hidden: hidden }) {
  if (hidden) return card('Backlogs', el('p', {}, 'Your grant hides these. Each topic shows its own backlog.'));

  const reports = nodes ?? [];
  const counted = new Set(reports.filter((r) => r.queues).map((r) => r.id));
  const unknown = members.filter((m) => !counted.has(m.id))
    .map((m) => el('p', { class: 'warn' }, `The backlogs of node ${plain(m.id)} are unknown.`));
  const usage = reports.flatMap(({ id, queues: q }) => !q ? [] : [el('p', { class: 'note' }, called(id),
    ` uses ${bytes(q.memory_bytes)} of ${bytes(q.memory_limit_bytes)} queue memory`,
    ` and ${bytes(q.spool_bytes)} of ${bytes(q.spool_limit_bytes)} spool.`)]);
  const rows = reports.flatMap((r) => r.queues?.backlogs ?? []).filter((b) => b.oldest_seconds >= 1 || b.spooled_bytes)
    .sort((a, b) => b.bytes - a.bytes).slice(0, shownBacklogs).map((b) => [
      el('span', {}, b.kind === 'group' ? 'queue group ' : b.kind + ' ', called(b.receiver)),
      b.kind === 'node' || b.kind === 'stream' && !b.topic ? '' : called(b.topic), plain(b.node),
      whole(b.events), bytes(b.bytes), bytes(b.spooled_bytes), lasting(b.oldest_seconds)]);
  const heads = ['Receiver', 'Topic', 'Node', 'Events', 'Size', 'On disk', 'Age'];
  const none = unknown.length || !counted.size ? [] : [el('p', {}, 'All receivers keep up.')];
  return card('Backlogs', ...unknown, ...rows.length ? [table('Backlogs', heads, rows)] : none, ...usage);
}

/** @param {Status} s */
function cluster(s) {
  const facts = [
    ['Cluster', s.cluster_id], ['Leader', s.leader ? `${s.leader} in term ${s.term}` : 'none'],
    ['Index', `${whole(s.applied_index)} of ${whole(s.commit_index)}`], ['State digest', s.digest],
    ['Ice instance', s.ice_instance], ['Cluster version', s.cluster_version], ['Data', s.data]];
  return card(`Status of node ${plain(s.node)}`, el('dl', { class: 'facts' },
    ...facts.flatMap(([name, value]) => [el('dt', {}, name), el('dd', {}, called(String(value || '–')))])));
}

/**
 * Shows where each node listens. An HTTP address links to that node's page.
 * @param {Member[]} members
 */
function listeners(members) {
  const names = [...new Set(members.flatMap((m) => Object.keys(m.addresses ?? {})))].filter((n) => n !== 'peer').sort();
  const rows = members.map((m) => [plain(m.id), ...names.map((name) => {
    const all = m.addresses?.[name] ?? [];
    return name === 'http' && pageLink(m, all[0]) || (all.length ? plain(all.join(' ')) : '–');
  })]);
  return table('Listeners', ['Node', ...names], rows);
}

/**
 * Returns a link to a member's page, or null if it has none.
 * @param {Member} member
 * @param {string} text
 */
function pageLink(member, text) {
  const address = member.addresses?.http?.[0] ?? '';
  return /^[\w.:[\]-]+:\d+$/.test(address) ? el('a', { href: `${location.protocol}//${address}/` }, text) : null;
}

/**
 * Returns a sentence with links to the pages of the other nodes, if there are any.
 * @param {Status | undefined} status
 */
export function otherPages(status) {
  const links = (status?.members ?? []).flatMap((m) => m.id !== status?.node && pageLink(m, plain(m.id)) || []);
  return links.length ? [' Try ', ...links.flatMap((link, i) => i ? [', ', link] : [link]), '.'] : [];
}
