// What changes topics and links. It is shown once "Make changes" is on; what
// somebody may do is up to the node, whose answer is told in words.

import { call } from './api.js';
import { byID, el, fill, plain } from './dom.js';
import { confirmRemoval } from './plan.js';
import { invalidCost, parseCost } from './view.js';

// says shows how a change went.
export function says(box, text, bad = false) {
  fill(box, el('span', { class: bad ? 'bad' : 'good' }, text));
}

// make makes a change, tells how it went, and has the page look again.
async function make(box, page, done, method, path, query, body) {
  says(box, '…');
  try {
    await call(method, path, query, body);
    says(box, done);
    await page.now();
    return true;
  } catch (e) {
    says(box, e.words, true);
    page.refused(e);
    return false;
  }
}

// createForm has the form for new topics work.
export function createForm(page) {
  const form = byID('create');
  form.addEventListener('submit', async (e) => {
    e.preventDefault();
    const name = form.elements.name.value;
    if (await make(form.querySelector('.said'), page, `Topic “${plain(name)}” created.`, 'POST', '/v1/topics', {}, { name })) {
      form.reset();
      page.topics.select(name, true);
    }
  });
}

// linkForm is a form that links a topic to others.
export function linkForm(from, page) {
  const said = el('p', { class: 'said', role: 'status' });
  const form = el('form', { class: 'change', id: 'link' },
    el('h3', {}, 'New link from here'),
    el('div', { class: 'inline' },
      el('input', { name: 'to', 'aria-label': 'To', autocomplete: 'off', spellcheck: 'false', placeholder: '[CLUSTER/]TOPIC' }),
      el('label', {}, 'Cost', el('input', { name: 'cost', inputmode: 'numeric', value: '0', autocomplete: 'off' })),
      el('button', {}, 'Link')),
    el('label', { class: 'check' }, el('input', { type: 'checkbox', name: 'messages' }), ' to RMR messages, as MTYPE[/SUBID]'),
    el('label', { class: 'check' }, el('input', { type: 'checkbox', name: 'replace' }), ' change the cost of an existing link'),
    said);
  form.addEventListener('submit', (e) => {
    e.preventDefault();
    const { to, cost, messages, replace } = form.elements;
    const n = parseCost(cost.value);
    if (n === undefined) return says(said, invalidCost, true);
    make(said, page, `Linked to “${plain(to.value)}”.`, 'POST', '/v1/links', {}, { from, to: to.value, cost: n, messages: messages.checked, replace: replace.checked });
  });
  return form;
}

// unlink removes a link after a question.
export async function unlink(l, page, said) {
  const query = { from: l.from, to: l.to };
  try {
    if (!await confirmRemoval(`Remove the link from “${plain(l.from)}” to “${plain(l.to)}”, cost ${l.cost}?`, '/v1/links', query)) return;
  } catch (e) {
    says(said, e.words, true);
    page.refused(e);
    return;
  }
  make(said, page, 'Link removed.', 'DELETE', '/v1/links', query);
}
