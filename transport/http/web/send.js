// @ts-check
// Sends every change that the page makes, and reports its outcome.

import { call, Refused } from './api.js';
import { el, fill, plain } from './dom.js';
import { outcome } from './plan.js';
import { errorText } from './view.js';

/**
 * @typedef {object} Change
 * @property {string} method
 * @property {string} path
 * @property {object} [query]
 * @property {unknown} [body]
 * @property {() => boolean | Promise<boolean>} [confirm] Asks the user first.
 * @property {(result: Result) => string} done Describes the success. The warnings and losses of the result follow.
 * @property {string} [outdated] Replaces the node's refusal of a change whose preview is outdated.
 *
 * @typedef {import('./plan.js').Result & Record<string, unknown> & {events: number}} Result
 */

// The second click of a double click comes within this time.
const doubleClickMillis = 500;

/**
 * Shows a message in a box.
 * @param {Element} box
 * @param {string} text
 */
export function says(box, text, bad = false) {
  fill(box, el('span', { class: bad ? 'bad' : 'good' }, text));
}

/**
 * Sends a change, shows its outcome in box, and reports whether it succeeded. Buttons do nothing until the page has
 * shown the new state for the time of a double click, because another row may now be under the pointer.
 * @param {import('./view.js').Page} page
 * @param {Element} box
 * @param {Change} change
 */
export async function send(page, box, change) {
  const { classList } = document.body;
  if (classList.contains('sending')) return false;
  classList.add('sending');

  try {
    if (change.confirm && !await change.confirm()) return false;
    says(box, '…');
    const result = await request(change);
    const lines = outcome(result).map((text) => el('p', { class: 'warn' }, text));
    fill(box, el('p', { class: 'good' }, change.done(result)), ...lines);
    await page.now();
    return true;
  } catch (error) {
    const outdated = error instanceof Refused && error.kind === 'changed_meanwhile' && change.outdated;
    says(box, outdated || plain(errorText(error)), true);
    page.refused(error);
    page.now();
    return false;
  } finally {
    setTimeout(() => classList.remove('sending'), doubleClickMillis);
  }
}

/**
 * Makes the request of a change. The node handles failed events in steps, which this repeats and adds up.
 * @param {Change} change
 * @returns {Promise<Result>}
 */
async function request({ method, path, query, body }) {
  let events = 0;
  try {
    for (;;) {
      const { data } = await call(method, path, query, body);
      events += data.events ?? 0;
      if (!data.more) return { ...data, events };
    }
  } catch (error) {
    throw error instanceof Refused ? explain(error, events) : error;
  }
}

/**
 * Returns the error of a change, with what it leaves open.
 * @param {Refused} error
 * @param {number} events How many events the earlier steps have handled.
 */
function explain(error, events) {
  const fromNode = error.kind !== '' && error.status !== 0;
  const unknown = fromNode ? error.kind === 'unknown_outcome' : error.status === 0 || error.status >= 500;
  if (unknown) {
    const cause = fromNode ? error.message : 'the node’s response did not arrive';
    error = new Refused(504, 'unknown_outcome', `the outcome is unknown, so check before you try again (${cause}).`);
  }
  if (events) error.message += ` (after ${events} of the events)`;
  return error;
}

/**
 * Discards the second click of a double click on a button, which would undo a Watch or skip a page.
 * @param {MouseEvent} click
 */
export function ignoreSecondClick(click) {
  const button = click.target instanceof Element && click.target.closest('button:not(.zoom *)');
  if (!button || click.detail < 2) return;
  click.preventDefault();
  click.stopPropagation();
}
