// @ts-check
// The trace of an event on the selected topic: a predicted one, or the next real one.

import { forgetDenials, look } from './api.js';
import { el, plain, write } from './dom.js';
import { linkKey } from './rates.js';
import { readLines } from './stream.js';
import { element, errorText, invalidCost, parseCost, patch, reveal } from './view.js';

/**
 * @typedef {{topic: string, cost: number, why: string[], links: {to: string, remote?: string, passes: boolean}[],
 *   incoming?: {from: string, to: string, cost: number}[]}} Report
 * @typedef {{event?: Report, ended?: string, coverage?: {untraced?: {node: string, why: string}[]}}} Line
 * @typedef {Map<string, boolean>} Hops Tells for each link of a trace, by linkKey, whether it forwards the event.
 */

const shownLines = 500;

export class Trace {
  /** @type {string | undefined} */
  #topic;
  /** Cancels the request in flight. */
  #request = new AbortController();
  /** @type {number | undefined} The cost of the prediction that is shown. */
  #predicted;
  #output = element('event-traced', HTMLElement);
  #clear = element('trace-clear', HTMLButtonElement);
  #page;
  #draw;

  /**
   * @param {import('./view.js').Page} page
   * @param {(hops?: Hops) => void} draw Marks the links on the graph, or removes the marks.
   */
  constructor(page, draw) {
    this.#page = page;
    this.#draw = draw;
    element('event-trace', HTMLFormElement).addEventListener('submit', (e) => {
      e.preventDefault();
      const cost = parseCost(element('trace-cost', HTMLInputElement).value);
      this.#run(async () => {
        this.#predicted = cost;
        if (cost === undefined) this.#output.replaceChildren(el('p', { class: 'bad' }, invalidCost));
        await this.refresh();
      });
    });
    element('trace-next', HTMLButtonElement).addEventListener('click', () => {
      this.#run((topic, signal) => this.#next(topic, signal));
    });
    this.#clear.addEventListener('click', () => this.select(this.#topic));
  }

  /**
   * Discards the current trace, and sets the topic of the next one.
   * @param {string | undefined} topic
   */
  select(topic) {
    this.#request.abort();
    this.#topic = topic;
    this.#predicted = undefined;
    this.#clear.hidden = true;
    this.#output.replaceChildren(el('p', { class: 'note' },
      'Predict the path of an event with this cost, or follow the next real one. The graph shows the result.'));
    this.#draw();
  }

  /** @param {(topic: string, signal: AbortSignal) => Promise<void>} trace */
  async #run(trace) {
    const topic = this.#topic;
    if (topic === undefined) return;
    this.select(topic);
    const { signal } = this.#request = new AbortController();
    this.#clear.hidden = false;
    forgetDenials();
    try {
      await trace(topic, signal);
      const filtered = this.#output.querySelector('.hop.warn');
      if (filtered && !signal.aborted) reveal(filtered);
    } catch (error) {
      if (signal.aborted) return;
      this.#output.replaceChildren(el('p', { class: 'bad' }, plain(errorText(error))));
      this.#page.refused(error);
    }
  }

  /** Repeats the prediction that is shown, so that it follows the links and the subscribers. */
  async refresh() {
    const { signal } = this.#request, cost = this.#predicted;
    if (cost === undefined) return;
    try {
      const { data } = await look('/v1/trace/topic', { topic: this.#topic, cost });
      if (!signal.aborted) patch(this.#output, ...this.#show(data));
    } catch (error) {
      if (signal.aborted) return;
      patch(this.#output, el('p', { class: 'bad' }, plain(errorText(error))));
      this.#draw();
    }
  }

  /** Removes the marks of a real event from the graph, whose links are no longer those that the event took. */
  linksChanged() {
    if (this.#predicted === undefined) this.#draw();
  }

  /**
   * @param {string} topic
   * @param {AbortSignal} signal
   */
  async #next(topic, signal) {
    const status = el('p', { class: 'note' }, 'Connecting …');
    this.#output.replaceChildren(status);
    await readLines('/v1/trace/topic/next', { topic, stale: '1' }, signal, (/** @type {Line} */ line) => {
      if (line.coverage) write(status, 'Waiting for an event on any node …');
      for (const { node, why } of line.coverage?.untraced ?? []) {
        this.#output.append(el('p', { class: 'warn' }, plain(`Node ${node} is not traced: ${why}.`)));
      }
      if (line.ended === 'time') {
        write(status, 'No event was published within a minute. Trace a linked event at its source topic.');
      }
      if (!line.event) return;
      status.remove();
      this.#output.append(...this.#show(line.event));
    });
  }

  /**
   * Marks the links of a trace on the graph, and returns its lines.
   * @param {Report} report
   */
  #show({ topic, cost, why, links, incoming = [] }) {
    const lines = why.slice(0, shownLines).map(hop);
    if (why.length > shownLines) lines.push(el('p', { class: 'note' }, `and ${why.length - shownLines} more lines`));
    /** @type {Hops} */
    const hops = new Map();
    for (const l of incoming) hops.set(linkKey(l.from, l.to), l.cost === 0 || cost <= l.cost);
    for (const l of links) hops.set(linkKey(topic, l.to, l.remote), l.passes);
    this.#draw(hops);
    return lines;
  }
}

/**
 * Returns a line of a trace. One that says why a link filters the event stands out.
 * @param {string} text
 */
function hop(text) {
  const line = el('p', { class: 'hop' }, plain(text.trimStart()));
  line.classList.toggle('indented', text.startsWith(' '));
  line.classList.toggle('warn', text.includes(': filtered,'));
  return line;
}
