// @ts-check
// The recent rates and backlogs, and their charts. Nodes keep only counters, so the history begins when the page opens.

import { amount, el, svg } from './dom.js';

/**
 * Sample holds three rates, in events per second, and the backlog in events.
 * @typedef {{incoming: number, delivered: number, dropped: number, backlog: number}} Sample
 * @typedef {Sample & {at: number}} Point A sample with its time, from performance.now.
 */

const minute = 60000;
const keptMillis = 10 * minute;
// Samples that are further apart are not connected. Polling pauses while the browser tab is hidden.
const gapMillis = 15000;

/** @type {Sample} */
const idle = { incoming: 0, delivered: 0, dropped: 0, backlog: 0 };

export class Timeline {
  /** @type {{at: number, total: Sample, topics: Map<string, Sample>, complete: boolean}[]} */
  #frames = [];

  /**
   * Records one poll.
   * @param {number} at
   * @param {[string, Sample][]} topics
   * @param {Sample} total
   * @param {boolean} complete whether all other topics were idle
   */
  add(at, topics, total, complete) {
    this.#frames.push({ at, total, topics: new Map(topics), complete });
    while (at - this.#frames[0].at > keptMillis) this.#frames.shift();
  }

  /**
   * Returns the known samples of a topic, or of the cluster if name is undefined, oldest first.
   * @param {string} [name]
   * @returns {Point[]}
   */
  points(name) {
    return this.#frames.flatMap((f) => {
      const sample = name === undefined ? f.total : f.topics.get(name) ?? (f.complete ? idle : undefined);
      return sample && Object.values(sample).every(Number.isFinite) ? [{ at: f.at, ...sample }] : [];
    });
  }
}

/**
 * Draws the rates and, below them, the backlog.
 * @param {Point[]} points
 */
export function charts(points) {
  const end = points.at(-1)?.at ?? 0;
  const minutes = [1, 2, 4, 6, 10].find((m) => m * minute >= end - (points[0]?.at ?? 0)) ?? 10;
  const time = { end, minutes };
  return el('div', { class: 'charts' },
    chart('Events per second', points, ['incoming', 'delivered', 'dropped'], time, 96),
    chart('Backlog', points, ['backlog'], time, 48));
}

const width = 320, left = 36, top = 8, axisHeight = 20;

/**
 * @param {string} title
 * @param {Point[]} points
 * @param {(keyof Sample)[]} series
 * @param {{end: number, minutes: number}} time
 * @param {number} height The height of the plot, without its axis.
 */
function chart(title, points, series, { end, minutes }, height) {
  const peak = Math.max(0, ...points.flatMap((p) => series.map((name) => p[name])));
  const limit = roundUp(peak), bottom = top + height;
  const x = (/** @type {number} */ at) => (width - (end - at) / (minutes * minute) * (width - left)).toFixed(1);
  const y = (/** @type {number} */ value) => bottom - value / limit * height;
  const grid = [0, limit / 2, limit].flatMap((value) => [
    svg('line', { x1: left, x2: width, y1: y(value), y2: y(value) }),
    svg('text', { x: left - 6, y: y(value) + 4, 'text-anchor': 'end' }, amount(value))]);
  const lines = series.filter((name) => name !== 'dropped' || points.some((p) => p.dropped > 0)).map((name) => {
    const steps = points.map((p, i) => {
      const connected = i > 0 && p.at - points[i - 1].at < gapMillis;
      return `${connected ? 'L' : 'M'}${x(p.at)},${y(p[name]).toFixed(1)}${connected ? '' : 'h0'}`;
    });
    return svg('path', { class: 'series ' + name, d: steps.join('') });
  });
  const middle = minutes === 1 ? '30 s' : `${minutes / 2} min`;
  const label = `${title} in the last ${minutes} min, at most ${amount(peak)}`;
  return el('figure', {}, el('figcaption', {}, title),
    svg('svg', { viewBox: `0 0 ${width} ${bottom + axisHeight}`, role: 'img', 'aria-label': label }, ...grid, ...lines,
      svg('text', { x: left, y: bottom + 16 }, `−${minutes} min`),
      svg('text', { x: (left + width) / 2, y: bottom + 16, 'text-anchor': 'middle' }, '−' + middle),
      svg('text', { x: width, y: bottom + 16, 'text-anchor': 'end' }, 'now')));
}

/**
 * Returns a round number that is at least value, and at least 2.
 * @param {number} value
 */
function roundUp(value) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  const steps = unit < 10 ? [2, 4, 6, 8] : [1.2, 1.6, 2, 3, 4, 6, 8];
  return unit * (steps.find((step) => step * unit >= value) ?? 10);
}
