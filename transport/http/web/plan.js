// @ts-check
// Describes the plan and the result of a change, which the node computes.

import { call } from './api.js';
import { plain, plural } from './dom.js';

/**
 * Plan has the fields that api.Plan and api.Reverted share.
 * @typedef {{topic: string, events: number, durable?: boolean, set_aside?: boolean,
 *   uncounted_nodes?: string[]}} Discarded
 * @typedef {{topic: string, subscribers?: string[], links?: string[], connected?: number, discarded?: Discarded}} Loss
 * @typedef {{losses?: Loss[], warnings?: string[]}} Plan
 * @typedef {{op: string, from: string, to: string, group?: string, prefetch?: number, was?: number}} Change
 */

/**
 * Result has the warnings and losses that the response to any change can have. Its warnings include its warning.
 * @typedef {Plan & {discarded?: Discarded, warning?: string, findings?: {line?: number, text: string}[]}} Result
 */

/** @param {Discarded} d */
function backlog(d) {
  const events = plural(d.events, d.durable ? 'durable event' : 'queued event');
  const topic = `“${plain(d.topic)}”`;
  if (!d.uncounted_nodes) return `${events} of ${topic}`;

  const nodes = `${d.uncounted_nodes.length === 1 ? 'node' : 'nodes'} ${plain(d.uncounted_nodes.join(', '))}`;
  if (!d.events) return `an unknown number of ${d.durable ? 'durable' : 'queued'} events of ${topic}, on ${nodes}`;
  return `${events} of ${topic}, and an unknown number on ${nodes}`;
}

/**
 * Describes the losses and warnings of a change that was made, one to a line.
 * @param {Result} result
 */
export function outcome(result) {
  const { discarded, warning, findings = [] } = result;
  const warnings = [
    ...result.warnings ?? (warning ? [warning] : []),
    ...findings.map(({ line, text }) => line ? `line ${line}: ${text}` : text),
  ];
  const lines = consequences({ ...result, warnings });
  if (discarded) lines.unshift(`${discarded.set_aside ? 'Set aside' : 'Discarded'} ${backlog(discarded)}.`);
  return lines;
}

/**
 * Describes the subscribers and backlogs that go, and the warnings, one to a line.
 * @param {Plan} plan
 * @param {Change[]} listed The changes that are shown beside these lines.
 */
export function consequences(plan, listed = []) {
  const unlinked = new Set(listed.filter((c) => c.op === 'unlink').map((c) => JSON.stringify([c.from, c.to])));
  const lines = [];
  for (const loss of plan.losses ?? []) {
    const topic = `“${plain(loss.topic)}”`, d = loss.discarded;
    for (const to of loss.links ?? []) {
      if (!unlinked.has(JSON.stringify([loss.topic, to]))) lines.push(`− link ${topic} to “${plain(to)}”`);
    }
    for (const name of loss.subscribers ?? []) lines.push(`− subscriber “${plain(name)}” of ${topic}`);
    if (loss.connected) lines.push(`− ${plural(loss.connected, 'NATS or HTTP subscriber')} of ${topic}`);
    if (d) lines.push(`− ${d.set_aside ? 'backlog, set aside' : 'backlog'}: ${backlog(d)}`);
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
 * If the user agrees, it returns the plan's scope.
 * @param {string} question
 * @param {string} path
 * @param {Record<string, string | undefined>} query
 * @returns {Promise<false | {scope?: string}>}
 */
export async function confirmRemoval(question, path, query) {
  const { data } = await call('DELETE', path + '/plan', query);
  /** @type {Change[]} */
  const changes = data.changes ?? [];
  const links = changes.filter((c) => c.op === 'unlink').map((c) => `− link “${plain(c.from)}” to “${plain(c.to)}”`);
  const groups = changes.filter((c) => c.group).map(groupLine);
  // A browser cuts a long question short, so the links come after the losses and warnings.
  return confirm([question, ...groups, ...consequences(data), ...links].join('\n')) && { scope: data.scope };
}
