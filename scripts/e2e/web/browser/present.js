// @ts-check
// The stories of ../present_test.go: the page shows the present, and all that the node says.
'use strict';

const assert = require('node:assert');
const { elsewhere } = require('./changes');
const { button } = require('./manage');
const { good, holds, tab, useToken } = require('./stories');

/**
 * @typedef {import('./traffic').Page} Page
 * @typedef {import('./traffic').Visit} Visit
 */

/**
 * @param {Visit} visit
 * @param {{root: string, team: string}} facts The token team covers only the topic mine.
 */
exports.otherToken = async (visit, { root, team }) => {
  const page = await visit.open({ hash: '#routes', expected: ['401', '403', '404'] });
  const secrets = /10\.9\.9\.9|classified|hidden/;
  for (const token of [team, '']) {
    await useToken(page, root);
    await tab(page, 'Routes');
    await page.locator('#route-list .row').click();
    await button(page, 'Trace').click();
    await holds(page, '#traced', '10.9.9.9');
    await page.evaluate(() => { location.hash = '#topics/secret'; });
    await page.getByLabel('Make changes').check();
    await button(page, 'Predict').click();
    await button(page, 'Watch').click();
    await holds(page, '#event-status', 'Watching');
    await page.evaluate((token) => fetch('v1/events', {
      method: 'POST', headers: { Authorization: `Bearer ${token}` }, body: '{"topic":"secret","text":"classified"}',
    }), root);
    await holds(page, '#topic-tools', 'classified', 'hidden');

    await useToken(page, token);
    await holds(page, token ? '#topic-list' : '#problems', token ? 'mine' : 'A token is required');
    assert.doesNotMatch(await page.locator('body').textContent() ?? '', secrets);
    assert.equal(await page.locator('#trace [name=mtype]').inputValue(), '');
    const headers = { Authorization: `Bearer ${root}` };
    const clients = () => fetch(visit.url + 'v1/clients?topic=secret', { headers });
    while ((await (await clients()).json()).total > 0) await page.waitForTimeout(50); // until the stream has ended
    if (!token) continue;

    await fetch(visit.url + 'v1/tokens?name=other', { method: 'DELETE', headers });
    await holds(page, '#problems', 'The token was rejected');
    assert.ok(await page.locator('#topic-list').isHidden(), 'the data of a removed token stays');
  }
  await visit.done(page);
};

/**
 * @param {Visit} visit
 * @param {{reader: string}} facts The token reader has no grant, and the default is deny.
 */
exports.noGrant = async (visit, { reader }) => {
  const page = await visit.open({ hash: '#nodes', expected: ['401', '403'] });
  await useToken(page, reader);
  await holds(page, '#problems', 'any topic');
  await page.locator('#nodes table', { hasText: 'this page' }).waitFor();

  await tab(page, 'Topics');
  await page.locator('#main').waitFor({ state: 'hidden' });
  await visit.done(page);
};

/**
 * The topic Zürich has a link of cost 1 to audit, and messages of type 12010 go to the owner of their MEID.
 * @param {Visit} visit
 */
exports.otherState = async (visit) => {
  const page = await visit.open({ width: 360, height: 740, expected: ['404'] });
  const link = (/** @type {number} */ cost) =>
    elsewhere(visit, 'POST v1/links', { from: 'Zürich', to: 'audit', cost, replace: true });
  await page.getByLabel('Search topics').fill('zurich ');
  await holds(page, '#topic-count', '1 of 2');
  await page.locator('#topic-list .row').click();
  await page.locator('#trace-cost').fill('2');
  await button(page, 'Predict').click();
  await page.locator('#graph .label.filtered').waitFor();
  await link(9);
  await page.locator('#graph .label.passes', { hasText: 'cost 9' }).waitFor();
  assert.doesNotMatch(await page.locator('#event-traced').innerText(), /filtered/);

  await button(page, 'Next event').click();
  await holds(page, '#event-traced', 'Waiting for an event');
  await elsewhere(visit, 'POST v1/events', { topic: 'Zürich', text: 'x', cost: 2 });
  await page.locator('#graph .label.passes').waitFor();
  await holds(page, '#detail', '1 event forwarded');
  await link(1);
  await page.locator('#graph .label:not(.passes)', { hasText: 'cost 1' }).waitFor();

  await button(page, 'Watch').click();
  await holds(page, '#event-status', 'Watching');
  await elsewhere(visit, 'DELETE v1/topics?name=Zürich');
  await elsewhere(visit, 'POST v1/topics', { name: 'Zürich' });
  await holds(page, '#event-status', 'the topic was destroyed');

  await tab(page, 'Routes');
  await page.locator('#route-list .row').click();
  await page.locator('#meid-list .row').click();
  await button(page, 'Trace').click();
  await holds(page, '#traced', 'To 10.0.0.1:38000');
  await elsewhere(visit, 'POST v1/meids', { owner: '10.0.0.2:38000', meids: ['gnb'] });
  await holds(page, '#traced', 'To 10.0.0.2:38000');
  await holds(page, '#meid-picked', 'gnb belongs to 10.0.0.2:38000');
  const type = page.locator('#route-list .row > :first-child');
  assert.ok(await type.evaluate((cell) => cell.scrollWidth <= cell.clientWidth), 'the type is cut');
  await visit.shot(page, 'routes-on-a-phone', true);

  await page.getByLabel('Make changes').check();
  await page.goto(visit.url + 'web/icon.svg');
  await page.goBack();
  await holds(page, '#route-list', '12010');
  assert.equal(await page.getByLabel('Make changes').isChecked(), await page.locator('#load').isVisible());
  await visit.done(page);
};

/**
 * 1,200 topics were busier than the topics live.N, but are idle now. Those have equal rates, and live.0 has a link.
 * @param {Visit} visit
 */
exports.busiestNow = async (visit) => {
  const page = await visit.open({});
  const rows = page.locator('#topic-list .row');
  await holds(page, '#graph-title', 'Busiest topics');
  await rows.nth(3).filter({ hasText: '/s' }).waitFor();
  assert.deepEqual((await rows.locator('.name').allTextContents()).slice(0, 4).sort(),
    ['live.0', 'live.1', 'live.2', 'sink']);
  assert.doesNotMatch(await page.locator('#graph').textContent() ?? '', /old\./);

  await page.goto(visit.url + '#topics/live.0');
  const linkRate = page.locator('#graph-table td[data-head=Events]', { hasText: /^[1-9][\d.]*\/s/ });
  await linkRate.waitFor({ state: 'attached' });
  for (const name of ['old.0', 'old.1199']) {
    await page.goto(visit.url + '#topics/' + name);
    await holds(page, '#detail-head', name, 'Published100');
  }

  assert.deepEqual(await page.evaluate(ratesOfResponses), {
    first: [null, null], listed: [10, 10], fell: [null, null], unlisted: [null, null], idle: [0, 0], cut: [10, null],
    order: ['a b', 'a b', 'a b', 'b a'],
  });
  await visit.done(page);
};

/** Runs in the page. It returns the rates of the topic a and its link after some responses, or null if unknown. */
async function ratesOfResponses() {
  const { Rates } = await import(`${location.origin}/web/rates.js`);
  const topic = (/** @type {string} */ name, /** @type {number} */ n) =>
    ({ name, published: 2 * n, arrived: 0, delivered: 0, dropped: 0, links: [{ to: 'sink', forwarded: 2 * n }] });
  const after = (/** @type {object[]} */ ...responses) => {
    const rates = new Rates();
    responses.forEach((top, i) => rates.take({ nodes: ['n1'], topics: [], ...top }, undefined, 2000 * i));
    return rates;
  };
  const of = (/** @type {object[]} */ ...responses) => {
    const rates = after(...responses);
    return [rates.flow('a') ?? null, rates.link({ from: 'a', to: 'sink' }).rate ?? null];
  };
  const a = (/** @type {number} */ n, more = {}) => ({ truncated: true, topics: [{ ...topic('a', n), ...more }] });
  const counts = [[0, 0], [21, 19], [40, 40], [59, 61], [79, 161]]
    .map(([a, b]) => ({ topics: [topic('a', a), topic('b', b)] }));
  return {
    first: of(a(5)), listed: of(a(5), a(15)), fell: of(a(15), a(5)), idle: of({}, {}),
    unlisted: of({ truncated: true }, a(5)), cut: of(a(5), a(15, { links: [], more_links: true })),
    order: [2, 3, 4, 5].map((n) => after(...counts.slice(0, n))).map((r) => r.rank('a') > r.rank('b') ? 'a b' : 'b a'),
  };
}

/**
 * The destroyed topic gone has a backlog of two events that was set aside. The topic orders has two failed events, and
 * a refused worker. The first event of each is large.
 * @param {Visit} visit
 * @param {{root: string}} facts
 */
exports.setAside = async (visit, { root }) => {
  const page = await visit.open({ width: 360, height: 740, expected: ['401', '404'] });
  await useToken(page, root);
  for (const name of ['gone', 'orders']) {
    await page.locator('#topic-list .row', { hasText: `${name}⚠ 2 failed` }).click();
    await holds(page, '#detail h2', name);
    await button(page, 'Show').click();
    await holds(page, '#failed-events', '2 of 2 events', '878.9 KiB', 'small');
    assert.ok((await page.locator('#failed-events').textContent() ?? '').length < 5000, 'the large event is shortened');
    await visit.shot(page, `set-aside-${name}`, true);
    await good(page, `the failed events of ${name}`);
  }
  await holds(page, '#detail-body .finding', '"reader"', 'refused as a worker of queue group "idle"');
  assert.ok((await page.locator('.finding code').allTextContents()).includes(
    'floe token add NAME --role publish --subscribe PATTERN'));
  await visit.shot(page, 'refused-worker', true);
  await good(page, 'a refused worker');
  await visit.done(page);
};
