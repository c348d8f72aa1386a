// @ts-check
// The stories of ../changes_test.go: a change acts once, and the page reports all of its outcome.
'use strict';

const assert = require('node:assert');
const { answer, button } = require('./manage');
const { good, holds, tab, useToken } = require('./stories');

/**
 * @typedef {import('./traffic').Page} Page
 * @typedef {import('./traffic').Visit} Visit
 */

/**
 * Makes a request as another user would.
 * @param {Visit} visit
 * @param {string} request such as "POST v1/topics"
 * @param {object} [body]
 */
async function elsewhere(visit, request, body) {
  const [method, path] = request.split(' ');
  const response = await fetch(visit.url + path, { method, body: JSON.stringify(body) });
  assert.ok(response.ok, `${request}: ${await response.text()}`);
}
exports.elsewhere = elsewhere;

/** @param {Page} page */
const settled = (page) => page.locator('body:not(.sending, .moving)').waitFor();
exports.settled = settled;

/**
 * Clicks a button, and clicks the same place again as soon as an element has some text. The page's timers stand still
 * in between, so that the two clicks are a double click on a machine of any speed.
 * @param {Page} page
 * @param {import('playwright-core').Locator} target
 * @param {string} selector
 * @param {string} text
 */
async function clickTwice(page, target, selector, text) {
  await target.hover();
  await page.clock.pauseAt(await page.evaluate(() => Date.now() + 5000));
  await target.click();
  await page.locator(selector, { hasText: text }).waitFor();
  await page.mouse.down();
  await page.mouse.up();
  await page.clock.resume();
  await settled(page);
}

/**
 * The groups "a" and "b" of the topic orders have four failed events each.
 * @param {Visit} visit
 */
exports.doubleClicks = async (visit) => {
  const page = await visit.open({ hash: '#topics/orders' });
  await page.clock.install({ time: Date.now() });
  await page.reload();
  /** @type {string[]} */
  const sent = [];
  page.on('request', (r) => r.method() === 'GET' || sent.push(new URL(r.url()).pathname));
  await page.getByLabel('Make changes').check();
  await holds(page, '#failed', 'Failed events 8', 'the backlog was set aside when its receiver was removed');

  await clickTwice(page, button(page, 'Replay').first(), '#failed h3', 'Failed events 4');
  await holds(page, '#failed-said', 'Replayed 4 events for queue group');
  await clickTwice(page, button(page, 'Publish'), '#publish-said', 'Published');
  await page.locator('#link [name=to]').fill('audit');
  await button(page, 'Link').dblclick();
  await holds(page, '#link', 'Linked to “audit”, cost 0.', 'Warning: the link from the durable topic');
  await button(page, 'Watch').dblclick();
  await holds(page, '#event-status', 'Watching');
  await page.locator('#create [name=name]').fill('fresh');
  await button(page, 'Create').dblclick();
  await holds(page, '#create', 'Topic “fresh” created.');
  await settled(page);
  assert.deepEqual(sent, ['/v1/failed/replay', '/v1/events', '/v1/links', '/v1/topics']);
  await visit.done(page);
};

/**
 * The durable topic orders has a queue group with three events, and a route leads to it.
 * @param {Visit} visit
 */
exports.outcomes = async (visit) => {
  const page = await visit.open({ hash: '#topics/orders', expected: ['404', '409', '502', 'ERR_FAILED'] });
  await page.getByLabel('Make changes').check();
  await page.route('**/v1/topics?*force=1', async (route) => { // after the question
    for (let i = 0; i < 2; i++) await elsewhere(visit, 'POST v1/events', { topic: 'orders', text: 'late' });
    await route.continue();
  }, { times: 1 });
  assert.match(await answer(page, 'Destroy topic', true), /leads to it[^]*OK forces it[^]*3 durable events/);
  await holds(page, '#detail', 'All topics', 'Topic “orders” destroyed.', 'Discarded 5 durable events of “orders”.');

  /** @type {Record<string, (route: import('playwright-core').Route) => Promise<void>>} */
  const losses = { cut: (route) => route.abort(), proxied: (route) => route.fulfill({ status: 502, body: 'gone' }) };
  for (const [name, lose] of Object.entries(losses)) {
    await page.route('**/v1/topics', (route) => route.fetch().then(() => lose(route)), { times: 1 });
    await page.locator('#create [name=name]').fill(name);
    await button(page, 'Create').click();
    await holds(page, '#topic-list', name);
    await holds(page, '#create', 'The outcome is unknown');
  }
  await settled(page);
  await button(page, 'Create').click();
  await holds(page, '#create', 'exists');
  assert.doesNotMatch(await page.locator('#create').innerText(), /unknown/);
  await visit.done(page);
};

/**
 * Searches the history, and previews the undoing of the newest change that it finds.
 * @param {Page} page
 * @param {string} topic
 * @param {string} change its text
 */
async function undo(page, topic, change) {
  await page.getByLabel('Topic of the changes').fill(topic);
  await button(page, 'Search').click();
  await page.locator('#history-list tbody tr:first-child', { hasText: change }).getByRole('button').click();
}

/**
 * The topic orders was destroyed, 210 MEIDs were set, and Slice definitions were loaded and then changed.
 * @param {Visit} visit
 */
exports.longHistory = async (visit) => {
  const page = await visit.open({ width: 360, height: 740, hash: '#history' });
  await page.getByLabel('Make changes').check();
  await holds(page, '#history-count', '200, and', 'older');
  await undo(page, '', 'pager.ice');
  await holds(page, '#revert .said', '2 changes of Slice definitions', '− slice operation', 'ring');
  await visit.shot(page, 'slice-revert');
  await good(page, 'the revert of Slice definitions');
  await button(page, 'Revert').click();
  await holds(page, '#revert .said', 'Reverted to index');

  await button(page, 'Older').click();
  await holds(page, '#history-list', 'destroy orders');
  await button(page, 'Newest').click();
  await holds(page, '#history-count', '200, and');
  await undo(page, 'orders', 'destroy orders');
  await holds(page, '#revert .said', '+ topic “orders”', '210 records removed');
  await button(page, 'Revert').click();
  await holds(page, '#history-list tbody tr', 'create orders');
  await visit.shot(page, 'history-search');
  await good(page, 'the changes of a topic');
  await visit.done(page);
};

/**
 * The token covers team.a, which has links to and from a topic that it hides.
 * @param {Visit} visit
 * @param {{team: string}} facts
 */
exports.hiddenLinks = async (visit, { team }) => {
  const page = await visit.open({ hash: '#topics/team.a', expected: ['401', '403', '404'] });
  await page.getByLabel('Make changes').evaluate((box) => /** @type {HTMLElement} */ (box).click());
  await useToken(page, team);
  assert.match(await answer(page, 'Destroy topic', true), /Warning: .*2 links/);
  await holds(page, '#detail', 'destroyed', '2 links');

  await tab(page, 'History');
  await page.getByLabel('Topic of the changes').fill('secret.b');
  await button(page, 'Search').click();
  await holds(page, '#history-list', 'No change is about');
  await undo(page, 'team.a', 'destroy team.a');
  await holds(page, '#revert .said', '+ topic “team.a”', 'not reverted', '2 links');
  await button(page, 'Revert').click();
  await holds(page, '#revert .said', 'Reverted to index', 'not reverted', '2 links');
  await visit.done(page);
};

/**
 * The topic A has a link of cost 5 to far/R, and none to B.
 * @param {Visit} visit
 * @param {{at: string}} facts Another address of far.
 */
exports.movedLink = async (visit, { at }) => {
  const page = await visit.open({ hash: '#topics/A' });
  await page.getByLabel('Make changes').check();
  await page.locator('#link [name=to]').fill('B');
  await button(page, 'Link').click();
  await holds(page, '#link', 'Linked to “B”');
  await settled(page);

  await page.locator('#link [name=to]').fill('far/R');
  await page.locator('#link [name=at]').fill(at);
  await page.getByLabel('change the cost or address').check();
  await button(page, 'Link').click();
  await holds(page, '#link', 'Linked to “far/R”');

  const { links } = await (await fetch(visit.url + 'v1/graph')).json();
  const costs = links.map((/** @type {{to: string, cost: number}} */ l) => [l.to, l.cost]);
  assert.deepEqual(Object.fromEntries(costs), { B: 0, 'far/R': 5 });
  await visit.done(page);
};
