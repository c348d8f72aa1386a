// @ts-check
// The live view of the selected topic's events or latest values, and the form that publishes one.

import { bytes, el, plain, plural, whole, write } from './dom.js';
import { says, send } from './send.js';
import { readLines } from './stream.js';
import { element, errorText, invalidCost, parseCost } from './view.js';

/**
 * @typedef {{operation: string, cost: number, context: Record<string, string> | null, data: string | null,
 *   encapsulation?: boolean}} Received
 * @typedef {{subscribed?: boolean, missed?: number, gap?: string, event?: Received, call?: string,
 *   undecoded?: string, linked?: boolean}} Line
 */

// The view shows the newest events, and the beginning of each payload.
const shownEvents = 100, shownBytes = 3000, shownKeyLength = 30;
// Watching stops at either limit. A browser that cannot keep up with a topic would build a backlog on the node.
const maxEvents = 10000, maxTransfer = 64 << 20;
const paintMillis = 250;
// The node reports this as a gap, and keeps the stream open. A later topic of the same name does not feed it.
const destroyedNotice = /topic ".*" was destroyed/;

export class Events {
  /** @type {string | undefined} */
  #topic;
  /** @type {AbortController | undefined} */
  #watching;
  #showsValues = false;
  #button = element('watch', HTMLButtonElement);
  #list = element('event-list', HTMLElement);
  #status = element('event-status', HTMLElement);
  #said = element('publish-said', HTMLElement);
  #page;

  /** @param {import('./view.js').Page} page */
  constructor(page) {
    this.#page = page;
    this.#button.addEventListener('click', () => this.#watching ? this.stop() : this.#watch({ requested: true }));
    element('publish', HTMLFormElement).addEventListener('submit', (e) => {
      e.preventDefault();
      this.#publish();
    });
  }

  /** @param {string | undefined} topic */
  select(topic) {
    this.stop();
    this.#topic = topic;
    this.#showsValues = false;
    this.#list.replaceChildren();
    this.#said.replaceChildren();
    this.#status.replaceChildren('Watch subscribes to this topic and shows its latest events.');
  }

  /**
   * Starts or ends the view of the topic's latest values. After a click on Stop, it stays stopped.
   * @param {boolean} on
   */
  showValues(on) {
    if (on === this.#showsValues) return;
    this.#showsValues = on;
    this.stop();
    if (on) this.#watch({ requested: false });
  }

  /**
   * Enables or disables the publish form.
   * @param {boolean} editing
   */
  enable(editing) {
    element('publish-fields', HTMLFieldSetElement).disabled = !editing;
    element('publish-hint', HTMLElement).hidden = editing;
  }

  /** @param {string} why begins the status line */
  stop(why = 'Stopped:') {
    this.#watching?.abort(why);
    this.#watching = undefined;
    write(this.#button, 'Watch');
  }

  /** @param {{requested: boolean}} by whether the user has asked for it, and so may be asked for a token */
  async #watch({ requested }) {
    const topic = this.#topic;
    if (topic === undefined) return;
    const watching = this.#watching = new AbortController();
    write(this.#button, 'Stop');
    this.#list.replaceChildren();
    const rows = this.#showsValues ? new ValueRows(this.#list) : new EventRows(this.#list);
    let state = 'Connecting …', count = 0, missed = 0, transfer = 0, gap = '';
    const paint = () => {
      rows.paint();
      const lost = missed ? `, ${whole(missed)} missed` : '';
      write(this.#status, `${state} ${rows.summary(count)}${lost}.${gap}`);
    };
    const painter = setInterval(paint, paintMillis);
    let failure;
    try {
      await readLines('/v1/events', { topic, values: 'true' }, watching.signal, (/** @type {Line} */ line, length) => {
        if (line.subscribed) state = 'Watching:';
        if (line.gap && destroyedNotice.test(line.gap)) this.stop('Stopped, because the topic was destroyed:');
        else if (line.gap) gap = ` Events may be missing: ${plain(line.gap)}`;
        missed += line.missed ?? 0;
        transfer += length;
        if (!line.event) return;
        rows.add(line.event, line);
        if (++count >= maxEvents || transfer >= maxTransfer) this.stop('Stopped at the limit:');
      });
    } catch (error) {
      failure = error;
    }
    clearInterval(painter);
    if (this.#watching === watching) this.stop();
    if (this.#topic !== topic || this.#watching) return;
    state = watching.signal.reason;
    paint();
    if (failure) {
      says(this.#status, plain(errorText(failure)), true);
      if (requested) this.#page.refused(failure);
    }
  }

  #publish() {
    const cost = parseCost(element('publish-cost', HTMLInputElement).value);
    if (cost === undefined) return says(this.#said, invalidCost, true);
    const text = element('publish-text', HTMLInputElement).value;
    const body = { topic: this.#topic, text, ...cost ? { cost } : {} };
    const done = () => `Published at ${clock(new Date())}.`;
    return send(this.#page, this.#said, { method: 'POST', path: '/v1/events', body, done });
  }
}

// EventRows lists the newest events first.
class EventRows {
  /** @type {{at: Date, event: Received, line: Line}[]} */
  #fresh = [];
  #list;

  /** @param {HTMLElement} list */
  constructor(list) { this.#list = list; }

  /**
   * @param {Received} event
   * @param {Line} line
   */
  add(event, line) { this.#fresh.push({ at: new Date(), event, line }); }

  paint() {
    const newest = this.#fresh.slice(-shownEvents).reverse();
    this.#list.prepend(...newest.map(({ at, event, line }) => eventRow(clock(at), event, line)));
    this.#fresh = [];
    while (this.#list.children.length > shownEvents) this.#list.lastElementChild?.remove();
  }

  /** @param {number} count the events so far */
  summary(count) { return plural(count, 'event') + (count > shownEvents ? `, the last ${shownEvents} shown` : ''); }
}

// ValueRows has one row for each operation and floe.key, so that a busy key displaces no other. A row has no time,
// because the age of a value is unknown.
class ValueRows {
  /** @type {Set<string>} */
  #ids = new Set();
  /** @type {Map<string, {key: string, event: Received, line: Line}>} */
  #fresh = new Map();
  /** @type {Map<string, HTMLElement>} */
  #rows = new Map();
  #list;

  /** @param {HTMLElement} list */
  constructor(list) { this.#list = list; }

  /**
   * @param {Received} event
   * @param {Line} line
   */
  add(event, line) {
    const key = event.context?.['floe.key'] ?? '';
    const id = JSON.stringify([event.operation, key]);
    this.#ids.add(id);
    this.#fresh.set(id, { key, event, line });
  }

  paint() {
    for (const [id, { key, event, line }] of this.#fresh) {
      const old = this.#rows.get(id);
      if (!old && this.#rows.size >= shownEvents) continue;

      const row = eventRow(plain(key.slice(0, shownKeyLength)), event, line);
      row.toggleAttribute('open', old?.hasAttribute('open') ?? false);
      if (old) old.replaceWith(row);
      else this.#list.append(row);
      this.#rows.set(id, row);
    }
    this.#fresh.clear();
  }

  summary() {
    const count = this.#ids.size;
    return plural(count, 'value') + (count > shownEvents ? `, the first ${shownEvents} shown` : '');
  }
}

/** @param {Date} at */
const clock = (at) => at.toTimeString().slice(0, 8);

/**
 * Returns one line for an event, which expands to its details.
 * @param {string} label its time, position or key
 * @param {Received} event
 * @param {Line} line
 */
export function eventRow(label, event, { call: values, undecoded, linked }) {
  const { text, size, typed } = payload(event);
  const named = event.operation !== 'message';
  const heading = `${plain(event.operation)}, ${bytes(size)}`;
  const raw = typed ? heading : named ? `${heading}: ${text}` : text;
  const title = values ? plain(values) : raw;
  const context = Object.entries(event.context ?? {}).map(([key, value]) => `${key}=${value}`).join(', ');
  const about = [`operation ${event.operation}`, `cost ${event.cost}`, bytes(size)];
  const marks = [...linked ? ['over a link'] : [], ...event.cost ? [`cost ${event.cost}`] : []];
  if (typed) about.push('Ice encapsulation');
  if (undecoded && (typed || named)) about.push(`not decoded: ${undecoded}`);
  if (context) about.push(`context ${context}`);
  return el('details', { class: 'event' },
    el('summary', {}, el('span', { class: 'dim' }, label), el('code', {}, title.slice(0, 200)),
      el('span', { class: 'dim' }, marks.join(', '))),
    el('p', { class: 'note' }, plain(about.join(', ').slice(0, shownBytes))),
    values ? el('code', {}, title) : el('code', {}, text, size > shownBytes ? ' …' : ''));
}

/**
 * Returns the beginning of a payload, as text if it is UTF-8 and in hexadecimal otherwise, and its size in bytes. The
 * parameters of a typed call are shown as their complete encapsulation, even if they look like one sequence<byte>.
 * @param {Received} event
 */
function payload(event) {
  const base64 = event.data ?? '';
  const size = base64.length / 4 * 3 - (base64.endsWith('==') ? 2 : base64.endsWith('=') ? 1 : 0);
  const data = Uint8Array.from(atob(base64.slice(0, shownBytes / 3 * 4)), (c) => c.charCodeAt(0));
  if (event.encapsulation) return { text: hex([...data]), size, typed: true };
  const text = utf8(data, size > shownBytes);
  const readable = text && !data.some((b) => b < 32 && !'\t\r\n'.includes(String.fromCharCode(b)));
  if (event.operation === 'message' || readable) {
    return { text: text === undefined ? hex([...data]) : plain(text), size, typed: false };
  }
  const length = size < 255 ? [size] : [255, ...int32(size)];
  const total = 6 + length.length + size;
  return { text: hex([...int32(total), 1, 1, ...length, ...data]), size: total, typed: true };
}

/** @param {number[]} data */
const hex = (data) => 'hex: ' + data.map((b) => b.toString(16).padStart(2, '0')).join(' ');

/** @param {number} n */
const int32 = (n) => [0, 8, 16, 24].map((shift) => n >> shift & 255);

/**
 * Returns data as text, or undefined if it is not UTF-8.
 * @param {Uint8Array} data
 * @param {boolean} cut whether the last character may be incomplete
 */
function utf8(data, cut) {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(data, { stream: cut });
  } catch {
    return undefined;
  }
}
