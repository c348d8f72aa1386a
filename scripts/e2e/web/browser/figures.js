// @ts-check
// The stories about rates and ranks. See ../figures_test.go.
'use strict';

const assert = require('node:assert');
const { holds } = require('./stories');

/**
 * @typedef {import('./traffic').Page} Page
 * @typedef {import('./traffic').Visit} Visit
 */

/**
 * Waits until an element's text matches.
 * @param {Page} page
 * @param {string} selector
 * @param {RegExp} pattern
 */
const matches = (page, selector, pattern) => page.locator(selector).filter({ hasText: pattern }).first().waitFor();

/**
 * 1,200 topics with one event a second each are linked to "all", and 300 of them to "floor". "all" is linked to
 * "behind". "fan" has 50 events a second, and is linked to out.0 to out.1199.
 * @param {Visit} visit
 */
exports.linkedRates = async (visit) => {
  const page = await visit.open({ width: 1440, height: 900 });
  const rows = page.locator('#topic-list .row');
  await rows.nth(0).filter({ hasText: /^all1\.[1-3]k\/s$/ }).waitFor();
  await rows.nth(1).filter({ hasText: /^floor(2[89]|3[01])\d\/s$/ }).waitFor();
  await zoomOutlastsANewDrawing(page);

  await rows.first().click();
  await matches(page, '#detail-head', /Over links[\d\s]+1\.[1-3]k\/s/);
  await page.getByLabel('Search topics').fill('out.1199');
  await matches(page, '#topic-list .row', /^out\.1199(4[6-9]|5[0-4])\/s$/);
  await page.getByLabel('Search topics').fill('behind');
  await matches(page, '#topic-list .row', /^behind$/); // an event crosses only one link

  assert.deepEqual(await page.evaluate(ratesAroundClicks),
    { shown: [100, 100, 100, 100, 100], charted: [100, 100], published: 500 });
  assert.deepEqual(await page.evaluate(leadersOverTime),
    { overtaken: 'xxxxxxyyyy', equal: 'xxxxxxxxxx', slow: 'xxxxxyyyyy' });
  await visit.done(page);
};

/** @param {Page} page */
async function zoomOutlastsANewDrawing(page) {
  const view = () => page.locator('#graph').evaluate((box) => {
    const picture = /** @type {SVGSVGElement} */ (box.firstElementChild);
    return { zoom: (picture.width.baseVal.value / picture.viewBox.baseVal.width).toFixed(2), scrollTop: box.scrollTop };
  });
  await holds(page, '#graph-title', 'Busiest topics');
  for (let i = 0; i < 6; i++) await page.getByRole('button', { name: 'Zoom in' }).click();
  await page.locator('#graph').evaluate((box) => box.scrollTo(0, 40));

  await page.evaluate(() => fetch('v1/topics', { method: 'POST', body: '{"name":"one more"}' }));
  await holds(page, '#graph-note', 'of 2405 are drawn');
  assert.deepEqual(await view(), { zoom: '3.00', scrollTop: 40 });

  await page.getByRole('button', { name: 'Fit' }).click();
  assert.notEqual((await view()).zoom, '3.00');
}

/** Runs in the page. A topic gets a batch of 100 events each second, and clicks add polls between the regular ones. */
async function ratesAroundClicks() {
  const { Rates } = await import(`${location.origin}/web/rates.js`);
  const rates = new Rates();
  const shown = [0, 2000, 2350, 2700, 4000, 4400].map((at) => {
    const published = 100 * Math.floor((at + 700) / 1000);
    const topics = [{ name: 'a', published, arrived: 0, delivered: 0, dropped: 0, queued: 0 }];
    rates.take({ nodes: ['n1'], published, topics }, 'a', at);
    return rates.flow('a');
  });
  const charted = rates.timeline.points('a').map((/** @type {{incoming: number}} */ p) => p.incoming);
  return { shown: shown.slice(1), charted, published: rates.topic('a').published };
}

/** Runs in the page. It returns which of the topics x and y ranks first at each of ten polls. */
async function leadersOverTime() {
  const { Rates } = await import(`${location.origin}/web/rates.js`);
  const leaders = (/** @type {(poll: number) => number[]} */ eventsUpTo) => {
    const rates = new Rates(), totals = [0, 0];
    let first = '';
    for (let poll = 0; poll <= 10; poll++) {
      const topics = ['x', 'y'].map((name, i) => ({ name, published: totals[i] += eventsUpTo(poll)[i], arrived: 0 }));
      rates.take({ nodes: ['n1'], topics }, undefined, 2000 * poll);
      if (poll > 0) first += rates.rank('x') > rates.rank('y') ? 'x' : 'y';
    }
    return first;
  };
  return {
    overtaken: leaders((poll) => poll <= 2 ? [2000, 1800] : [1640, 2160]),
    equal: leaders((poll) => poll <= 1 ? [201, 200] : [200, 201]),
    slow: leaders((poll) => [poll <= 1 ? 1 : 0, 0]),
  };
}
