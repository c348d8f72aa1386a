// @ts-check
// The selected topic's failed events: what floe failed lists, shows, replays and discards.

import { forgetDenials, look } from './api.js';
import { called, el, plain, plural, whole } from './dom.js';
import { eventRow } from './events.js';
import { says, sendRemoval } from './send.js';
import { element, errorText, parseCost, patch, reveal } from './view.js';

/**
 * These are api.FailedFile and api.FailedList.
 * @typedef {{node: string, topic: string, receiver: string, link?: boolean, group?: string, cause: string,
 *   events: number, id: string, from: number, to: number, replay_warning?: string}} FailedFile
 * @typedef {{files: FailedFile[], missing: {node: string, reason: string}[]}} FailedList
 */

/**
 * State belongs to one topic. It is replaced when that changes, so a late response has no effect.
 * @typedef {object} State
 * @property {string} [topic]
 * @property {boolean} [durable]
 * @property {FailedList} [list]
 * @property {unknown} [error] Why there is no list.
 * @property {Promise<void>} [polling]
 * @property {FailedFile} [shown] The file whose events are shown, or are being read.
 */

const shownEvents = 20;

export class Failed {
  /** @type {State} */
  #state = {};
  #files = element('failed-files', HTMLElement);
  #said = element('failed-said', HTMLElement);
  #events = element('failed-events', HTMLElement);
  #page;

  /** @param {import('./view.js').Page} page */
  constructor(page) { this.#page = page; }

  /** @param {string | undefined} topic */
  select(topic) {
    this.#state = { topic };
    for (const part of [this.#files, this.#said, this.#events]) part.replaceChildren();
  }

  /**
   * Updates the list if the topic may have failed events.
   * @param {boolean} durable
   * @param {boolean} problems whether the status has any; failed events outlast their topic's policy, and are a problem
   */
  async poll(durable, problems) {
    const state = this.#state;
    state.durable = durable;
    const possible = durable || problems || state.list?.files.length;
    if (!possible) return;
    state.polling ??= updateList(state).finally(() => { state.polling = undefined; });
    await state.polling;
    this.draw();
  }

  draw() {
    const { durable, list, error, shown } = this.#state;
    if (shown && !list?.files.some((f) => f.node === shown.node && f.id === shown.id && f.from === shown.from)) {
      this.#state.shown = undefined;
      this.#events.replaceChildren();
    }
    if (!durable && !list?.files.length) return patch(this.#files);
    if (!list) return patch(this.#files, el('h3', {}, 'Failed events'), note(error ? errorText(error) : 'Loading …'));
    const total = list.files.reduce((sum, file) => sum + file.events, 0);
    const count = (list.missing.length ? 'at least ' : '') + whole(total);
    patch(this.#files, el('h3', {}, 'Failed events ', el('span', { class: 'count' }, count)),
      ...list.files.map((file) => this.#item(file)),
      ...list.missing.map((m) => el('p', { class: 'warn' }, plain(`Node ${m.node} is left out: ${m.reason}.`))),
      total && !this.#page.editing ? note('Turn on “Make changes” to replay or discard them.') : null);
  }

  /** @param {FailedFile} file */
  #item(file) {
    const button = (/** @type {string} */ label, /** @type {() => unknown} */ onclick) => el('button', {
      type: 'button', class: 'small', onclick, 'data-key': [label, file.node, file.id, file.from, file.to].join(' '),
    }, label);
    const change = (/** @type {string} */ label, /** @type {import('./send.js').Change} */ what) =>
      this.#page.editing ? button(label, () => sendRemoval(this.#page, this.#said, what)) : null;
    const removed = file.cause === 'removed';
    const cause = removed ? 'the backlog was set aside when its receiver was removed' : file.cause.replaceAll('_', ' ');
    return el('div', { class: 'item' },
      el('p', {}, called(file.group ?? (file.receiver || '?')), kindTag(file)),
      el('p', { class: 'warn' }, `${plural(file.events, 'event')} on node ${plain(file.node)}: ${cause}`),
      file.replay_warning ? el('p', { class: 'warn' }, `Warning: ${plain(file.replay_warning)}`) : null,
      removed ? note('A replay needs a receiver of that name, on a durable topic.') : null,
      el('p', { class: 'actions' }, button('Show', () => this.#show(file)),
        change('Replay', replay(file)), change('Discard', discard(file))));
  }

  /** @param {FailedFile} file */
  async #show(file) {
    const state = this.#state, isWanted = () => state === this.#state && state.shown === file;
    state.shown = file;
    this.#said.replaceChildren();
    this.#events.replaceChildren(note('Loading …'));
    forgetDenials();
    try {
      const rows = await firstRows(file);
      const rest = rows.length < file.events ? ' “floe failed show” prints all.' : '';
      const count = note(`${rows.length} of ${plural(file.events, 'event')} for ${owner(file)}.${rest}`);
      if (!isWanted()) return;
      this.#events.replaceChildren(count, ...rows);
      reveal(this.#events);
    } catch (error) {
      if (!isWanted()) return;
      this.#events.replaceChildren();
      says(this.#said, plain(errorText(error)), true);
      reveal(this.#said);
      this.#page.refused(error);
    }
  }
}

/** @param {State} state */
async function updateList(state) {
  try {
    state.list = (await look('/v1/failed', { topic: state.topic })).data;
    state.error = undefined;
  } catch (error) {
    state.list = undefined;
    state.error = error;
  }
}

/** @param {string} text */
const note = (text) => el('p', { class: 'note' }, plain(text));

/** @param {FailedFile} file */
function kindTag(file) {
  if (file.link) return el('span', { class: 'tag' }, 'link');
  if (file.group) return el('span', { class: 'tag' }, 'queue group');
  if (file.receiver.startsWith('group/')) return null; // a removed group, or an Ice subscriber
  return el('span', { class: 'tag' }, 'Ice');
}

/** @param {FailedFile} file */
function owner(file) {
  const who = file.group ? `queue group “${plain(file.group)}”` : `“${plain(file.receiver || '?')}”`;
  return `${who} on node ${plain(file.node)}`;
}

/**
 * Returns the query for the listed events of a file. It excludes events that have failed since.
 * @param {FailedFile} file
 */
const selection = ({ node, id, topic, to }) => ({ node, id, topic, to });

/**
 * Reads the first events of a file. A response may end within a line.
 * @param {FailedFile} file
 */
async function firstRows(file) {
  const rows = [], decoder = new TextDecoder();
  for (let from = file.from, partial = ''; ;) {
    const { data } = await look('/v1/failed/events', { ...selection(file), from });
    const bytes = Uint8Array.from(atob(data.data ?? ''), (c) => c.charCodeAt(0));
    const last = data.last || !bytes.length;
    from += bytes.length;

    const lines = (partial + decoder.decode(bytes, { stream: true })).split('\n');
    if (!last) partial = lines.pop() ?? '';
    for (const line of lines) {
      if (line.trim() && rows.length < shownEvents) rows.push(row(line, rows.length));
    }
    if (last || rows.length === shownEvents) return rows;
  }
}

/**
 * @param {string} line
 * @param {number} index
 */
function row(line, index) {
  try {
    const event = { operation: 'message', ...JSON.parse(line) };
    event.cost ??= parseCost(event.context?.cost ?? '') ?? 0;
    return eventRow(String(index + 1), unwrap(event), {});
  } catch {
    return note(`Event ${index + 1} is damaged.`);
  }
}

/**
 * Files of releases up to v0.10.0 hold whole Ice encapsulations. If one is a single sequence<byte> or string, this
 * returns the event with only that payload, as a live stream has it.
 * @param {import('./events.js').Received} event
 */
function unwrap(event) {
  const data = atob(event.data ?? '');
  const byte = (/** @type {number} */ i) => data.charCodeAt(i);
  if (!event.encapsulation || byte(4) !== 1 || byte(5) !== 1) return event; // these bytes are the encoding's version
  const long = byte(6) === 255;
  const size = long ? byte(7) | byte(8) << 8 | byte(9) << 16 | byte(10) << 24 : byte(6);
  const start = long ? 11 : 7;
  if (start + size !== data.length) return event;
  return { ...event, encapsulation: false, data: btoa(data.slice(start)) };
}

/**
 * @param {FailedFile} file
 * @returns {import('./send.js').Change}
 */
const replay = (file) => ({
  method: 'POST', path: '/v1/failed/replay', query: selection(file),
  done: ({ events }) => `Replayed ${plural(events, 'event')} for ${owner(file)}.`,
});

/**
 * @param {FailedFile} file
 * @returns {import('./send.js').Change}
 */
const discard = (file) => ({
  method: 'DELETE', path: '/v1/failed', query: selection(file),
  confirm: () => confirm(`Permanently discard these events of “${plain(file.topic)}”?\n` +
    `− ${plural(file.events, 'failed event')} for ${owner(file)}`),
  done: ({ events }) => `Discarded ${plural(events, 'event')} for ${owner(file)}.`,
});
