// @ts-check
// Typed helpers for views that are redrawn at every poll.

import { Refused } from './api.js';

/**
 * Page is what the views share; see app.js.
 * @typedef {object} Page
 * @property {boolean} editing Whether "Make changes" is on.
 * @property {(view: string, name?: string, replace?: boolean) => void} remember Stores the view in the URL.
 * @property {(error: unknown) => void} refused Opens the token dialog if the error calls for a token.
 * @property {() => Promise<void>} now Polls the node at once.
 * @property {Promise<void>} polled Settles when the latest poll of now has ended.
 * @property {{model: {names: Set<string>}, selected?: string, said: Element}} topics
 */

/**
 * Returns the element with that id, which must be of the given type.
 * @template {Element} T
 * @param {string} id
 * @param {new () => T} type
 * @returns {T}
 */
export function element(id, type) {
  const found = document.getElementById(id);
  if (!(found instanceof type)) throw new TypeError(`#${id} is not an ${type.name}`);
  return found;
}

/**
 * Gives parent new children, but keeps each existing node whose tag and attributes are unchanged. This preserves the
 * focus, a text selection and a click in progress. Kept elements keep their listeners, so an element with a listener
 * needs a data-key attribute that identifies what it acts on.
 * @param {Node} parent
 * @param {(Node | null)[]} children
 */
export function patch(parent, ...children) {
  const wanted = children.filter((child) => child !== null);
  const existing = [...parent.childNodes];
  wanted.forEach((child, i) => {
    const old = existing[i];
    if (!old) parent.appendChild(child);
    else if (old.cloneNode(false).isEqualNode(child.cloneNode(false))) patch(old, ...child.childNodes);
    else old.replaceWith(child);
  });
  for (const old of existing.slice(wanted.length)) old.remove();
}

/**
 * Scrolls a result into sight, by no more than that needs.
 * @param {Element} result
 */
export const reveal = (result) => result.scrollIntoView({ block: 'nearest' });

/**
 * Returns a sentence that describes an error to the user.
 * @param {unknown} error
 */
export const errorText = (error) => error instanceof Refused ? error.words : String(error);

/** @param {number} millis */
export const sleep = (millis) => new Promise((done) => setTimeout(done, millis));

/**
 * Returns a text in lower case and without accents.
 * @param {string} text
 */
export const fold = (text) => text.normalize('NFD').replace(/[\u0300-\u036f]/g, '').toLowerCase();

/**
 * Returns a function that reports whether a text has each word of a search, whatever their case and accents.
 * @param {string} search
 * @returns {(text: string) => boolean}
 */
export function matcher(search) {
  const words = fold(search).split(/\s+/).filter(Boolean);
  return (text) => {
    const folded = fold(text);
    return words.every((word) => folded.includes(word));
  };
}

/**
 * Parses a cost. Empty text is 0, and anything but a 32-bit integer is undefined.
 * @param {string} text
 */
export function parseCost(text) {
  const cost = Number(text);
  return /^\s*(-?\d+)?\s*$/.test(text) && cost === (cost | 0) ? cost : undefined;
}

export const invalidCost = 'The cost must be an integer from −2147483648 to 2147483647.';
