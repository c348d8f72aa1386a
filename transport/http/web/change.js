// What changes topics and links. It is shown once "Make changes" is on; what
// somebody may do is up to the node, whose answer is told in words.

import { byID, el, plain } from './dom.js';
import { confirmRemoval } from './plan.js';
import { says, send, sendRemoval } from './send.js';
import { invalidCost, parseCost } from './view.js';

// createForm has the form for new topics work. The name stays selected, so that typing replaces it. Clearing it could
// erase the next name, or let a second Enter create the topic with the empty name.
export function createForm(page) {
  const form = byID('create');
  let opened; // the topic that this form selected last
  form.addEventListener('submit', async (e) => {
    e.preventDefault();
    const name = form.elements.name.value;
    form.elements.name.select();
    const done = () => `Topic “${plain(name)}” created.`;
    const selected = page.topics.selected;
    const created = await send(page, form.querySelector('.said'), { method: 'POST', path: '/v1/topics', body: { name }, done });
    const userMovedOn = page.topics.selected !== selected && page.topics.selected !== opened;
    if (!created || userMovedOn) return;

    opened = name;
    page.topics.select(name);
    await page.polled;
    if (page.topics.selected === name) page.topics.list.choose(name, true);
  });
}

let linked; // the link that the link form reported last

// withdrawLinked removes the link form's report once its link has gone, or has another cost. It takes all links of two polls.
export function withdrawLinked(before, now) {
  if (!linked) return;
  const isLinked = (l) => l.from === linked.from && l.to === linked.to && l.cost === linked.cost;
  if (!before.some(isLinked) || now.some(isLinked)) return;
  for (const report of document.querySelectorAll('#link .outcome:has(.good)')) report.remove();
}

// linkForm is a form that links a topic to others.
export function linkForm(from, page) {
  const said = el('div', { class: 'said', role: 'status' });
  const address = el('div', { class: 'inline' },
    el('input', { name: 'at', 'aria-label': 'Address of an IceStorm', autocomplete: 'off', spellcheck: 'false', placeholder: 'For an IceStorm: tcp -h HOST -p PORT' }));
  address.hidden = true;
  const form = el('form', { class: 'change', id: 'link' },
    el('h3', {}, 'New link from here'),
    el('div', { class: 'inline' },
      el('input', { name: 'to', 'aria-label': 'To', autocomplete: 'off', spellcheck: 'false', placeholder: '[CLUSTER/]TOPIC' }),
      el('label', {}, 'Cost', el('input', { name: 'cost', inputmode: 'numeric', placeholder: '0', autocomplete: 'off' })),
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
    const link = { from, to: to.value, at: at.value || undefined, messages: messages.checked, replace: replace.checked };
    if (cost.value.trim()) link.cost = n; // without one, a link that moves keeps its own
    const done = (result) => {
      linked = result;
      return `Linked to “${plain(link.to)}”, cost ${result.cost}.`;
    };
    send(page, said, { method: 'POST', path: '/v1/links', body: link, done });
  });
  return form;
}

// unlink removes a link after a question.
export function unlink(l, page, said) {
  const question = `Remove the link from “${plain(l.from)}” to “${plain(l.to)}”, cost ${l.cost}?`;
  const path = '/v1/links', query = { from: l.from, to: l.to };
  return sendRemoval(page, said, { method: 'DELETE', path, query, confirm: () => confirmRemoval(question, path, query), done: () => 'Link removed.' });
}

// destroyButton is a button that destroys a topic after a question. If a route leads to the topic, the question says so.
export function destroyButton(name, page, said) {
  const onclick = async () => {
    const question = `Destroy the topic “${plain(name)}”?`, path = '/v1/topics', query = { name };
    const confirm = () => confirmRemoval(question, path, query).catch((e) => {
      if (e.kind !== 'in_use') throw e;
      query.force = '1';
      return confirmRemoval(`${question}\n${plain(e.words)}.\nOK forces it. The route stays, and its messages are lost.`, path, query);
    });
    const done = () => `Topic “${plain(name)}” destroyed.`;
    const destroyed = await sendRemoval(page, said, { method: 'DELETE', path, query, confirm, done });
    if (destroyed && page.topics.selected === name) page.topics.select(undefined);
  };
  return el('p', { class: 'actions' }, el('button', { type: 'button', class: 'small bad', onclick }, 'Destroy topic'));
}
