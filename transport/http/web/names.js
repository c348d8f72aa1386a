// @ts-check
// Long names in a narrow list.

import { called, el, plain } from './dom.js';

const shortName = 20; // characters that always fit
const keptEnd = 12; // the characters at the end of a long name that stay in sight

/** Names shows a long name without its middle, but with the place where it differs from the most similar other one. */
export class Names {
  /** @type {Map<string, number>} For each long name, the length of the longest beginning that another one shares. */
  #shared = new Map();

  /** @param {Iterable<string>} all */
  constructor(all) {
    const long = [...all].filter((name) => name.length > shortName).sort();
    long.forEach((name, i) => {
      this.#shared.set(name, Math.max(sharedLength(name, long[i - 1]), sharedLength(name, long[i + 1])));
    });
  }

  /** @param {string} name */
  draw(name) {
    const shared = this.#shared.get(name);
    if (shared === undefined) return called(name);

    const characters = [...plain(name)];
    const differsAt = shared > keptEnd ? [...name.slice(0, shared)].length - keptEnd / 2 : Infinity;
    const cut = Math.max(0, Math.min(differsAt, characters.length - keptEnd));
    const parts = [characters.slice(0, cut), characters.slice(cut)];
    return el('span', { class: 'name split' }, ...parts.map((part) => el('span', {}, part.join(''))));
  }
}

/**
 * @param {string} a
 * @param {string} b
 */
function sharedLength(a, b = '') {
  let n = 0;
  while (n < a.length && a[n] === b[n]) n++;
  return n;
}
