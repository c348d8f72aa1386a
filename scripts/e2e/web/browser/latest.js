// @ts-check
// The stories of ../latest_test.go: the values of a topic with the policy --latest, in floe's page and in a dashboard.
'use strict';

const assert = require('node:assert');
const { run } = require('./nats');
const { holds } = require('./stories');

/** @typedef {import('./traffic').Visit} Visit */

/**
 * @param {string} node the URL of its HTTP listener
 * @param {string} robot
 * @param {string} name
 */
async function publishMode(node, robot, name) {
  const event = { topic: 'robot.state', operation: 'mode', context: { 'floe.key': robot }, args: { name } };
  const response = await fetch(node + 'v1/events', { method: 'POST', body: JSON.stringify(event) });
  assert.ok(response.ok, await response.text());
}

/**
 * The page shows one row for each value without a click, and subscribes to no ordinary topic.
 * @param {Visit} visit
 */
exports.latestValues = async (visit) => {
  const page = await visit.open({ hash: '#topics/robot.state' });
  await holds(page, '#detail-body', 'Holds the last event of each operation and floe.key');
  await holds(page, '#event-list', 'r1', 'charging', 'r2', 'parked');
  assert.doesNotMatch(await page.locator('#event-list').innerText(), /driving/);

  await publishMode(visit.url, 'r2', 'docking');
  await publishMode(visit.url, '<b>r3', 'lost');
  await holds(page, '#event-list', 'charging', 'docking', '<b>r3');
  await holds(page, '#event-status', 'Watching: 3 values.');
  assert.equal(await page.locator('#event-list .event').count(), 3);
  await visit.shot(page, 'latest-values', true);

  await page.evaluate('location.hash = "#topics/plain"');
  await holds(page, '#detail-head', 'plain');
  await holds(page, '#event-status', 'Watch subscribes');
  assert.equal(await page.locator('#watch').innerText(), 'Watch');
  await visit.done(page);
};

/**
 * @param {Visit} visit
 * @param {{script: string, node: string}} facts
 */
exports.latestDashboard = async (visit, { script, node }) => {
  const page = await visit.open({});
  let isCut = false;
  await page.routeWebSocket(/:4223/, (client) => {
    const server = client.connectToServer();
    server.onMessage((message) => isCut || client.send(message));
  });
  await page.reload();
  await run(page, script);
  await holds(page, 'body', 'Live', 'r1: charging', 'r2: parked');
  assert.match(await page.locator('p').first().innerText(), /\(\d+ s old\)$/);

  await publishMode(node, 'r2', 'docking');
  await holds(page, 'body', 'r2: docking');

  await page.reload();
  await run(page, script);
  await holds(page, 'body', 'r1: charging', 'r2: docking');
  assert.equal(await page.locator('p').count(), 2);

  isCut = true;
  await holds(page, 'h1', 'No connection');
  await publishMode(node, 'r1', 'stopped');
  isCut = false;
  await holds(page, 'body', 'Live', 'r1: stopped');
  await visit.done(page);
};
