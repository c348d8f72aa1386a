// @ts-check
// The topics that have a problem, for the marks in the list and the links in the banner.

import { isDenial, look } from './api.js';
import { withCommands } from './commands.js';
import { el, plural, short } from './dom.js';

const linkedMost = 5; // topics in one line of the banner

/**
 * These are parts of api.StatusFinding and api.Status. A caller with a grant gets no findings.
 * @typedef {{code?: string, warning: boolean, topic?: string, text: string}} Finding
 * @typedef {{problems: string[], findings?: Finding[]}} Status
 */

/**
 * Returns the problems that are about one topic.
 * @param {Status | undefined} status
 */
export const topicProblems = (status) => status?.findings?.filter((f) => !f.warning && f.topic !== undefined) ?? [];

/**
 * Shows the problems and warnings about a topic, such as a refused worker. Its failed events have their own list.
 * @param {Status | undefined} status
 * @param {string} topic
 */
export function findingNotes(status, topic) {
  const findings = status?.findings?.filter((f) => f.topic === topic && f.code !== 'events_failed') ?? [];
  return findings.map((f) => el('p', { class: f.warning ? 'finding warn' : 'finding bad' }, ...withCommands(f.text)));
}

/**
 * Reports whether any topic can have failed events. A problem without a code may be about them.
 * @param {Status} status
 */
function mayHaveFailed({ problems, findings }) {
  if (!findings) return problems.length > 0;
  return findings.some((f) => !f.warning && (f.code === undefined || f.code === 'events_failed'));
}

/** FailedCounts has the number of failed events of each topic. */
export class FailedCounts {
  /** @type {Map<string, number>} */
  byTopic = new Map();
  #polling = false;
  #possible = false;

  /**
   * Updates the counts. It waits for all nodes, so a poll of the page should not wait for it.
   * @param {Status} status
   */
  async poll(status) {
    this.#possible = mayHaveFailed(status);
    if (!this.#possible) this.byTopic.clear();
    if (!this.#possible || this.#polling) return;
    this.#polling = true;
    try {
      /** @type {import('./failed.js').FailedList} */
      const { files } = (await look('/v1/failed')).data;
      this.byTopic.clear();
      if (!this.#possible) return; // the response is outdated
      for (const { topic, events } of files) {
        if (topic !== undefined) this.byTopic.set(topic, (this.byTopic.get(topic) ?? 0) + events);
      }
    } catch (error) {
      if (isDenial(error)) this.byTopic.clear();
    } finally {
      this.#polling = false;
    }
  }

  /**
   * Returns the texts of the problems that the banner's line about failed events stands for.
   * @param {Status | undefined} status
   */
  covered(status) {
    const problems = topicProblems(status).filter((f) => f.code === 'events_failed' && this.byTopic.has(f.topic ?? ''));
    return new Set(problems.map((f) => f.text));
  }
}

/**
 * Returns the banner's line about some topics, with links to them, or null if there are none.
 * @param {Map<string, number>} counts by topic
 * @param {(total: number) => string} describe
 * @param {(topic: string) => void} show
 */
export function topicsLine(counts, describe, show) {
  if (!counts.size) return null;
  const total = [...counts.values()].reduce((sum, n) => sum + n, 0);
  const names = [...counts.keys()].sort();
  const links = names.slice(0, linkedMost).flatMap((name, i) => [i ? ', ' : '', topicLink(name, show)]);
  const more = names.length > linkedMost ? ` and ${plural(names.length - linkedMost, 'more topic')}` : '';
  return el('li', {}, `${describe(total)}, on `, ...links, `${more}.`);
}

/**
 * @param {string} name
 * @param {(topic: string) => void} show
 */
export function topicLink(name, show) {
  const onclick = (/** @type {MouseEvent} */ e) => {
    if (e.ctrlKey || e.metaKey || e.shiftKey) return; // the browser opens another tab or window
    e.preventDefault();
    show(name);
  };
  return el('a', { href: '#topics/' + encodeURIComponent(name), onclick }, short(name, 40));
}
