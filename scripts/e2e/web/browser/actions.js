// @ts-check
// The stories of ../actions_test.go: an action applies to the row, the file and the plan that the user saw.
// Unless a story says otherwise, the topics are t000 to t199, and t000 has the queue group billing.
'use strict';

const assert = require('node:assert');
const fs = require('node:fs');
const { elsewhere, settled } = require('./changes');
const { answer, button } = require('./manage');
const { holds, tab } = require('./stories');

/**
 * @typedef {import('./traffic').Page} Page
 * @typedef {import('./traffic').Visit} Visit
 */

/**
 * @param {Page} page
 * @param {string} name
 */
const row = (page, name) => page.locator('#topic-list .row', { hasText: name });

/**
 * Holds back the next request for a URL. The returned function lets it go, and waits until the page has the response.
 * @param {Page} page
 * @param {string} url
 * @param {() => Promise<unknown>} cause Makes the page send the request.
 */
async function delay(page, url, cause) {
  /** @type {(route: import('playwright-core').Route) => void} */
  let keep = () => {};
  /** @type {Promise<import('playwright-core').Route>} */
  const held = new Promise((done) => { keep = done; });
  await page.route(url, (route) => keep(route), { times: 1 });
  await cause();
  const route = await held;

  return async () => {
    await route.continue();
    await (await route.request().response())?.finished();
    await page.waitForResponse('**/v1/status*');
  };
}

/**
 * @param {Visit} visit
 * @param {string} hash
 * @param {string[]} expected
 */
async function edit(visit, hash, expected = []) {
  const page = await visit.open({ hash, expected });
  await page.getByLabel('Make changes').check();
  return page;
}

/** @param {Visit} visit */
exports.chosenRow = async (visit) => {
  const page = await visit.open({});
  await row(page, 't000').waitFor();
  await page.locator('#topic-list').evaluate((list) => { list.scrollTop = 100 * 34; });
  await row(page, 't105').click();
  assert.strictEqual(await page.locator('#detail-head h2').textContent(), 't105');

  await page.keyboard.press('ArrowDown');
  await elsewhere(visit, 'POST v1/topics', { name: 'a' });
  await holds(page, '#topic-count', '201');
  await page.keyboard.press('Enter');
  assert.strictEqual(await page.locator('#detail-head h2').textContent(), 't106');

  await row(page, 't108').hover();
  await page.mouse.down();
  await elsewhere(visit, 'POST v1/topics', { name: 'b' });
  await holds(page, '#topic-count', '202');
  await page.mouse.up();
  assert.strictEqual(await page.locator('#detail-head h2').textContent(), 't108');
  await visit.done(page);
};

/**
 * @param {Visit} visit
 * @param {{file: string}} facts
 */
exports.editedFile = async (visit, { file }) => {
  const page = await edit(visit, '#routes'), form = page.locator('#load');
  const table = (/** @type {number} */ mtype) => `newrt|start\nmse|${mtype}|-1|10.0.1.1:4560\nnewrt|end|1\n`;
  const preview = () => form.getByRole('button', { name: 'Preview changes' }).click();
  await form.evaluate((element) => element.closest('details')?.setAttribute('open', ''));
  for (const mtype of [1001, 1002]) {
    fs.writeFileSync(file, table(mtype));
    await form.locator('[name=file]').setInputFiles(file);
    await holds(page, '#load', 'Read “routes.txt”');
    assert.strictEqual(await form.locator('[name=file]').inputValue(), '');
    await preview();
    await holds(page, '#load .diff', `+ mse|${mtype}`);
  }

  const release = await delay(page, '**/v1/routes/diff', preview);
  await form.locator('textarea').fill(table(1003));
  await release();
  assert.ok(await button(page, 'Load').isDisabled());
  await preview();
  await holds(page, '#load .diff', '+ mse|1003');
  await visit.done(page);
};

/** @param {Visit} visit */
exports.outdatedPlan = async (visit) => {
  const page = await edit(visit, '#topics/t000', ['409', '404']);
  const destroy = () => delay(page, '**/v1/topics?name=t000', () => answer(page, 'Destroy topic', true));
  await elsewhere(visit, 'POST v1/events', { topic: 't000', text: 'x' });

  let release = await destroy();
  await elsewhere(visit, 'POST v1/links', { from: 't001', to: 't000' });
  await release();
  await holds(page, '#detail', 'no longer matches its plan');
  await elsewhere(visit, 'GET v1/topics?name=t000');
  await settled(page);

  release = await destroy();
  await elsewhere(visit, 'POST v1/events', { topic: 't000', text: 'y' });
  await elsewhere(visit, 'POST v1/links', { from: 't001', to: 't002' });
  await release();
  await holds(page, '#detail', 'Topic “t000” destroyed.', 'Discarded 2 durable events');
  await visit.done(page);
};

/** @param {Visit} visit */
exports.lateResponses = async (visit) => {
  const page = await edit(visit, '#topics/t001', ['404']);
  let release = await delay(page, '**/v1/events', () => page.locator('#publish-text').press('Enter'));
  await row(page, 't002').click();
  await release();
  await settled(page);
  assert.strictEqual(await page.getByText('Published at').count(), 0);

  await page.locator('#link [name=to]').fill('missing');
  release = await delay(page, '**/v1/links', () => button(page, 'Link').click());
  await row(page, 't003').click();
  await release();
  await holds(page, '#detail', 'Your earlier change of “t002”', 'missing');

  await page.locator('#create').evaluate((element) => element.closest('details')?.setAttribute('open', ''));
  await page.locator('#create [name=name]').fill('older');
  release = await delay(page, '**/v1/topics', () => page.locator('#create [name=name]').press('Enter'));
  await row(page, 't004').click();
  await release();
  assert.strictEqual(await page.locator('#detail-head h2').textContent(), 't004');

  await elsewhere(visit, 'POST v1/topics', { name: 'newer' });
  await tab(page, 'History');
  const undo = (/** @type {string} */ name) =>
    page.locator('#history-list tr', { hasText: name }).getByRole('button', { name: 'Undo' }).click();
  await holds(page, '#history-list', 'newer');
  release = await delay(page, '**/v1/revert', () => undo('older'));
  await undo('newer');
  await holds(page, '#revert .diff', 'newer');
  await release();
  assert.strictEqual(await page.locator('#revert .diff').textContent(), '− topic “newer”');
  await visit.done(page);
};

/** @param {Visit} visit */
exports.linkReport = async (visit) => {
  await elsewhere(visit, 'POST v1/links', { from: 't001', to: 't002', cost: 5 });
  const page = await edit(visit, '#topics/t001');
  await holds(page, '#detail-body', 'cost 5');
  await page.locator('#link [name=to]').fill('t002');
  await page.locator('#link [name=replace]').check();
  await button(page, 'Link').click();
  await holds(page, '#detail-body', 'cost 0');
  await holds(page, '#link', 'Linked to “t002”, cost 0.');

  await elsewhere(visit, 'DELETE v1/links?from=t001&to=t002');
  await page.getByText('Linked to').waitFor({ state: 'detached' });

  const script = await page.locator('script[src]').evaluate((s) => /** @type {HTMLScriptElement} */ (s).src);
  const lines = await page.evaluate(async (url) => {
    const { consequences } = await import(url);
    const losses = [{ topic: 'a', links: ['far/b', 'far/c'] }];
    return consequences({ losses }, [{ op: 'unlink', from: 'a', to: 'far/b' }]);
  }, new URL('plan.js', script).href);
  assert.deepStrictEqual(lines, ['− link “a” to “far/c”']);
  await visit.done(page);
};

/**
 * The group billing of orders has its backlog on n3, which is dead.
 * @param {Visit} visit
 */
exports.uncountedBacklog = async (visit) => {
  const page = await edit(visit, '#topics/orders');
  await holds(page, '#detail-body', 'backlog unknown (n3 not counted)');
  await holds(page, '#detail-head', 'unknown');

  await tab(page, 'Clients');
  assert.match(await answer(page, 'Remove', false), /an unknown number of durable events of “orders”, on node n3/);
  await visit.done(page);
};
