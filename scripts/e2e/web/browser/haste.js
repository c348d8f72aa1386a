// @ts-check
// The stories of ../haste_test.go: the user is faster than the node, or the state changes between two polls.
'use strict';

const assert = require('node:assert');
const net = require('node:net');
const { elsewhere, settled } = require('./changes');
const { button } = require('./manage');
const { holds, useToken } = require('./stories');

/**
 * @typedef {import('./traffic').Page} Page
 * @typedef {import('./traffic').Visit} Visit
 */

/**
 * Holds back the page's requests for a URL, and returns the function that lets them go.
 * @param {Page} page
 * @param {string} url
 */
async function hold(page, url) {
  let release = () => {};
  const released = new Promise((done) => { release = () => done(undefined); });
  await page.route(url, (route) => released.then(() => route.continue()));
  return release;
}

/**
 * Holds back the polls, from the start of the next one.
 * @param {Page} page
 */
async function holdPolls(page) {
  const release = await hold(page, '**/v1/status*');
  await page.waitForRequest('**/v1/status*');
  return release;
}

/** @param {Page} page */
async function watch(page) {
  await button(page, 'Watch').click();
  await holds(page, '#event-status', 'Watching');
}

/** @param {Page} page */
const watched = async (page) => (await page.locator('#event-list summary code').allTextContents()).reverse();

/**
 * The topic Zürich has a link to audit. No poll is answered during this story.
 * @param {Visit} visit
 */
exports.quickChanges = async (visit) => {
  const page = await visit.open({ hash: '#topics/Zürich', expected: ['409'] }), { keyboard } = page;
  await page.getByLabel('Make changes').check();
  await button(page, 'Unlink').waitFor();
  await watch(page);
  await holdPolls(page);

  let release = await hold(page, '**/v1/events');
  for (const text of ['1', '2', '2', '1', '3']) {
    await page.locator('#publish-text').fill(text);
    await keyboard.down('Enter');
    if (text !== '3') await keyboard.up('Enter');
  }
  release();
  await settled(page);
  await keyboard.down('Enter'); // a repetition, since the key is still down
  await keyboard.up('Enter');
  await page.locator('#publish-text').fill('end');
  await keyboard.press('Enter');
  await holds(page, '#event-list', 'end');
  assert.deepEqual(await watched(page), ['1', '2', '1', '3', 'end']);

  page.agree = true;
  await button(page, 'Unlink').click();
  await holds(page, '#detail', 'Link removed');
  await settled(page);

  release = await hold(page, '**/v1/topics');
  await page.locator('#create [name=name]').focus();
  await keyboard.type('c1\naudit\nc2\nnext');
  release();
  await holds(page, '#create', '“c1” created', 'exists', '“c2” created');
  await settled(page);
  assert.equal(await page.locator('#create [name=name]').inputValue(), 'next');
  await visit.done(page);
};

/**
 * A proxy closes a reused connection in place of the response to a publish, so the browser repeats the request.
 * @param {Visit} visit
 */
exports.repeatedRequest = async (visit) => {
  const { hostname, port } = new URL(visit.url);
  let posts = 0, anyCut = false;
  const proxy = net.createServer((browser) => {
    const node = net.connect(Number(port), hostname);
    const close = () => [browser, node].forEach((socket) => socket.destroy());
    let reused = false, cut = false;
    browser.on('data', (data) => {
      if (data.toString().startsWith('POST')) {
        posts++;
        cut = reused && !anyCut;
        anyCut ||= cut;
      }
      node.write(data);
    });
    node.on('data', (data) => {
      reused = true;
      if (cut) close();
      else browser.write(data);
    });
    for (const socket of [browser, node]) socket.on('error', close).on('close', close);
  }).unref();
  await new Promise((listening) => proxy.listen(0, '127.0.0.1', () => listening(undefined)));

  visit.url = `http://127.0.0.1:${/** @type {net.AddressInfo} */ (proxy.address()).port}/`;
  const page = await visit.open({ hash: '#topics/audit', expected: ['504', '503', '409'] });
  await page.getByLabel('Make changes').check();
  await watch(page);
  /** @type {string[]} */
  const sent = [];
  while (!anyCut) { // the browser may choose a new connection
    assert.ok(sent.length < 20, 'no connection is reused');
    sent.push(`event ${sent.length}`);
    await page.locator('#publish-text').fill(sent[sent.length - 1]);
    await button(page, 'Publish').click();
    await settled(page);
  }
  await holds(page, '#publish-said', 'The outcome is unknown');
  assert.equal(posts, sent.length + 1, 'the browser repeats the request');
  await page.locator('#publish-text').fill('end');
  await button(page, 'Publish').click();
  await holds(page, '#event-list', 'end');
  assert.deepEqual(await watched(page), [...sent, 'end']);
  await visit.done(page);
};

/** @param {Visit} visit */
exports.tokenWhileDown = async (visit) => {
  const page = await visit.open({ hash: '#topics/audit', expected: ['ERR_FAILED', '502', '401'] });
  await page.getByLabel('Make changes').check();
  await page.locator('#publish-text').fill('draft');
  await page.route('**', (route) => route.abort());
  await page.locator('#token').click();
  await page.locator('#token-text').fill('abc');
  const probed = page.waitForEvent('requestfailed', (r) => !r.url().includes('/v1/'));
  await button(page, 'Apply').click();
  await probed;
  await page.route('**', (route) => route.fulfill({ status: 502, body: 'gone' }));
  await page.waitForResponse((r) => !r.url().includes('/v1/'));
  assert.match(await page.locator('body').innerText(), /^Waiting for this node[^\n]*$/);

  await Promise.all([page.waitForEvent('load'), page.unrouteAll()]);
  assert.equal(await page.locator('#publish-text').inputValue(), 'draft');
  await visit.done(page);
};

/** @param {Visit} visit */
exports.replacedTopic = async (visit) => {
  const page = await visit.open({ hash: '#topics/Zürich', expected: ['404', '409'] });
  const replace = async () => {
    await elsewhere(visit, 'DELETE v1/topics?name=Zürich');
    await elsewhere(visit, 'POST v1/topics', { name: 'Zürich' });
  };
  await page.getByLabel('Make changes').check();
  await button(page, 'Unlink').waitFor();
  const release = await holdPolls(page);
  await replace();
  await watch(page);
  release();
  await button(page, 'Unlink').waitFor({ state: 'detached' });
  await elsewhere(visit, 'POST v1/events', { topic: 'Zürich', text: 'healthy' });
  await holds(page, '#event-status', 'Watching: 1 event');

  await page.route('**/v1/topics/plan?*', async (route) => {
    const response = await route.fetch();
    await replace();
    await route.fulfill({ response });
  });
  page.agree = true;
  await button(page, 'Destroy topic').click();
  await holds(page, '#detail', 'no longer matches its plan');
  await elsewhere(visit, 'GET v1/topics?name=Zürich');

  await page.goto(visit.url + '#history');
  await holds(page, '#history-list', 'audit');
  await page.getByLabel('Topic of the changes').fill('zurich ');
  await button(page, 'Search').click();
  await page.locator('#history-list td', { hasText: /^create audit$/ }).waitFor({ state: 'detached' });
  await holds(page, '#history-list', 'destroy');
  await visit.done(page);
};

/**
 * The topics secret and mine were created in this order, after the index before.
 * @param {Visit} visit
 * @param {{root: string, wide: string, before: number}} facts The token wide is named other.
 */
exports.narrowedPreview = async (visit, { root, wide, before }) => {
  const page = await visit.open({ hash: '#history', expected: ['401', '403'] });
  const grant = async (/** @type {string} */ who) => {
    const response = await fetch(visit.url + 'v1/access', {
      method: 'POST', headers: { Authorization: `Bearer ${root}` }, body: JSON.stringify({ who, manage: ['mine'] }),
    });
    assert.ok(response.ok, await response.text());
  };
  await useToken(page, wide);
  await page.getByLabel('Make changes').check();
  await page.locator('#revert [name=to]').fill(String(before));
  await page.keyboard.press('Enter');
  await holds(page, '#revert .said', 'secret');

  await Promise.all([page.waitForResponse('**/v1/revert'), grant('token:unrelated')]);
  await page.waitForResponse('**/v1/status*');
  assert.ok(await button(page, 'Revert').isEnabled(), 'an unrelated change withdraws the preview');

  await grant('token:other');
  await holds(page, '#revert .said', 'Preview again');
  assert.doesNotMatch(await page.locator('#revert').innerText(), /secret/);
  await visit.done(page);
};

/**
 * The topic orders is durable.
 * @param {Visit} visit
 */
exports.slowFailedEvents = async (visit) => {
  const page = await visit.open({ hash: '#topics/orders' });
  await holds(page, '#failed', 'Failed events');
  await page.evaluate(() => { AbortSignal.timeout = () => new AbortController().signal; }); // no request times out
  const release = await hold(page, '**/v1/failed?*');
  await page.waitForRequest('**/v1/failed?*');
  for (const name of ['first', 'second']) {
    await elsewhere(visit, 'POST v1/topics', { name });
    await holds(page, '#topic-list', name);
  }
  release();
  await visit.done(page);
};
