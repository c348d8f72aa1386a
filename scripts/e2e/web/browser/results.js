// @ts-check
// The stories of ../results_test.go: the page tells what it does not know, and shows a result where the user looks.
'use strict';

const assert = require('node:assert');
const { elsewhere, settled } = require('./changes');
const { answer, button } = require('./manage');
const { good, holds, tab, useToken } = require('./stories');

/**
 * @typedef {import('./traffic').Page} Page
 * @typedef {import('./traffic').Visit} Visit
 * @typedef {import('playwright-core').Locator} Locator
 */

/**
 * Makes a request with a token.
 * @param {Visit} visit
 * @param {string} token
 * @param {string} request such as "POST v1/access"
 * @param {object} [body]
 */
async function withToken(visit, token, request, body) {
  const [method, path] = request.split(' ');
  const headers = { Authorization: `Bearer ${token}` };
  const response = await fetch(visit.url + path, { method, headers, body: JSON.stringify(body) });
  assert.ok(response.ok, `${request}: ${await response.text()}`);
}

/**
 * Waits until all of an element can be seen without scrolling.
 * @param {Locator} target
 */
async function seen(target) {
  const ratio = await target.evaluate((element) => new Promise((done) => {
    let latest = 0;
    new IntersectionObserver((entries) => {
      latest = entries[entries.length - 1].intersectionRatio;
      if (latest >= 0.95) done(latest);
    }, { threshold: [0, 0.5, 0.95] }).observe(element);
    setTimeout(() => done(latest), 10000);
  }));
  assert.ok(ratio >= 0.95, `only ${ratio} of ${target} is in sight`);
}

/**
 * @param {Page} page
 * @param {number} count
 */
async function polls(page, count) {
  for (let i = 0; i < count; i++) await page.waitForResponse('**/v1/status*');
}

/**
 * The dead node n3 holds a backlog.
 * @param {Visit} visit
 * @param {{root: string, team: string}} facts The token team has a grant.
 */
exports.unknownCounters = async (visit, { root, team }) => {
  const page = await visit.open({ hash: '#nodes', expected: ['401', '403', '503'] });
  const queued = () => page.locator('#nodes td[data-head=Queued]').allTextContents();
  await holds(page, '#problems', 'A token is required');
  assert.doesNotMatch(await page.locator('#problems').innerText(), /--token-file/);

  await useToken(page, root);
  await holds(page, '#nodes', 'The backlogs of node n3 are unknown.', 'n1 uses', 'n2 uses');
  assert.doesNotMatch(await page.locator('#nodes').innerText(), /keep up/);
  assert.deepEqual(await queued(), ['0', '0', '–']);

  await useToken(page, team);
  await holds(page, '#nodes', 'Your grant hides');
  assert.doesNotMatch(await page.locator('#nodes').innerText(), /keep up|\(empty\)/);
  assert.deepEqual(await queued(), ['–', '–', '–']);
  await visit.shot(page, 'hidden-counters');
  await visit.done(page);
};

/**
 * The topic orders has a failed event.
 * @param {Visit} visit
 * @param {{root: string, other: string}} facts
 */
exports.oldData = async (visit, { root, other }) => {
  const page = await visit.open({ hash: '#topics/orders', expected: ['401', 'ERR_FAILED'] });
  await page.clock.install();
  await useToken(page, other);
  await holds(page, '#problems', '1 event failed, on orders');
  await tab(page, 'Nodes');
  await holds(page, '#nodes', 'All receivers keep up.');
  await page.clock.fastForward('10:00');
  await polls(page, 2);
  await page.locator('body:not(.outdated)').waitFor();

  await page.route('**/v1/**', (route) => route.abort());
  await holds(page, '#problems', 'not responding', ' s old.');
  await tab(page, 'Topics');
  await holds(page, '#problems', ' min old.');
  await page.locator('body.outdated').waitFor();
  await button(page, 'Watch').click();
  await holds(page, '#event-status', 'The stream ended at');
  await visit.shot(page, 'old-data');
  await tab(page, 'Routes');
  await page.locator('#main').waitFor({ state: 'hidden' }); // it has no data, not zero routes

  await page.unroute('**/v1/**');
  await page.locator('body:not(.outdated) #routes').waitFor();
  await withToken(visit, root, 'DELETE v1/tokens?name=other');
  await holds(page, '#token', 'Token ✗');
  assert.doesNotMatch(await page.locator('body').innerText(), /orders|failed|leader/);
  await visit.done(page);
};

/**
 * @param {Visit} visit
 * @param {{root: string, team: string}} facts The token team is named other, and may not manage orders.
 */
exports.denials = async (visit, { root, team }) => {
  const page = await visit.open({ hash: '#access', expected: ['401', '403'] });
  await page.clock.install();
  await useToken(page, team);
  await holds(page, '#problems', 'Permission denied');
  await polls(page, 1);
  let denied = 0;
  page.on('response', (response) => { if (response.status() === 403) denied++; });
  await page.clock.fastForward('01:00');
  await polls(page, 3);
  assert.equal(denied, 0, 'repeated requests');

  await page.goto(visit.url + '#topics/orders');
  await holds(page, '#failed', 'Permission denied');
  await withToken(visit, root, 'POST v1/access', { who: 'token:other', subscribe: ['orders'], manage: ['orders'] });
  await page.clock.fastForward('00:10');
  await holds(page, '#failed', 'Failed events 1');
  await visit.done(page);
};

/**
 * The topic orders has four rows of failed events and three links. Four topics have long names with one prefix.
 * @param {Visit} visit
 */
exports.inSight = async (visit) => {
  const page = await visit.open({ hash: '#topics/orders', expected: ['404'] });
  const first = page.locator('#failed .item').first();
  await page.getByLabel('Make changes').check();
  await holds(page, '#failed', 'Failed events 4');
  await button(first, 'Show').click();
  await seen(page.locator('#failed-events .event'));
  await button(first, 'Replay').click();
  await seen(page.locator('#failed-said .bad', { hasText: 'floe group add' }));
  await settled(page);

  await page.locator('#trace-cost').fill('5');
  await button(page, 'Predict').click();
  await page.locator('#graph .label.filtered').waitFor();
  await visit.shot(page, 'trace-in-sight');
  await seen(page.locator('#event-traced .hop', { hasText: /pager.*filter|filter.*pager/ }));
  await button(page, 'Clear').click();

  await button(page, 'Watch').click();
  await holds(page, '#event-status', 'Watching');
  for (let i = 0; i < 4; i++) await elsewhere(visit, 'POST v1/events', { topic: 'orders', text: 'word '.repeat(40) });
  await holds(page, '#event-status', '4 events');
  await page.locator('#event-list summary').last().click();
  await seen(page.locator('#event-list .event[open]'));
  await visit.shot(page, 'event-in-sight');
  await good(page, 'an expanded event');

  await elsewhere(visit, 'POST v1/links', { from: 'audit', to: 'orders' });
  await elsewhere(visit, 'POST v1/events', { topic: 'audit', text: 'from audit' });
  await holds(page, '#event-status', '5 events');
  const marked = await page.locator('#event-list summary', { hasText: 'over a link' }).allInnerTexts();
  assert.deepEqual(marked.map((text) => text.includes('from audit')), [true]);

  const legible = await page.locator('#topic-list .split').evaluateAll(legibleTexts);
  assert.equal(new Set(legible).size, 4, legible.join(', '));
  await visit.done(page);
};

/**
 * Runs in the page. It returns the characters of each name that no ellipsis hides.
 * @param {Element[]} names
 */
function legibleTexts(names) {
  return names.map((name) => [...name.children].map((part) => {
    const text = part.textContent ?? '';
    const fits = part.scrollWidth <= part.clientWidth;
    return fits ? text : text.slice(0, Math.floor(text.length * part.clientWidth / part.scrollWidth) - 2);
  }).join('…'));
}

/**
 * The topic Zürich.orders had five links, and was destroyed.
 * @param {Visit} visit
 */
exports.searchedHistory = async (visit) => {
  const page = await visit.open({ hash: '#history' });
  const newest = page.locator('#history-list tbody tr').first();
  await holds(page, '#history-list', 'unrelated');
  await page.getByLabel('Topic of the changes').fill('ORD zur');
  await button(page, 'Search').click();
  await page.locator('#history-list tr', { hasText: 'unrelated' }).waitFor({ state: 'detached' });
  const text = await newest.locator('[data-head=Change]').innerText();
  assert.match(text, /^destroy \S*Zürich.orders\S* unlink .* and 3 more/);

  await newest.getByText('Show all 6 steps').click();
  await holds(page, '#history-list .diff', '− link “Zürich.orders” to “t4”', '− topic “Zürich.orders”');
  await elsewhere(visit, 'POST v1/topics', { name: 'zurich.orders.new' });
  await holds(page, '#history-list', 'zurich.orders.new', 'to “t4”');
  await visit.shot(page, 'expanded-change');
  await good(page, 'an expanded change');
  await visit.done(page);
};

/**
 * Fifty clients fill one page.
 * @param {Visit} visit
 */
exports.clientPages = async (visit) => {
  const leave = new AbortController();
  const stream = await fetch(visit.url + 'v1/events?topic=orders.eu', { signal: leave.signal });
  const page = await visit.open({ hash: '#clients', expected: ['400'] });
  const filter = page.getByLabel('Filter by topic');
  await filter.fill('orders.');
  await holds(page, '#client-count', '1 (1 HTTP)');
  await filter.fill('orders..eu');
  await holds(page, '#client-list', 'neither a topic nor a pattern');
  assert.equal(await page.locator('#client-count').textContent(), '');

  await filter.fill('');
  await holds(page, '#client-page', 'Page 1 of 2');
  await button(page, 'Next').click();
  await holds(page, '#client-page', 'Page 2 of 2');
  assert.ok(stream.ok);
  leave.abort();
  await holds(page, '#client-page', 'Page 1 of 1');

  await page.getByLabel('Make changes').check();
  page.agree = true;
  await button(page, 'Disconnect').last().click();
  await seen(page.locator('#client-said .good'));
  await visit.done(page);
};

/**
 * Three messages of type 12050 went to a live endpoint, and one to a dead endpoint.
 * @param {Visit} visit
 * @param {{apps: string[], live: string, dead: string}} facts
 */
exports.applications = async (visit, { apps, live, dead }) => {
  const page = await visit.open({ hash: '#apps' });
  for (const name of apps) {
    const row = page.locator('#apps tr', { hasText: name });
    await row.filter({ hasText: /n1acknowledged version \d+: up to date/ }).waitFor();
  }
  assert.equal(await page.locator('#apps tbody tr').count(), apps.length);
  await visit.shot(page, 'apps');
  await good(page, 'apps');

  await tab(page, 'Routes');
  await page.locator('#endpoint-list .row', { hasText: live }).click();
  await holds(page, '#endpoint-picked', `${live}: 3 delivered, 0 queued, 0 dropped`);
  await seen(page.locator('#endpoint-picked'));
  await page.locator('#endpoint-list .row', { hasText: `${dead}⚠` }).click();
  await holds(page, '#endpoint-picked', `${dead}: 0 delivered`);
  await visit.shot(page, 'endpoints', true);
  await good(page, 'endpoints');

  const answers = { indicat: 'RIC_INDICATION', '12o50': 'no message type “12o50”', RIC_INDICATION: `To ${live}` };
  for (const [type, want] of Object.entries(answers)) {
    await page.locator('#trace [name=mtype]').fill(type);
    await button(page, 'Trace').click();
    await holds(page, '#traced', want);
  }
  await visit.done(page);
};

/**
 * The Ice subscriber billing has failed on two events of orders, and works again.
 * @param {Visit} visit
 */
exports.iceSubscriber = async (visit) => {
  const page = await visit.open({ hash: '#topics/orders' });
  await page.getByLabel('Make changes').check();
  await holds(page, '#failed .item', 'billingIce', '2 events on node n1');
  await button(page, 'Show').click();
  await holds(page, '#failed-events', '2 of 2 events for “billing”', 'floe.id');
  await visit.shot(page, 'ice-failed');
  await button(page, 'Replay').click();
  await holds(page, '#failed', 'Replayed 2 events for “billing”', 'Failed events 0');
  await holds(page, '#detail-body', '2 delivered by all nodes, backlog 0');

  await tab(page, 'Clients');
  await page.getByLabel('Protocol').selectOption('ice');
  const row = page.locator('#client-list tr', { hasText: 'Ice subscriber' });
  assert.equal(await row.locator('.name').textContent(), 'billing');
  assert.equal(await row.locator('[data-head=Subscriptions]').textContent(), 'orders');
  await visit.shot(page, 'ice-client');
  await good(page, 'an Ice subscriber');
  await settled(page);
  assert.match(await answer(page, 'Unsubscribe', true), /Unsubscribe “billing” at /);
  await row.waitFor({ state: 'detached' });
  await visit.done(page);
};
