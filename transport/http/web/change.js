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
  const address = el('div', { class: 'inline' },
    el('input', { name: 'at', 'aria-label': 'Address of an IceStorm', autocomplete: 'off', spellcheck: 'false', placeholder: 'For an IceStorm: tcp -h HOST -p PORT' }));
  address.hidden = true;
  const form = el('form', { class: 'change', id: 'link' },
    el('h3', {}, 'New link from here'),
    el('div', { class: 'inline' },
      el('input', { name: 'to', 'aria-label': 'To', autocomplete: 'off', spellcheck: 'false', placeholder: '[CLUSTER/]TOPIC' }),
      el('label', {}, 'Cost', el('input', { name: 'cost', inputmode: 'numeric', value: '0', autocomplete: 'off' })),
      el('button', {}, 'Link')),
    address,
    el('label', { class: 'check' }, el('input', { type: 'checkbox', name: 'messages' }), ' to RMR messages, as MTYPE[/SUBID]'),
    el('label', { class: 'check' }, el('input', { type: 'checkbox', name: 'replace' }), ' change the cost or address of an existing link'),
    said);
  form.addEventListener('input', () => {
    const { to, at } = form.elements;
    address.hidden = !to.value.includes('/') && !at.value;
  });
  form.addEventListener('submit', (e) => {
    e.preventDefault();
    const { to, at, cost, messages, replace } = form.elements;
    const n = parseCost(cost.value);
    if (n === undefined) return says(said, invalidCost, true);
    const link = { from, to: to.value, at: at.value || undefined, cost: n, messages: messages.checked, replace: replace.checked };
    make(said, page, `Linked to “${plain(to.value)}”.`, 'POST', '/v1/links', {}, link);
  });
  return form;
}

// remove sends a DELETE request if the user agrees to its plan. It reports whether that succeeded.
async function remove(said, page, question, done, path, query) {
  try {
    if (!await confirmRemoval(question, path, query)) return false;
  } catch (e) {
    says(said, e.words, true);
    page.refused(e);
    return false;
  }
  return make(said, page, done, 'DELETE', path, query);
}

// unlink removes a link after a question.
export function unlink(l, page, said) {
  const question = `Remove the link from “${plain(l.from)}” to “${plain(l.to)}”, cost ${l.cost}?`;
  return remove(said, page, question, 'Link removed.', '/v1/links', { from: l.from, to: l.to });
}

// destroyButton is a button that destroys a topic after a question.
export function destroyButton(name, page, said) {
  const onclick = async () => {
    const done = `Topic “${plain(name)}” destroyed.`;
    const destroyed = await remove(said, page, `Destroy the topic “${plain(name)}”?`, done, '/v1/topics', { name });
    if (!destroyed || page.topics.selected !== name) return;
    page.topics.select(undefined);
    says(page.topics.form.said, done);
  };
  return el('p', { class: 'actions' }, el('button', { type: 'button', class: 'small bad', onclick }, 'Destroy topic'));
}
