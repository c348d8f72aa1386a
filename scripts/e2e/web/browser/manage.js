// @ts-check
// The stories of ../manage_test.go and ../nginx_test.go: navigation, failed events, removals and a reverse proxy.
'use strict';

const assert = require('node:assert');
const { good, holds, tab, useToken } = require('./stories');

/**
 * @typedef {import('./traffic').Page} Page
 * @typedef {import('./traffic').Visit} Visit
 */

/**
 * @param {Page | import('playwright-core').Locator} within
 * @param {string} name
 */
const button = (within, name) => within.getByRole('button', { name, exact: true });

/**
 * Clicks a button, answers its question, and returns the question.
 * @param {Page} page
 * @param {string} name
 * @param {boolean} agree
 */
async function answer(page, name, agree) {
  page.agree = agree;
  const [dialog] = await Promise.all([page.waitForEvent('dialog'), button(page, name).click()]);
  page.agree = undefined;
  return dialog.message();
}

exports.answer = answer;
exports.button = button;

/** @param {Visit} visit */
exports.backAndForward = async (visit) => {
  const page = await visit.open({});
  const pick = (/** @type {string} */ name) => page.locator('#topic-list .row', { hasText: name }).click();
  await tab(page, 'Topics'); // already open, so no step
  await pick('orders');
  await page.locator('.skip').press('Enter'); // no step either
  await pick('audit');
  await tab(page, 'Clients');
  await page.locator('#client-topic').pressSequentially('orders');
  await tab(page, 'Nodes');
  assert.match(await page.title(), /^Nodes · floe/);
  const topic = (/** @type {string} */ name) => () => page.locator('#detail h2', { hasText: name }).waitFor();
  const clients = async () => {
    await page.locator('#clients').waitFor();
    assert.equal(await page.locator('#client-topic').inputValue(), 'orders');
  };
  const steps = [topic('All topics'), topic('orders'), topic('audit'), clients, () => page.locator('#nodes').waitFor()];
  for (const shown of steps.slice(0, -1).reverse()) {
    await page.goBack();
    await shown();
  }
  assert.equal(new URL(page.url()).hash, '');
  await page.reload();
  for (const shown of steps.slice(1)) {
    await page.goForward();
    await shown();
  }
  await visit.done(page);
};

/**
 * The status names one topic in a problem, one in a warning, and one that no longer exists.
 * @param {Visit} visit
 * @param {{markup: string}} facts
 */
exports.findings = async (visit, { markup }) => {
  const page = await visit.open({ hash: '#nodes' });
  const findings = [
    { code: 'events_lost', warning: false, topic: markup, text: 'first problem' },
    { code: 'events_lost', warning: false, topic: 'destroyed', text: 'second problem' },
    { code: 'backlog', warning: true, topic: 'audit', text: 'a warning' },
  ];
  await page.route('**/v1/status*', async (route) => {
    const status = await (await route.fetch()).json();
    await route.fulfill({ json: { ...status, findings, problems: ['first problem', 'second problem'] } });
  });
  await holds(page, '#problems', 'first problem', 'second problem');
  await page.locator('#problems a').click(); // fails if there are several
  await holds(page, '#detail h2', markup);
  await holds(page, '#topic-list', '⚠ problem');
  const marked = page.locator('#topic-list .row', { hasText: '⚠' }).locator('.name');
  assert.deepEqual(await marked.allTextContents(), [markup]);
  assert.equal(await page.locator('#problems img, #problems b').count(), 0);
  await visit.done(page);
};

/** @param {Visit} visit */
exports.queueGroup = async (visit) => {
  const page = await visit.open({ hash: '#topics/orders' });
  await holds(page, '#detail-body', 'Queue groups 1', 'Subscribers 0', 'No worker', 'backlog 1');
  await holds(page, '#detail-body', 'Prefetch: 4 for each worker', 'with a receipt');
  assert.deepEqual(await page.locator('#detail-body .tag').allTextContents(), ['queue group']);
  await holds(page, '#detail-body', 'waiting for a worker');
  await page.reload(); // the first banner now comes from counters that include the waiting group
  await holds(page, '#problems', 'No problems.');
  await page.getByLabel('Make changes').check();
  assert.match(await answer(page, 'Destroy topic', false), /− queue group “billing” of “orders”/);
  await tab(page, 'Clients');
  await holds(page, '#client-list', 'billing', 'queue group');
  assert.doesNotMatch(await page.locator('#client-list').innerText(), /anonymous|Ice/);
  assert.match(await answer(page, 'Remove', true), /backlog: 1 durable event/);
  await holds(page, '#client-said', 'Removed “billing”.');
  await visit.done(page);
};

/** @param {Page} page */
const failedLine = (page) => page.locator('#problems li', { hasText: /^\d+ events? failed, on/ });

/**
 * The group "absent" has no worker. The worker of "billing" has given up one event, and has delayed another.
 * @param {Visit} visit
 * @param {{holdsBacklog: boolean}} facts
 */
exports.troubledGroups = async (visit, { holdsBacklog }) => {
  const page = await visit.open({ hash: '#topics/orders' });
  await holds(page, '#detail-body', 'Queue groups 2', 'No worker', '1 worker');
  if (holdsBacklog) await holds(page, '#detail-body', 'waiting for a worker', 'repeating an event');
  await holds(page, '#failed', 'Failed events 1');
  assert.deepEqual(await page.locator('#failed .tag').allTextContents(), ['queue group']);
  await failedLine(page).waitFor();
  const lines = page.locator('#problems li', { hasText: 'orders' });
  assert.deepEqual(await lines.allTextContents(), ['1 event failed, on orders.']);
  assert.doesNotMatch(await page.locator('body').innerText(), /can’t be reached/);
  for (const width of [390, 1280]) {
    await page.setViewportSize({ width, height: 900 });
    await tab(page, 'Topics');
    await visit.shot(page, `groups-${holdsBacklog}-${width}`, true);
    await good(page, `queue groups at ${width}`);
    await tab(page, 'Clients');
    await holds(page, '#client-count', '2 queue groups');
    await visit.shot(page, `group-clients-${holdsBacklog}-${width}`, true);
  }
  await visit.done(page);
};

/**
 * Checks that only the topic with failed events is marked, and that the banner leads to it from another view.
 * @param {Visit} visit
 * @param {Page} page
 */
async function followBanner(visit, page) {
  await holds(page, '#topic-list', '⚠ 4 failed');
  await holds(page, '#problems', '4 events failed, on orders.');
  const marked = page.locator('#topic-list .row', { hasText: 'failed' }).locator('.name');
  assert.deepEqual(await marked.allTextContents(), ['orders']);
  assert.ok(await marked.evaluate((name) => name.scrollWidth <= name.clientWidth), 'the mark has shortened the name');
  await page.locator('#graph .node.bad:has(> title:text-is("topic orders"))').waitFor();
  for (const width of [360, 1280]) {
    await page.setViewportSize({ width, height: 800 });
    await button(page, 'Close').click();
    await page.locator('#problems').evaluate((banner) => banner.scrollIntoView({ block: 'end' }));
    await visit.shot(page, `marked-${width}`);
    await tab(page, 'Routes');
    assert.match(await page.title(), /^\(\d+\) Routes · floe n1$/);
    await failedLine(page).getByRole('link', { name: 'orders' }).click();
    assert.match(await page.title(), /^\(\d+\) orders · Topics · floe n1$/);
    assert.equal(new URL(page.url()).hash, '#topics/orders');
    await holds(page, '#failed', 'Failed events 4');
  }
}

/**
 * @param {Visit} visit
 * @param {{markup: string, reader: string, manager: string, owner: string}} facts
 */
exports.failedEvents = async (visit, { markup, reader, manager, owner }) => {
  const page = await visit.open({ hash: '#topics/orders', expected: ['401', '403', '404'] });
  const billing = page.locator('#failed .item', { hasText: 'billing' });
  await useToken(page, owner);
  await holds(page, '#failed', 'Failed events 4', '<i>shipping', '2 events on node n1');
  await followBanner(visit, page);
  for (const name of ['Replay', 'Discard', 'Destroy topic']) assert.equal(await button(page, name).count(), 0, name);
  await button(billing, 'Show').click();
  await holds(page, '#failed-events', markup, 'second', 'floe.id');
  assert.equal(await page.locator('main img, main b, main i').count(), 0);
  await page.getByLabel('Make changes').check();
  await page.locator('#failed summary').first().click();
  for (const width of [360, 1280]) {
    await page.setViewportSize({ width, height: 800 });
    await page.locator('#failed').evaluate((section) => section.scrollIntoView());
    await visit.shot(page, `failed-${width}`);
    await good(page, `failed events at ${width}`);
  }

  await useToken(page, reader);
  await holds(page, '#failed', 'Permission denied');
  assert.equal(await page.locator('#failed .item, #failed .event').count(), 0, 'left from the previous token');
  await failedLine(page).waitFor({ state: 'detached' });
  await button(page, 'Destroy topic').click();
  await holds(page, '#detail-form', 'Permission denied');
  await visit.shot(page, 'failed-denied');

  await useToken(page, manager);
  await button(billing, 'Show').click();
  await holds(page, '#failed-said', 'Permission denied', 'subscribe');
  await button(billing, 'Replay').click();
  await holds(page, '#failed-said', 'publish', 'Permission denied');

  await useToken(page, owner);
  await button(billing, 'Replay').click();
  await holds(page, '#failed', 'Replayed 2 events for “billing” on node n1.', 'Failed events 2');
  assert.match(await answer(page, 'Discard', false), /− 2 failed events for “<i>shipping” on node n1/);
  await answer(page, 'Discard', true);
  await holds(page, '#failed', 'Discarded 2 events for “<i>shipping”', 'Failed events 0');
  await holds(page, '#detail-body', '2 delivered');
  await failedLine(page).waitFor({ state: 'detached' });
  await page.locator('#topic-list .row', { hasText: 'failed' }).waitFor({ state: 'detached' });

  const plan = await answer(page, 'Destroy topic', false);
  for (const loss of ['subscriber “billing”', 'link “orders” to “audit”', 'link “shop” to “orders”']) {
    assert.ok(plan.includes(loss), plan);
  }
  await answer(page, 'Destroy topic', true);
  await holds(page, '#detail', 'All topics', 'Topic “orders” destroyed.');
  await visit.done(page);
};

/** @param {Visit} visit */
exports.onAPhone = async (visit) => {
  const page = await visit.open({ width: 360, height: 740, touch: true, expected: ['404'] });
  await page.getByLabel('Make changes').check();
  await button(page, 'Create').click();
  assert.equal(await page.locator('#create [name=name]:invalid').count(), 1, 'an empty name is not sent');

  await page.locator('#topic-list .row', { hasText: 'orders' }).tap();
  await holds(page, '#detail', 'orders', 'Subscribers');
  const name = await page.locator('#detail h2').boundingBox();
  assert.ok(name && name.y >= 0 && name.y < 740, `the topic's name is at ${name?.y}`);

  await button(page, 'Destroy topic').waitFor();
  await page.evaluate(() => fetch('v1/topics?name=orders', { method: 'DELETE' })); // as another user might
  await holds(page, '#detail', 'There is no such topic.');
  assert.equal(await button(page, 'Destroy topic').count(), 0);
  await visit.done(page);
};

/** @param {Visit} visit */
exports.withoutAFreeConnection = async (visit) => {
  const page = await visit.open({});
  await holds(page, '#topic-list', 'audit');
  await page.evaluate(() => { // as six tabs on "Watch" would
    for (let i = 0; i < 6; i++) fetch('v1/events?topic=audit', { cache: 'no-store' }).then((r) => r.text());
  });
  await holds(page, '#problems', 'only six connections');
  await visit.done(page);
};

/** @param {Visit} visit */
exports.behindNginx = async (visit) => {
  const page = await visit.open({ expected: ['Cross-Origin-Opener-Policy'] }); // ignored over plain HTTP
  assert.equal(await page.evaluate('isSecureContext'), false, 'the origin check must depend on Host');
  await page.getByLabel('Make changes').check();
  await page.locator('#create [name=name]').fill('orders');
  await button(page, 'Create').click();
  await holds(page, '#create', 'Topic “orders” created.');
  await button(page, 'Watch').click();
  await holds(page, '#event-status', 'Watching');
  await page.getByLabel('Text to publish').fill('through the proxy');
  await button(page, 'Publish').click();
  await holds(page, '#event-list', 'through the proxy');
  await visit.done(page);
};
