// @ts-check
// The Access tab: what floe access list prints.

import { look } from './api.js';
import { el, plain, table, whole } from './dom.js';
import { element, patch } from './view.js';

/**
 * These are api.Grant and api.AccessPolicy.
 * @typedef {{who: string, publish: string[], subscribe: string[], manage: string[]}} Grant
 * @typedef {{default: string, ungranted: {who: string, role?: string, unlimited: boolean}[],
 *   revoked: {id: string, who?: string}[], warnings: string[]}} Policy
 */

/**
 * Shows the grants. If the request fails, it clears the tab, which may hold what an earlier token could read.
 * @param {string[]} statusWarnings
 */
export async function showAccess(statusWarnings) {
  const tab = element('access', HTMLElement);
  const responses = await Promise.all([look('/v1/access'), look('/v1/access/policy')]).catch((error) => {
    patch(tab);
    throw error;
  });
  /** @type {Grant[]} */
  const grants = responses[0].data;
  /** @type {Policy} */
  const policy = responses[1].data;
  const warnings = [...statusWarnings, ...policy.warnings];
  patch(tab,
    el('div', { class: 'card', hidden: !warnings.length }, el('h2', {}, 'Warnings'),
      el('ul', {}, ...warnings.map((text) => el('li', {}, plain(text))))),
    card('Grants', 'A principal may do what its grant lists, within its role.',
      ['Principal', 'Publish', 'Subscribe', 'Manage'],
      grants.map((g) => [g.who, ...[g.publish, g.subscribe, g.manage].map((list) => list.join(' ') || 'none')])),
    card('Principals without a grant', `The access default is ${policy.default}.`, ['Principal', 'Role', 'Topics'],
      policy.ungranted.map((p) => [p.who, p.role || '–', p.unlimited ? 'all' : 'none'])),
    card('Revoked certificates', 'Every node refuses these.', ['Id', 'Principal'],
      policy.revoked.map((r) => [r.id, r.who || '–'])));
}

/**
 * @param {string} title
 * @param {string} note
 * @param {string[]} columns
 * @param {string[][]} rows
 */
function card(title, note, columns, rows) {
  return el('div', { class: 'card' }, el('h2', {}, title + ' ', el('span', { class: 'count' }, whole(rows.length))),
    el('p', { class: 'note' }, note),
    rows.length ? table(title, columns, rows.map((row) => row.map((text) => plain(text)))) : null);
}
