// @ts-check
// The token dialog. A new token reloads the page, so that no stream, response or data of the old one can remain.

import { token, useToken } from './api.js';
import { write } from './dom.js';
import { element, sleep } from './view.js';

const probeMillis = 10000, retryMillis = 1000;

const button = element('token', HTMLButtonElement);
const dialog = element('token-dialog', HTMLDialogElement);
const input = element('token-text', HTMLInputElement);
const editing = element('edit', HTMLInputElement);

/** The fields whose text outlasts the reload. Only the user writes to them. */
const drafts = /** @type {HTMLInputElement[]} */ ([...document.querySelectorAll('[data-draft]')]);

export function askForToken() {
  if (dialog.open) return;
  input.value = token();
  dialog.returnValue = '';
  dialog.showModal();
}

/** @param {boolean} rejected whether the node has rejected the latest poll's credentials */
export function showTokenState(rejected) {
  const mark = rejected ? 'Token ✗' : 'Token ✓';
  write(button, token() === '' ? 'Token …' : mark);
}

/** Reloads once the node serves the page. Before that, the browser would replace the page with an error. */
async function reloadWhenServed() {
  const served = () => fetch(location.href, { cache: 'no-store', signal: AbortSignal.timeout(probeMillis) })
    .then((response) => response.ok, () => false);
  while (!await served()) await sleep(retryMillis);
  location.reload();
}

/** Makes the dialog work, and reports whether it has caused this load of the page. */
export function tokenDialog() {
  button.addEventListener('click', askForToken);
  dialog.addEventListener('close', () => {
    const text = input.value.trim();
    if (dialog.returnValue !== 'use' || text === token()) return;
    useToken(text);
    document.body.classList.add('reloading');
    window.stop(); // ends the streams of the old token
    history.replaceState({ editing: editing.checked, drafts: drafts.map((field) => field.value) }, '');
    reloadWhenServed();
  });

  const kept = history.state;
  if (!kept) return false;
  history.replaceState(null, '');
  editing.checked = kept.editing;
  for (const [i, field] of drafts.entries()) field.value = kept.drafts[i] ?? '';
  return true;
}
