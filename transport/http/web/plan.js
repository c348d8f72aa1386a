// @ts-check
// Shows the plan of a change, which the node computes.

import { call } from './api.js';
import { plain, plural } from './dom.js';

/**
 * Plan has the fields that api.Plan and api.Reverted share.
 * @typedef {{events: number, durable?: boolean, set_aside?: boolean, uncounted_nodes?: string[]}} Discarded
 * @typedef {{topic: string, subscribers?: string[], links?: string[], connected?: number, discarded?: Discarded}} Loss
 * @typedef {{losses?: Loss[], warnings?: string[]}} Plan
 * @typedef {{op: string, from: string, to: string, group?: string, prefetch?: number, was?: number}} Change
 */

/**
 * Describes the subscribers and backlogs that go, and the warnings, one to a line.
 * @param {Plan} plan
 */
export function consequences(plan) {
  const lines = [];
  for (const loss of plan.losses ?? []) {
    const topic = `“${plain(loss.topic)}”`, d = loss.discarded;
    for (const to of loss.links ?? []) lines.push(`− link ${topic} to “${plain(to)}”`);
    for (const name of loss.subscribers ?? []) lines.push(`− subscriber “${plain(name)}” of ${topic}`);
    if (loss.connected) lines.push(`− ${plural(loss.connected, 'NATS or HTTP subscriber')} of ${topic}`);
    if (!d) continue;
    const events = plural(d.events, d.durable ? 'durable event' : 'queued event');
    const backlog = d.set_aside ? 'backlog, set aside' : 'backlog';
    lines.push(`− ${backlog}: ${d.uncounted_nodes ? 'at least ' : ''}${events} of ${topic}`);
  }
  return lines.concat((plan.warnings ?? []).map((text) => `Warning: ${plain(text)}`));
}

/**
 * Describes a queue group that is added, changed or removed.
 * @param {Change} c
 */
export function groupLine(c) {
  const group = `queue group “${plain(c.group ?? '')}” of “${plain(c.from)}”`;
  if (c.op === 'unsubscribe') return `− ${group}`;
  if (c.op === 'prefetch') return `+ ${group}, prefetch ${c.prefetch ?? 'none'} instead of ${c.was ?? 'none'}`;
  return c.prefetch ? `+ ${group}, prefetch ${c.prefetch}` : `+ ${group}`;
}

/**
 * Asks a question about a DELETE request, and shows its plan. It throws if the node refuses the plan.
 * @param {string} question
 * @param {string} path
 * @param {Record<string, string | undefined>} query
 */
export async function confirmRemoval(question, path, query) {
  const { data } = await call('DELETE', path + '/plan', query);
  /** @type {Change[]} */
  const changes = data.changes ?? [];
  const links = changes.filter((c) => c.op === 'unlink').map((c) => `− link “${plain(c.from)}” to “${plain(c.to)}”`);
  const groups = changes.filter((c) => c.group).map(groupLine);
  // A browser cuts a long question short, so the links come after the losses and warnings.
  return confirm([question, ...groups, ...consequences(data), ...links].join('\n'));
}
