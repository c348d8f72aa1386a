// What changes topics and links. It is shown once "Make changes" is on; what
// somebody may do is up to the node, whose answer is told in words.

import { call, Refused } from './api.js';
import { byID, el, plain } from './dom.js';
import { confirmRemoval } from './plan.js';
import { says, send, sendRemoval } from './send.js';
import { invalidCost, parseCost } from './view.js';

// createForm has the form for new topics work. The name stays selected, so that typing replaces it. Clearing it could
// erase the next name, or let a second Enter create the topic with the empty name.
export function createForm(page) {
  const form = byID('create');
  form.addEventListener('submit', async (e) => {
    e.preventDefault();
    const name = form.elements.name.value;
    form.elements.name.select();
    const done = () => `Topic “${plain(name)}” created.`;
    if (await send(page, form.querySelector('.said'), { method: 'POST', path: '/v1/topics', body: { name }, done })) {
      page.topics.select(name);
      await page.polled;
      if (page.topics.selected === name) page.topics.list.choose(name, true);
    }
  });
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
    send(page, said, { method: 'POST', path: '/v1/links', body: link, done: () => `Linked to “${plain(link.to)}”.` });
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
    const ask = () => confirmRemoval(question, path, query).catch((e) => {
      if (e.kind !== 'in_use') throw e;
      query.force = '1';
      return confirmRemoval(`${question}\n${plain(e.words)}.\nOK forces it. The route stays, and its messages are lost.`, path, query);
    });
    const currentID = async () => (await call('GET', path, { name })).data.id;
    const confirm = async () => {
      const id = await currentID();
      if (!await ask()) return false;
      if (id === await currentID()) return true;
      throw new Refused(409, 'changed_meanwhile', 'the topic was replaced while the question was open, so nothing was destroyed.');
    };
    const done = () => `Topic “${plain(name)}” destroyed.`;
    const destroyed = await sendRemoval(page, said, { method: 'DELETE', path, query, confirm, done });
    if (destroyed && page.topics.selected === name) page.topics.select(undefined);
  };
  return el('p', { class: 'actions' }, el('button', { type: 'button', class: 'small bad', onclick }, 'Destroy topic'));
}
