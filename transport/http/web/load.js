// Loading a route text: first what would change, then the load, at the version
// that was compared with.

import { call } from './api.js';
import { byID, el, fill, plain, plural } from './dom.js';
import { Newest } from './newest.js';
import { says, send } from './send.js';

const shownMost = 500; // lines of a comparison that are shown

export function loadForm(page) {
  const form = byID('load'), { text, file, compare, load } = form.elements, said = form.querySelector('.said');
  let compared; // the text and the version it was compared with
  const requests = new Newest();
  const forget = () => {
    requests.cancel();
    compared = undefined;
    load.disabled = true;
    compare.disabled = false;
  };
  text.addEventListener('input', () => { forget(); fill(said); });

  file.addEventListener('change', async () => {
    const [chosen] = file.files;
    if (!chosen) return;
    file.value = ''; // otherwise a second choice of the same file is no change
    forget();
    compare.disabled = true;
    fill(said);
    try {
      text.value = await requests.only(chosen.text());
      fill(said, el('p', { class: 'note' }, `Read “${plain(chosen.name)}”. Choose it again after an edit.`));
    } catch (e) {
      says(said, `“${plain(chosen.name)}” can’t be read: ${plain(e.message)}`, true);
    } finally {
      compare.disabled = false;
    }
  });

  form.addEventListener('submit', async (e) => {
    e.preventDefault();
    forget();
    compare.disabled = true;
    try {
      const body = text.value;
      const checked = (await requests.only(call('POST', '/v1/routes/check', {}, body))).data;
      if (!checked.ok) return fill(said, el('p', { class: 'bad' }, 'This can’t be loaded.'), findings(checked.findings));
      const diff = (await requests.only(call('POST', '/v1/routes/diff', {}, body))).data;
      const n = diff.added.length + diff.removed.length;
      fill(said, el('p', {}, n ? `Against version ${diff.version}: ${plural(diff.removed.length, 'record')} removed, ${plural(diff.added.length, 'record')} added.` : 'Nothing would change.'), findings(checked.findings),
        diff.warning ? el('p', { class: 'warn' }, 'Warning: ' + plain(diff.warning)) : null, changes(diff));
      compared = { body, version: diff.version };
      load.disabled = n === 0;
    } catch (e) {
      says(said, e.words, true);
      page.refused(e);
    } finally {
      compare.disabled = false;
    }
  });

  load.addEventListener('click', () => {
    if (!compared) return;
    const { body, version } = compared;
    send(page, said, {
      method: 'POST', path: '/v1/routes', query: { if_version: version }, body,
      done: (now) => `Loaded: version ${now.version}, ${plural(now.routes, 'route')}, ${plural(now.meids, 'MEID')}.`,
      outdated: 'The routes changed after the preview, so nothing was loaded. Preview again.',
    });
    forget();
  });
}

function findings(all) {
  return all.length ? el('ul', { class: 'findings' }, ...all.map((f) => el('li', { class: f.severity === 'error' ? 'bad' : 'warn' }, `${f.line ? `line ${f.line}${f.column ? ', column ' + f.column : ''}: ` : ''}${plain(f.text)}`))) : null;
}

// changes shows records that go and come; first says what is above them, as
// pairs of an element's name and a text.
export function changes({ removed, added }, first = []) {
  const lines = [...first, ...removed.map((r) => ['del', '− ' + plain(r)]), ...added.map((r) => ['ins', '+ ' + plain(r)])];
  const more = lines.length - shownMost;
  return el('div', { class: 'diff' }, ...lines.slice(0, shownMost).map(([tag, text]) => el(tag, {}, text)), more > 0 ? el('p', { class: 'note' }, `and ${more} more`) : null);
}
