// @ts-check
// Sends every change that the page makes, and reports its outcome.

import { call, Refused } from './api.js';
import { el, fill, plain } from './dom.js';
import { outcome } from './plan.js';
import { errorText, reveal, sleep } from './view.js';

/**
 * @typedef {object} Change
 * @property {string} method
 * @property {string} path
 * @property {object} [query]
 * @property {unknown} [body]
 * @property {() => Consent | Promise<Consent>} [confirm] Asks the user first.
 * @property {(result: Result) => string} done Describes the success. The warnings and losses of the result follow.
 * @property {string} [outdated] Replaces the node's refusal of a change whose preview is outdated.
 *
 * @typedef {boolean | {scope?: string}} Consent With a plan's scope, the node does no more than the plan showed.
 * @typedef {import('./plan.js').Result & Record<string, unknown> & {events: number}} Result
 */

// The second click of a double click comes within this time.
const doubleClickMillis = 500;
// Buttons wait at most this long for the poll that follows a row's change.
const pollMillis = 1500;

/** Settles when all changes so far have ended. */
let queue = Promise.resolve(false);
/** @type {{request: string} | undefined} The latest change, until a double click's time after its end. */
let latest;
let movingRows = 0;

/**
 * Shows a message in a box.
 * @param {Element} box
 * @param {string} text
 */
export function says(box, text, bad = false) {
  fill(box, el('span', { class: bad ? 'bad' : 'good' }, text));
}

/**
 * Sends a change after the earlier ones, shows its outcome in box, and reports whether it succeeded. It ignores an
 * immediate repetition of the latest change.
 * @param {import('./view.js').Page} page
 * @param {Element} box
 * @param {Change} change
 */
export async function send(page, box, change) {
  const mine = { request: JSON.stringify([change.method, change.path, change.query, change.body]) };
  if (mine.request === latest?.request) return false;
  const unread = latest ? box.querySelectorAll('.outcome:has(.dim, .warn, .bad)') : [];
  const report = el('div', { class: 'outcome' }, el('p', { class: 'dim' }, '…'));
  fill(box, ...unread, report);
  latest = mine;
  document.body.classList.add('sending');

  const topic = page.topics.selected;
  queue = queue.then(() => perform(page, report, change));
  const succeeded = await queue;
  const isStillShown = topic === page.topics.selected && box.isConnected;
  if (topic === undefined || isStillShown) {
    if (!box.contains(report)) box.append(report); // the box was cleared meanwhile
  } else if (!report.isConnected) {
    reportForEarlierTopic(page, report, topic);
  }
  if (report.hasChildNodes()) reveal(report);

  setTimeout(() => {
    if (latest !== mine) return;
    latest = undefined;
    document.body.classList.remove('sending');
  }, doubleClickMillis);
  return succeeded;
}

/**
 * Handles the outcome of a change whose topic is no longer selected. A plain success is dropped. A failure, warning or
 * loss is shown with the topic's name.
 * @param {import('./view.js').Page} page
 * @param {Element} report
 * @param {string} topic
 */
function reportForEarlierTopic(page, report, topic) {
  if (!report.querySelector('.warn, .bad')) return;
  report.prepend(el('p', {}, `Your earlier change of “${plain(topic)}”:`));
  page.topics.said.append(report);
}

/**
 * Sends a change that removes its own button, so that another may move under the pointer. Buttons are dimmed and ignore
 * the pointer until the page has shown the new state for the time of a double click.
 * @type {typeof send}
 */
export async function sendRemoval(page, box, change) {
  const count = (/** @type {number} */ step) => document.body.classList.toggle('moving', (movingRows += step) > 0);
  count(1);
  const succeeded = await send(page, box, change);
  const shown = succeeded ? Promise.race([page.polled, sleep(pollMillis)]) : Promise.resolve();
  shown.then(() => sleep(doubleClickMillis)).then(() => count(-1));
  return succeeded;
}

/**
 * Makes a change, describes its outcome in report, and starts a poll.
 * @type {typeof send}
 */
async function perform(page, report, change) {
  try {
    const consent = change.confirm ? await change.confirm() : true;
    if (!consent) {
      fill(report);
      return false;
    }
    const result = await request(change, consent === true ? undefined : consent.scope);
    const lines = outcome(result).map((text) => el('p', { class: 'warn' }, text));
    fill(report, el('p', { class: 'good' }, change.done(result)), ...lines);
    return true;
  } catch (error) {
    const outdated = error instanceof Refused && error.kind === 'changed_meanwhile' && change.outdated;
    says(report, outdated || plain(errorText(error)), true);
    page.refused(error);
    return false;
  } finally {
    page.now();
  }
}

/**
 * Makes the request of a change. The node handles failed events in steps, which this repeats and adds up.
 * @param {Change} change
 * @param {string | undefined} scope
 * @returns {Promise<Result>}
 */
async function request({ method, path, query, body }, scope) {
  const limit = scope ? { 'Floe-Scope': scope } : {};
  let events = 0;
  try {
    for (;;) {
      const { data } = await call(method, path, query, body, { 'Floe-Request-Id': requestID(), ...limit });
      events += data.events ?? 0;
      if (!data.more) return { ...data, events };
    }
  } catch (error) {
    throw error instanceof Refused ? explain(error, events) : error;
  }
}

/**
 * Returns a random id, by which the node recognizes a request that the browser repeats after losing its connection.
 * crypto.randomUUID is missing over plain HTTP.
 */
function requestID() {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), (b) => b.toString(16).padStart(2, '0')).join('');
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

/**
 * Discards the repetitions of an Enter key that is held down, except where it breaks lines.
 * @param {KeyboardEvent} press
 */
export function ignoreHeldEnter(press) {
  if (press.repeat && press.key === 'Enter' && !(press.target instanceof HTMLTextAreaElement)) press.preventDefault();
}
