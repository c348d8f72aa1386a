// @ts-check
// The selected topic's failed events: what floe failed lists, shows, replays and discards.

import { call, look, Refused } from './api.js';
import { says } from './change.js';
import { called, el, plain, plural, whole } from './dom.js';
import { eventRow } from './events.js';
import { element, errorText, parseCost, patch } from './view.js';

/**
 * These are api.FailedFile and api.FailedList.
 * @typedef {{node: string, topic: string, receiver: string, link?: boolean, group?: string, cause: string,
 *   events: number, id: string, from: number, to: number}} FailedFile
 * @typedef {{files: FailedFile[], missing: {node: string, reason: string}[]}} FailedList
 */

/**
 * State belongs to one topic and token. It is replaced when either changes, so a late response has no effect.
 * @typedef {object} State
 * @property {string} [topic]
 * @property {boolean} [durable]
 * @property {FailedList} [list]
 * @property {unknown} [error] Why there is no list.
 * @property {boolean} [polling]
 * @property {boolean} [busy] Whether a button's action is in progress.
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
   * Updates the list if the topic may have failed events. A denied request is not repeated, because nodes log it.
   * @param {boolean} durable
   * @param {boolean} problems whether the status has any; failed events outlast their topic's policy, and are a problem
   */
  async poll(durable, problems) {
    const state = this.#state;
    state.durable = durable;
    const possible = durable || problems || state.list?.files.length;
    const denied = state.error instanceof Refused && [401, 403].includes(state.error.status);
    if (!possible || denied || state.polling) return;
    state.polling = true;
    await updateList(state);
    state.polling = false;
    this.draw();
  }

  draw() {
    const { durable, list, error } = this.#state;
    if (!durable && !list?.files.length) return patch(this.#files);
    if (!list) return patch(this.#files, el('h3', {}, 'Failed events'), note(error ? errorText(error) : 'Loading …'));
    const total = list.files.reduce((sum, file) => sum + file.events, 0);
    patch(this.#files, el('h3', {}, 'Failed events ', el('span', { class: 'count' }, whole(total))),
      ...list.files.map((file) => this.#item(file)),
      ...list.missing.map((m) => el('p', { class: 'warn' }, plain(`Node ${m.node} is left out: ${m.reason}.`))),
      total && !this.#page.editing ? note('Turn on “Make changes” to replay or discard them.') : null);
  }

  /** @param {FailedFile} file */
  #item(file) {
    const button = (/** @type {string} */ label, /** @type {Action} */ action) => el('button', {
      type: 'button', class: 'small', disabled: this.#state.busy, onclick: () => this.#run(action, file),
      'data-key': [label, file.node, file.id, file.from, file.to].join(' '),
    }, label);
    const changes = this.#page.editing ? [button('Replay', replay), button('Discard', discard)] : [];
    const cause = file.cause.replaceAll('_', ' ');
    return el('div', { class: 'item' },
      el('p', {}, called(file.group ?? (file.receiver || '?')), kindTag(file)),
      el('p', { class: 'warn' }, `${plural(file.events, 'event')} on node ${plain(file.node)}: ${cause}`),
      el('p', { class: 'actions' }, button('Show', show), ...changes));
  }

  /**
   * @param {Action} action
   * @param {FailedFile} file
   */
  async #run(action, file) {
    const state = this.#state;
    state.busy = true;
    this.draw();
    try {
      const { message, rows = [] } = await action(file);
      if (state !== this.#state) return;
      this.#said.replaceChildren(message);
      this.#events.replaceChildren(...rows);
    } catch (error) {
      if (state !== this.#state) return;
      says(this.#said, plain(errorText(error)), true);
      this.#page.refused(error);
    }
    await updateList(state);
    state.busy = false;
    this.draw();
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

/** @typedef {(file: FailedFile) => Promise<{message: string, rows?: Node[]}>} Action */

/** @type {Action} */
async function show(file) {
  const { data } = await look('/v1/failed/events', { ...selection(file), from: file.from });
  const bytes = Uint8Array.from(atob(data.data ?? ''), (c) => c.charCodeAt(0));
  const lines = new TextDecoder().decode(bytes).split('\n');
  if (file.from + bytes.length < file.to) lines.pop(); // the response ends within this line
  const rows = lines.filter((line) => line.trim()).slice(0, shownEvents).map(row);
  const rest = rows.length < file.events ? ' “floe failed show” prints all.' : '';
  return { message: `${rows.length} of ${plural(file.events, 'event')} for ${owner(file)}.${rest}`, rows };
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

/** @type {Action} */
async function replay(file) {
  const events = await removeAll('POST', '/v1/failed/replay', file);
  return { message: `Replayed ${plural(events, 'event')}.` };
}

/** @type {Action} */
async function discard(file) {
  const plan = `− ${plural(file.events, 'failed event')} for ${owner(file)}`;
  if (!confirm(`Permanently discard these events of “${plain(file.topic)}”?\n${plan}`)) return { message: '' };
  const events = await removeAll('DELETE', '/v1/failed', file);
  return { message: `Discarded ${plural(events, 'event')}.` };
}

/**
 * Repeats a request until the listed events have left their file, and returns their number.
 * @param {string} method
 * @param {string} path
 * @param {FailedFile} file
 */
async function removeAll(method, path, file) {
  let events = 0;
  for (;;) {
    const { data } = await call(method, path, selection(file));
    events += data.events;
    if (!data.more) return events;
  }
}
