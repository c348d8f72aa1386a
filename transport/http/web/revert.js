// Going back to an earlier state: first what would change, then the change, if
// nobody changed anything since.

import { call } from './api.js';
import { byID, el, fill, plain, plural } from './dom.js';
import { changes } from './load.js';
import { Newest } from './newest.js';
import { consequences, groupLine } from './plan.js';
import { says, send } from './send.js';

const outdated = 'The state changed after the preview, so nothing was reverted. Preview again.';

const preview = async (to) => (await call('POST', '/v1/revert', {}, { to, check: true })).data;

// revertForm has the form work. It returns a function that, given the node's index, withdraws an outdated preview.
export function revertForm(page) {
  const form = byID('revert'), { to, compare, revert } = form.elements, said = form.querySelector('.said');
  let compared; // the node's answer that is shown
  let checkedAt; // the latest index at which that answer was requested
  const requests = new Newest();
  const forget = () => {
    requests.cancel();
    compared = undefined;
    revert.disabled = true;
    compare.disabled = false;
  };
  to.addEventListener('input', () => { forget(); fill(said); });

  form.addEventListener('submit', async (e) => {
    e.preventDefault();
    forget();
    const index = Number(to.value);
    if (!/^\d+$/.test(to.value.trim()) || !Number.isSafeInteger(index)) return says(said, 'The index must be a number from the list below.', true);
    compare.disabled = true;
    fill(said, el('p', { class: 'dim' }, '…'));
    try {
      const would = await requests.only(preview(index));
      const lines = [...consequences(would, would.graph).map((line) => ['del', line]), ...graphLines(would.graph)];
      const n = would.graph.length + would.removed.length + would.added.length;
      fill(said, el('p', {}, n ? `Reverting to index ${index}: ${summary(would)}.` : 'Nothing would change.'),
        n || lines.length ? changes(would, lines) : null);
      compared = would;
      checkedAt = would.index;
      revert.disabled = n === 0;
    } catch (e) {
      says(said, e.words, true);
      page.refused(e);
    } finally {
      compare.disabled = false;
    }
  });

  revert.addEventListener('click', () => {
    if (!compared) return;
    send(page, said, {
      method: 'POST', path: '/v1/revert', body: { to: compared.to, seen: compared.seen },
      done: (now) => `Reverted to index ${now.to}.`,
      outdated,
    });
    forget();
  });

  // Many changes leave a revert as it is, so the preview is withdrawn only if its steps differ, or it cannot be applied.
  return async (index) => {
    const shown = compared;
    if (!shown || index <= checkedAt) return;
    checkedAt = index;
    const text = (would) => JSON.stringify([would.seen, would.graph, would.removed, would.added]);
    const why = await preview(shown.to).then((would) => text(would) !== text(shown) && outdated, (e) => e.words);
    if (!why || shown !== compared) return;
    forget();
    says(said, why, true);
  };
}

// summary counts the changes of a revert by their kind. The node lists those of Slice definitions among the records.
function summary({ graph, removed, added }) {
  const records = (lines) => lines.filter((line) => !line.startsWith('slice ')).length;
  const slice = removed.length + added.length - records(removed) - records(added);
  return [
    graph.length && `${plural(graph.length, 'change')} of topics and links`,
    records(removed) && `${plural(records(removed), 'record')} removed`,
    records(added) && `${plural(records(added), 'record')} added`,
    slice && `${plural(slice, 'change')} of Slice definitions`,
  ].filter(Boolean).join(', ');
}

// offer fills the form in with an index, and shows what would change.
export function offer(index) {
  const form = byID('revert');
  form.elements.to.value = String(index);
  form.scrollIntoView();
  form.requestSubmit();
}

// graphLines returns changes of topics and links as lines of a comparison.
export function graphLines(all) {
  const link = (c) => `“${plain(c.from)}” to “${plain(c.to)}”`;
  const terms = (cost, at) => `${cost ?? 0}${at ? ` at “${plain(at)}”` : ''}`;
  return all.map((c) => {
    if (c.group) return [c.op === 'unsubscribe' ? 'del' : 'ins', groupLine(c)];
    switch (c.op) {
      case 'create': return ['ins', `+ topic “${plain(c.from)}”`];
      case 'destroy': return ['del', `− topic “${plain(c.from)}”`];
      case 'link': return ['ins', `+ link ${link(c)}, cost ${terms(c.cost, c.at)}`];
      case 'unlink': return ['del', `− link ${link(c)}, cost ${terms(c.cost, c.at)}`];
      case 'cost': return ['ins', `+ link ${link(c)}, cost ${terms(c.cost, c.at)} instead of ${terms(c.was, c.was_at)}`];
      case 'subscribe': return ['ins', `+ subscriber “${plain(c.to)}” of “${plain(c.from)}”`];
      case 'unsubscribe': return ['del', `− subscriber “${plain(c.to)}” of “${plain(c.from)}”`];
    }
    return ['ins', `${c.op} ${link(c)}`];
  });
}
