// @ts-check
// The Clients tab: the clients of all nodes and protocols, one page at a time.

import { look, Refused } from './api.js';
import { bytes, called, el, lasting, plain, plural, rate, short, table, whole, write } from './dom.js';
import { confirmRemoval } from './plan.js';
import { sendRemoval } from './send.js';
import { element, patch } from './view.js';

/**
 * Client and Listing are api.Client and api.Clients.
 * @typedef {object} Client
 * @property {string} id
 * @property {string} protocol
 * @property {string} kind
 * @property {string} node
 * @property {string} address
 * @property {string} name
 * @property {string} principal
 * @property {string} [library]
 * @property {string} [since]
 * @property {string[]} subscriptions
 * @property {number} subscription_count
 * @property {string[]} [matching]
 * @property {Record<string, string[]>} [queue_groups]
 * @property {number} delivered
 * @property {number} dropped
 * @property {number} publish_rate
 * @property {number} deliver_rate
 * @property {number} backlog
 * @property {number} backlog_bytes
 * @property {number} oldest_seconds
 * @property {boolean} [counters_hidden]
 *
 * @typedef {object} Listing
 * @property {Client[]} clients
 * @property {number} total
 * @property {Record<string, number>} protocols
 * @property {string} next
 * @property {{node: string, reason: string}[]} missing
 */

const pageSize = 50, shownSubscriptions = 3, typingMillis = 250;

/** @type {Record<string, string>} */
const protocolNames = { nats: 'NATS', http: 'HTTP', ice: 'Ice', rmr: 'RMR', group: 'queue group' };

export class Clients {
  /** The cursors of the pages up to the current one. The first page has none. */
  #cursors = [''];
  #next = '';
  /** Counts the requests, so that a late response cannot replace a newer one. */
  #requests = 0;
  #topic = element('client-topic', HTMLInputElement);
  #protocol = element('client-protocol', HTMLSelectElement);
  #sort = element('client-sort', HTMLSelectElement);
  #previousButton = element('client-previous', HTMLButtonElement);
  #nextButton = element('client-next', HTMLButtonElement);
  #list = element('client-list', HTMLElement);
  #said = element('client-said', HTMLElement);
  #page;

  /** @param {import('./view.js').Page} page */
  constructor(page) {
    this.#page = page;
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    let typing;
    this.#topic.addEventListener('input', () => {
      page.remember('clients', this.topic, true);
      this.#cursors = [''];
      clearTimeout(typing);
      typing = setTimeout(() => this.refresh(), typingMillis);
    });
    for (const select of [this.#protocol, this.#sort]) select.addEventListener('change', () => this.#turn(['']));
    this.#previousButton.addEventListener('click', () => this.#turn(this.#cursors.slice(0, -1)));
    this.#nextButton.addEventListener('click', () => this.#turn([...this.#cursors, this.#next]));
  }

  /** The topic or pattern that limits the list, if any. */
  get topic() { return this.#topic.value || undefined; }

  /**
   * Limits the list to the subscribers of a topic, from the next refresh on.
   * @param {string} topic
   */
  filter(topic) {
    this.#topic.value = topic;
    this.#protocol.value = '';
    this.#cursors = [''];
  }

  /** @param {string[]} cursors */
  #turn(cursors) {
    this.#cursors = cursors;
    this.#previousButton.disabled = this.#nextButton.disabled = true;
    this.refresh();
  }

  async refresh() {
    const request = ++this.#requests, text = this.#topic.value;
    const isTopic = this.#page.topics.model.names.has(text);
    const pattern = text.endsWith('.') ? text + '>' : text;
    const query = {
      ...isTopic ? { topic: text } : { match: pattern },
      protocol: this.#protocol.value, sort: this.#sort.value, after: this.#cursors.at(-1),
    };
    try {
      const given = Object.fromEntries(Object.entries(query).filter(([, value]) => value));
      const { data } = await look('/v1/clients', { ...given, limit: pageSize });
      if (request !== this.#requests) return;

      const pageIsGone = !data.clients.length || data.total <= pageSize * (this.#cursors.length - 1);
      if (pageIsGone && this.#cursors.length > 1) this.#turn(this.#cursors.slice(0, -1));
      else this.#show(data);
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      if (request !== this.#requests) return;
      const badPattern = error.status === 400 && error.message.includes('"match"');
      const mistake = `“${text}” is neither a topic nor a pattern such as orders.* or plant.>`;
      this.#showError(badPattern ? mistake : error.words);
    }
  }

  /**
   * Replaces the list and its counts, which are unknown.
   * @param {string} text
   */
  #showError(text) {
    this.#previousButton.disabled = this.#cursors.length === 1;
    this.#nextButton.disabled = true;
    for (const id of ['client-page', 'client-count']) write(element(id, HTMLElement), '');
    patch(this.#list, el('p', { class: 'bad' }, plain(text)));
  }

  /** @param {Listing} listing */
  #show(listing) {
    const { clients, total, next } = listing, { editing } = this.#page;
    this.#next = next;
    this.#previousButton.disabled = this.#cursors.length === 1;
    this.#nextButton.disabled = !next;
    const pages = Math.max(this.#cursors.length, Math.ceil(total / pageSize));
    write(element('client-page', HTMLElement), `Page ${whole(this.#cursors.length)} of ${whole(pages)}`);
    write(element('client-count', HTMLElement), (listing.missing.length ? 'at least ' : '') + countText(listing));
    const heads = ['Client', 'Protocol', 'Node', 'Address', 'Principal', 'Subscriptions', 'Publishes', 'Receives',
      'Backlog', 'Dropped', 'Connected', ...editing ? ['Action'] : []];
    const listed = editing ? clients : mergeApplications(clients); // a disconnect needs one connection
    const rows = listed.map((c) => [...cells(c), ...editing ? [this.#action(c)] : []]);
    const merged = listed.length < clients.length ? 'The totals count each connection of an RMR application. ' : '';
    const hint = editing || !rows.length ? '' : `${merged}Turn on “Make changes” to disconnect a client.`;
    patch(this.#list, el('div', {}, ...missingNotes(listing)),
      rows.length ? table('Clients', heads, rows) : el('p', { class: 'empty' }, 'No clients match.'),
      el('p', { class: 'note' }, hint));
  }

  /** @param {Client} c */
  #action(c) {
    if (c.kind === 'endpoint') return ''; // floe dials it, and would only dial again
    const [verb] = removal(c);
    const onclick = () => this.#remove(c);
    return el('button', { type: 'button', class: 'small', 'data-key': `${c.id} ${c.since}`, onclick }, verb);
  }

  /**
   * Disconnects a client. An Ice subscriber has no connection of its own, so it is unsubscribed.
   * A queue group is removed.
   * @param {Client} c
   */
  #remove(c) {
    const [verb, past] = removal(c), topic = c.subscriptions[0];
    const who = `“${short(c.name || c.id, 60)}”`;
    const question = c.kind === 'group' ? `${verb} the queue group ${who}?` : `${verb} ${who} at ${plain(c.address)}?`;
    const planned = (/** @type {string} */ path, /** @type {Record<string, string>} */ query) =>
      ({ path, query, confirm: () => confirmRemoval(question, path, query) });
    const request = {
      subscriber: planned('/v1/subscribers', { topic, identity: c.name }),
      group: planned('/v1/groups', { topic, name: c.name }),
    }[c.kind] ?? {
      path: '/v1/clients', query: { id: c.id }, confirm: () => confirm(`${question} Its backlog is discarded.`),
    };
    return sendRemoval(this.#page, this.#said, { method: 'DELETE', ...request, done: () => `${past} ${who}.` });
  }
}

/**
 * Merges the connections of each RMR application, which has several to every node, into the first of them.
 * @param {Client[]} clients
 * @returns {Client[]}
 */
function mergeApplications(clients) {
  const isNamedRMR = (/** @type {Client} */ c) => c.protocol === 'rmr' && c.name !== '';
  return clients.flatMap((c) => {
    const all = isNamedRMR(c) ? clients.filter((other) => isNamedRMR(other) && other.name === c.name) : [c];
    if (all.length === 1) return [c];
    if (all[0] !== c) return [];

    const sum = (/** @type {(c: Client) => number} */ of) => all.reduce((total, one) => total + of(one), 0);
    const distinct = (/** @type {(c: Client) => string} */ of) => [...new Set(all.map(of))].sort().join(', ');
    return [{
      ...c, id: plural(all.length, 'connection'), kind: 'connection', node: distinct((one) => one.node),
      address: distinct((one) => one.address.replace(/:\d+$/, '')),
      principal: all.find((one) => one.principal)?.principal ?? '',
      counters_hidden: all.some((one) => one.counters_hidden),
      dropped: sum((one) => one.dropped), backlog: sum((one) => one.backlog),
      backlog_bytes: sum((one) => one.backlog_bytes),
      publish_rate: sum((one) => one.publish_rate), deliver_rate: sum((one) => one.deliver_rate),
      oldest_seconds: Math.max(...all.map((one) => one.oldest_seconds)),
    }];
  });
}

/**
 * Returns the verb for removing a client, and its past tense.
 * @param {Client} c
 */
function removal(c) {
  if (c.kind === 'group') return ['Remove', 'Removed'];
  return c.kind === 'subscriber' ? ['Unsubscribe', 'Unsubscribed'] : ['Disconnect', 'Disconnected'];
}

/**
 * Returns the number of clients and its breakdown, such as "3 (2 NATS, 1 Ice)".
 * @param {Listing} listing
 */
export function countText({ total, protocols }) {
  const parts = Object.entries(protocols).filter(([, n]) => n > 0).sort((a, b) => b[1] - a[1])
    .map(([name, n]) => name === 'group' ? plural(n, 'queue group') : `${whole(n)} ${protocolNames[name] ?? name}`);
  return whole(total) + (parts.length ? ` (${parts.join(', ')})` : '');
}

/**
 * Returns a warning for each node whose clients are not listed.
 * @param {Listing} listing
 */
export const missingNotes = ({ missing }) => missing.map(({ node, reason }) =>
  el('p', { class: 'warn' }, plain(`The clients of node ${node} are not included: ${reason}.`)));

/**
 * Describes a client in two lines, for the list of a topic's subscribers.
 * @param {Client} c
 */
export function clientItem(c) {
  return el('div', { class: 'item' },
    el('p', {}, called(c.name || c.id), el('span', { class: 'tag' }, protocolNames[c.protocol] ?? c.protocol), ' ',
      c.backlog && c.oldest_seconds >= 1 ? el('span', { class: 'warn' }, `backlog ${whole(c.backlog)}`) : ''),
    el('p', { class: 'note' }, plain(`${c.address} at node ${c.node}, via ${(c.matching ?? []).join(', ')}`)));
}

/** @param {Client} c */
function cells(c) {
  const about = [c.name ? c.id : '', c.library].filter(Boolean).join(' · ');
  const number = (/** @type {string} */ text, style = '') => el('span', { class: `number ${style}` }, text || '–');
  const counters = c.counters_hidden
    ? Array.from({ length: 4 }, () => number('hidden', 'dim'))
    : [number(rate(c.publish_rate), 'rate'), number(rate(c.deliver_rate), 'rate'), backlog(c),
      number(whole(c.dropped), c.dropped ? 'bad' : '')];
  return [
    el('div', {}, called(c.name || c.id), el('p', { class: 'note' }, about && short(about, 60))),
    number((protocolNames[c.protocol] ?? c.protocol) + (['connection', 'group'].includes(c.kind) ? '' : ` ${c.kind}`)),
    c.node && plain(c.node), c.address && plain(c.address),
    c.principal ? plain(c.principal) : number(c.kind === 'group' ? '' : 'anonymous', 'dim'),
    subscriptions(c), ...counters,
    number(c.since ? lasting(Math.max(0, Math.round((Date.now() - Date.parse(c.since)) / 1000))) : ''),
  ];
}

/** @param {Client} c */
function backlog(c) {
  const slow = c.oldest_seconds >= 1;
  return el('div', { class: slow ? 'number warn' : 'number' }, whole(c.backlog),
    slow ? el('p', { class: 'note' }, `${bytes(c.backlog_bytes)}, ${lasting(c.oldest_seconds)} old`) : null);
}

/** @param {Client} c */
function subscriptions(c) {
  const shown = (c.matching ?? c.subscriptions).slice(0, shownSubscriptions);
  const more = c.subscription_count - shown.length;
  const groups = new Map(Object.entries(c.queue_groups ?? {}));
  const texts = shown.map((s) => short(s, 60) + (groups.has(s) ? ` (queue ${short(String(groups.get(s)), 30)})` : ''));
  return el('span', {}, texts.join(', '), more > 0 ? el('span', { class: 'dim' }, ` and ${whole(more)} more`) : null);
}
