// A list of any length, of which only the rows in sight are drawn.

import { el } from './dom.js';

// most is how many rows a list shows: browsers end at some height.
export const most = 300000;

export class Rows {
  // The box scrolls; draw(item) returns a row's children, and pick(item) is
  // called when one is chosen. The height, in pixels, is a number or a function of the item.
  constructor(box, { label, height = 32, columns = '', draw, pick, key = (item) => item }) {
    Object.assign(this, { box, height, columns, draw, pick, key, items: [], active: -1, chosen: undefined, sight: [0, 0], tops: [0], drawn: new Map() });
    this.inner = el('div', { class: 'inner' });
    box.replaceChildren(this.inner);
    for (const [name, value] of Object.entries({ role: 'listbox', tabindex: '0', 'aria-label': label })) box.setAttribute(name, value);
    box.addEventListener('scroll', () => this.paint(), { passive: true });
    box.addEventListener('keydown', (e) => this.press(e));
    box.addEventListener('focus', () => {
      const byKeyboard = box.matches(':focus-visible'); // a scroll would move another row under the pointer
      if (byKeyboard && this.active < 0) this.go(this.chosenAt() ?? 0);
    });
    this.inner.addEventListener('pointerdown', (e) => { this.pressed = this.itemUnder(e); });
    this.inner.addEventListener('click', (e) => this.click(e));
    new ResizeObserver(() => this.paint()).observe(box);
  }

  // show changes what is listed. The keyboard's cursor stays on its item.
  show(items) {
    const cursor = this.items[this.active];
    this.items = items.length > most ? items.slice(0, most) : items;
    this.active = this.indexOf(cursor);
    this.tops = [0]; // where each row begins, and where the last one ends
    for (const item of this.items) this.tops.push(this.tops.at(-1) + (typeof this.height === 'function' ? this.height(item) : this.height));
    this.inner.style.height = this.tops.at(-1) + 'px';
    this.paint();
  }

  // choose marks an item as the chosen one; into says whether to scroll to it.
  choose(key, into) {
    this.chosen = key;
    const at = this.chosenAt();
    if (into && at !== undefined) this.reveal(at);
    this.paint();
  }

  // indexOf returns the present position of an item that was listed earlier, or -1.
  indexOf(item) {
    if (item === undefined) return -1;
    const key = this.key(item);
    return this.items.findIndex((i) => this.key(i) === key);
  }

  chosenAt() {
    const at = this.items.findIndex((i) => this.key(i) === this.chosen);
    return at < 0 ? undefined : at;
  }

  // at returns the index of the row at a distance from the top, or the number of rows if that is below the last.
  at(y) {
    let low = 0, high = this.items.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.tops[middle + 1] <= y) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  paint() {
    const from = Math.max(0, this.at(this.box.scrollTop) - 4);
    const to = Math.min(this.items.length, this.at(this.box.scrollTop + this.box.clientHeight) + 5);
    this.sight = [from, to];
    for (const [i, row] of this.drawn) if (i < from || i >= to) { row.remove(); this.drawn.delete(i); }
    for (let i = from; i < to; i++) this.row(i);
    const current = this.active >= from && this.active < to ? this.id(this.active) : '';
    if (current) this.box.setAttribute('aria-activedescendant', current);
    else this.box.removeAttribute('aria-activedescendant');
  }

  // seen are the items that are drawn.
  seen() { return this.items.slice(...this.sight); }

  // row draws a row, into the element that it had: one that is replaced
  // between the press and the release of a button gets no click.
  row(i) {
    const item = this.items[i];
    let row = this.drawn.get(i);
    if (!row) {
      row = el('div', { id: this.id(i), role: 'option', 'aria-posinset': i + 1 });
      this.drawn.set(i, row);
      this.inner.append(row);
    }
    row.style.top = this.tops[i] + 'px';
    row.style.height = this.tops[i + 1] - this.tops[i] + 'px';
    row.className = 'row ' + this.columns + (i === this.active ? ' active' : '');
    row.setAttribute('aria-selected', this.key(item) === this.chosen);
    row.setAttribute('aria-setsize', this.items.length);
    const cells = this.draw(item);
    row.title = cells.map((c) => c.textContent).filter(Boolean).join('  ');
    row.replaceChildren(...cells);
  }

  id(i) { return this.box.id + '-' + i; }

  itemUnder(e) { return this.items[this.at(e.clientY - this.inner.getBoundingClientRect().top)]; }

  // click takes the item that was pressed, although a poll may have moved it before the release.
  click(e) {
    this.active = this.indexOf(e.detail ? this.pressed : this.itemUnder(e));
    this.take();
  }

  take() {
    const item = this.items[this.active];
    if (item === undefined) return;
    this.chosen = this.key(item);
    this.paint();
    this.pick?.(item);
  }

  press(e) {
    const page = Math.max(1, this.at(this.box.scrollTop + this.box.clientHeight) - this.at(this.box.scrollTop) - 1);
    const steps = { ArrowDown: 1, ArrowUp: -1, PageDown: page, PageUp: -page, Home: -this.items.length, End: this.items.length };
    if (e.key in steps) this.go(this.active + steps[e.key]);
    else if (e.key === 'Enter' || e.key === ' ') this.take();
    else return;
    e.preventDefault();
  }

  go(at) {
    if (!this.items.length) return;
    this.active = Math.min(this.items.length - 1, Math.max(0, at));
    this.reveal(this.active);
    this.paint();
  }

  reveal(i) {
    const top = this.tops[i], end = this.tops[i + 1];
    if (top < this.box.scrollTop) this.box.scrollTop = top;
    else if (end > this.box.scrollTop + this.box.clientHeight) this.box.scrollTop = end - this.box.clientHeight;
  }
}
