// @ts-check
// The stories about a cluster with traffic: charts, live events, traces and clients. See ../traffic_test.go.
'use strict';

const assert = require('node:assert');
const { good, holds, tab } = require('./stories');

/**
 * @typedef {import('playwright-core').Page & {agree?: boolean, expected: string[]}} Page
 * @typedef {{open(options: object): Promise<Page>, shot(page: Page, name: string, fullPage?: boolean): Promise<void>,
 *   done(page: Page): Promise<void>, url: string}} Visit
 */

const screen = { width: 1440, height: 900 };

/**
 * @param {Page} page
 * @param {string} name
 */
const click = (page, name) => page.getByRole('button', { name, exact: true }).click();

/**
 * Takes a screenshot, and fails if texts overlap.
 * @param {Visit} visit
 * @param {Page} page
 * @param {string} name
 */
async function inspect(visit, page, name) {
  await visit.shot(page, name);
  await good(page, name);
}

/**
 * Fails unless the whole drawing is visible, legible, and fills its frame in one direction.
 * @param {Page} page
 */
async function checkGraphFits(page) {
  const { fill, overflow, zoom } = await page.locator('#graph > svg').evaluate((picture) => {
    const frame = /** @type {HTMLElement} */ (picture.parentElement);
    const { width, height } = picture.getBoundingClientRect();
    return {
      fill: Math.max(width / frame.clientWidth, height / frame.clientHeight),
      overflow: Math.max(frame.scrollWidth - frame.clientWidth, frame.scrollHeight - frame.clientHeight),
      zoom: width / /** @type {SVGSVGElement} */ (picture).viewBox.baseVal.width,
    };
  });
  assert.ok(fill > 0.85 && overflow === 0 && zoom >= 0.6, JSON.stringify({ fill, overflow, zoom }));
}

/**
 * Fails unless an element lies within the window.
 * @param {Page} page
 * @param {string} selector
 */
async function checkInWindow(page, selector) {
  const box = await page.locator(selector).boundingBox();
  assert.ok(box && box.y >= 0 && box.y + box.height <= screen.height, `${selector} is at ${JSON.stringify(box)}`);
}

/**
 * Five topics on three nodes. chartSeconds delays the screenshots, so that the charts have something to show.
 * @param {Visit} visit
 * @param {{chartSeconds: number, sensors: number, endpoints: string[]}} facts
 */
exports.fiveTopics = async (visit, facts) => {
  const page = await visit.open(screen);
  await page.locator('#graph path.flow').first().waitFor({ state: 'attached' });
  await checkGraphFits(page);
  await page.waitForTimeout(facts.chartSeconds * 1000);
  await inspect(visit, page, 'five-overview');
  await topicView(visit, page);
  await traces(visit, page);
  await publishing(visit, page);
  await clients(visit, page, facts.sensors);

  await tab(page, 'Nodes');
  await holds(page, '#nodes thead', 'AppliedLagContactDisk freeConnectionsQueuedDropped');
  const advice = 'other floe clusters wait; run `floe drain <n1>`, or floe routes forget --force NAME on a node';
  await page.route('**/v1/status*', async (route) => {
    const status = await (await route.fetch()).json();
    await route.fulfill({ json: { ...status, warnings: ['a <b>link</b> is unencrypted', advice] } });
  });
  await holds(page, '#warnings', 'a <b>link</b> is unencrypted');
  await holds(page, '#tab-nodes', '2 warnings');
  const commands = await page.locator('#warnings code').allTextContents();
  assert.deepEqual(commands, ['floe drain <n1>', 'floe routes forget --force NAME']);
  await inspect(visit, page, 'five-nodes');
  await page.unrouteAll({ behavior: 'wait' });
  await routes(visit, page, facts.endpoints);
  await visit.done(page);
};

/**
 * @param {Visit} visit
 * @param {Page} page
 */
async function topicView(visit, page) {
  await page.locator('#graph .node:has(> title:text-is("topic orders"))').click();
  await holds(page, '#detail', 'Subscribers 3 (2 NATS, 1 Ice)', 'billing', 'fraud-check');
  await page.waitForFunction(() => /^Events per second.* at most [1-9]/
    .test(document.querySelector('.charts svg')?.getAttribute('aria-label') ?? ''));
  await click(page, 'Watch');
  await holds(page, '#event-status', 'the last 100 shown');
  assert.equal(await page.locator('#event-list .event').count(), 100);
  await holds(page, '#event-list', '{"order":');
  await holds(page, '#detail', 'Subscribers 4', 'web UI');
  await checkGraphFits(page);
  await inspect(visit, page, 'five-topic');
  await click(page, 'Stop');
  await holds(page, '#detail', 'Subscribers 3');
}

/**
 * @param {Visit} visit
 * @param {Page} page
 */
async function traces(visit, page) {
  const marked = (/** @type {string} */ mark) => page.locator(`#graph .label.${mark} title`).allTextContents();
  await page.locator('#trace-cost').fill('2');
  await click(page, 'Predict');
  await holds(page, '#event-traced', 'NATS client "billing" at node n1');
  await holds(page, '#event-traced', 'orders -> alerts: filtered, event cost 2 > link cost 1');
  assert.deepStrictEqual(await marked('filtered'), ['orders → alerts, cost 1']);
  assert.deepStrictEqual((await marked('passes')).sort(), ['orders → audit, cost 0', 'orders → shipping, cost 5']);
  await inspect(visit, page, 'five-trace');
  await click(page, 'Next event');
  await holds(page, '#event-traced', 'published on orders at node n2');
  await click(page, 'Clear');
  assert.deepStrictEqual(await marked('passes'), []);
}

/**
 * @param {Visit} visit
 * @param {Page} page
 */
async function publishing(visit, page) {
  assert.ok(await page.getByRole('button', { name: 'Publish' }).isDisabled());
  await page.getByLabel('Make changes').check();
  for (const form of ['#create', '#link', '#publish']) await checkInWindow(page, form);
  await page.locator('#graph .node:has(> title:text-is("topic alerts"))').click();
  await click(page, 'Watch');
  await holds(page, '#event-status', 'Watching');
  await page.getByLabel('Text to publish').fill('<img src=x> grüße\u202e');
  await page.locator('#publish-cost').fill('1.5');
  await click(page, 'Publish');
  await holds(page, '#publish', 'The cost must be an integer');
  await page.locator('#publish-cost').fill('77');
  await click(page, 'Publish');
  await holds(page, '#event-list', '<img src=x> grüße\\u202e', 'cost 77');
  await page.evaluate(() => fetch('/v1/events', { method: 'POST', body: '{"topic":"alerts","data":"/wAB"}' }));
  await holds(page, '#event-list', 'hex: ff 00 01');
  await page.evaluate(() => fetch('/v1/events/lines', {
    method: 'POST',
    body: '{"topic":"alerts","operation":"say","text":"<img>"}\n{"topic":"alerts","operation":"set","data":"AAAA"}',
  }));
  await holds(page, '#event-list', 'say(text="<img>")', 'set, 10 B');
  assert.equal(await page.locator('main img').count(), 0);
  await inspect(visit, page, 'five-publish');
}

/**
 * @param {Visit} visit
 * @param {Page} page
 * @param {number} sensors
 */
async function clients(visit, page, sensors) {
  const rows = page.locator('#client-list tbody tr');
  await page.getByRole('link', { name: 'Show in Clients' }).click();
  await holds(page, '#client-list', '<b>pager</b>');
  await page.getByLabel('Filter by topic').fill('');
  await holds(page, '#client-page', 'Page 1 of 2');
  const first = await rows.first().locator('.name').textContent();
  await click(page, 'Next');
  await holds(page, '#client-page', 'Page 2 of 2');
  assert.notEqual(await rows.first().locator('.name').textContent(), first);
  await page.getByLabel('Order of clients').selectOption('backlog');
  await holds(page, '#client-list tbody tr', 'warehouse'); // the subscriber that is down
  await inspect(visit, page, 'five-clients');
  await page.getByLabel('Filter by topic').fill('config.*');
  await holds(page, '#client-count', `${sensors} (${sensors} NATS)`);
  await page.getByLabel('Filter by topic').fill('alerts');
  await holds(page, '#client-count', '2 (');
  await page.getByLabel('Protocol').selectOption('nats');
  await holds(page, '#client-count', '1 (1 NATS)');
  page.agree = true;
  await click(page, 'Disconnect');
  await holds(page, '#client-said', 'Disconnected “<b>pager</b>”.');
  await holds(page, '#client-list', 'No clients match.');
}

/**
 * @param {Visit} visit
 * @param {Page} page
 * @param {string[]} endpoints
 */
async function routes(visit, page, endpoints) {
  await page.getByLabel('Make changes').uncheck();
  await tab(page, 'Routes');
  await holds(page, '#route-list', '12050 RIC_INDICATION', ...endpoints);
  const cutOff = await page.locator('#route-list .addresses').evaluateAll((all) => all.filter((e) =>
    e.scrollWidth > e.clientWidth || e.scrollHeight > (e.parentElement?.clientHeight ?? 0)).length);
  assert.equal(cutOff, 0);
  await page.locator('#trace [name=mtype]').fill('RIC_INDICATION');
  await click(page, 'Trace');
  await holds(page, '#traced', endpoints[0]);
  await inspect(visit, page, 'five-routes');
}

/**
 * 5,000 topics, of which a few have traffic.
 * @param {Visit} visit
 * @param {{busy: string[]}} facts
 */
exports.largeGraph = async (visit, { busy }) => {
  const page = await visit.open(screen);
  await holds(page, '#graph-title', 'Busiest topics');
  for (const name of busy) await page.locator(`#graph .node:has(> title:text-is("topic ${name}"))`).waitFor();
  await holds(page, '#topic-list .row', '/s');
  await checkGraphFits(page);
  await inspect(visit, page, 'large-overview');
  await page.getByLabel('Search topics').fill('hub');
  await page.locator('#topic-list .row').first().click();
  await holds(page, '#graph-title', 'Around “hub”');
  await holds(page, '#detail', 'Links to');
  await page.getByLabel('Make changes').check();
  await checkInWindow(page, '#link');
  await checkGraphFits(page);
  await inspect(visit, page, 'large-hub');

  const event = JSON.stringify({ event: { operation: 'message', cost: 0, context: {}, data: 'eA==' } });
  await page.route('**/v1/events?*', (route) => route.fulfill({ body: `${event}\n`.repeat(10050) }));
  await click(page, 'Watch');
  await holds(page, '#event-status', 'Stopped at the limit: 10\u202f000 events');
  assert.equal(await page.locator('#event-list .event').count(), 100);
  await page.route('**/v1/links/incoming*', (route) =>
    route.fulfill({ json: [{ from: 'east/news', to: busy[0], cost: 3, cluster: 'east' }] }));
  await page.evaluate((name) => { location.hash = '#topics/' + name; }, busy[0]);
  await holds(page, '#detail', 'Links from 1', 'east/news');
  await page.locator('#graph .node.remote:has(> title:text-is("floe east east/news"))').waitFor();
  await click(page, 'Close');
  await holds(page, '#graph-title', 'Busiest topics');
  await visit.done(page);
};

/**
 * A graph of many links, in which the topic t00 has a backlog.
 * @param {Visit} visit
 * @param {{topics: number, links: number}} facts links counts those of t00.
 */
exports.denseGraph = async (visit, { topics, links }) => {
  const page = await visit.open(screen);
  await holds(page, '#topic-count', String(topics));
  await holds(page, '#topic-list .row', '3 queued');
  const height = await page.locator('#graph .label text').first().evaluate((t) => t.getBoundingClientRect().height);
  assert.ok(height >= 11, `a cost is ${height} pixels high`);
  await inspect(visit, page, `dense-${topics}`);
  await page.locator('#topic-list .row').first().click();
  await holds(page, '#graph-note', 'only the links of this topic');
  assert.equal(await page.locator('#graph .label').count(), links);
  await page.locator('#graph .label').first().hover();
  assert.equal(await page.locator('#graph path[data-pointed]').count(), 1);
  await click(page, 'Watch');
  await holds(page, '#event-status', 'Watching');
  await checkGraphFits(page);
  await inspect(visit, page, `dense-${topics}-selected`);
  await visit.done(page);
};
