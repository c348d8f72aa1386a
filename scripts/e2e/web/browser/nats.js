// @ts-check
// The stories of ../nats_test.go: the page of another application uses nats.js over WebSocket.
'use strict';

const assert = require('node:assert');
const esbuild = require('esbuild');

/**
 * @typedef {import('./traffic').Page} Page
 * @typedef {import('./traffic').Visit} Visit
 * @typedef {import('@nats-io/nats-core').NatsConnection} Connection
 * @typedef {import('@nats-io/nats-core').ConnectionOptions} Options
 * @typedef {{wsconnect(options: Options): Promise<Connection>, crowd: Connection[], received: number[]}} Globals
 */

/**
 * Bundles a module, as the manual tells its reader to, and starts it in the page.
 * @param {Page} page
 * @param {string} contents
 */
async function run(page, contents) {
  const stdin = { contents, resolveDir: __dirname };
  const { outputFiles } = await esbuild.build({ stdin, bundle: true, format: 'esm', write: false });
  await page.addScriptTag({ type: 'module', content: outputFiles[0].text });
}
exports.run = run;

/**
 * Opens a page in which wsconnect is global.
 * @param {Visit} visit
 */
async function openWithLibrary(visit) {
  const page = await visit.open({ anyCertificate: true });
  await run(page, 'import { wsconnect } from "@nats-io/nats-core"; globalThis.wsconnect = wsconnect;');
  await page.waitForFunction('globalThis.wsconnect');
  return page;
}

/**
 * Resolves once the page logs this line.
 * @param {Page} page
 * @param {string} line
 */
const logs = (page, line) => page.waitForEvent('console', (message) => message.text() === line);

/**
 * Runs in the page. Opens 20 connections that count the large messages which arrive intact.
 * @param {Options} options
 */
async function openCrowd(options) {
  const globals = /** @type {Globals & typeof globalThis} */ (globalThis);
  const reconnecting = { ...options, reconnectTimeWait: 100, maxReconnectAttempts: -1 };
  globals.crowd = await Promise.all(Array.from({ length: 20 }, () => globals.wsconnect(reconnecting)));
  globals.received = globals.crowd.map(() => 0);

  const large = '0123456789'.repeat(90000);
  for (const [i, nc] of globals.crowd.entries()) {
    nc.subscribe('crowd', { callback: (_, m) => { if (m.string() === large) globals.received[i]++; } });
    await nc.flush();
  }
}

/**
 * Publishes a large message, and waits until each of the 20 connections has that many.
 * @param {Page} page
 * @param {number} count
 */
async function reachCrowd(page, count) {
  await page.evaluate('Promise.all(crowd.map((nc) => nc.flush()))');
  await page.evaluate('crowd[0].publish("crowd", "0123456789".repeat(90000))');
  await page.waitForFunction(`received.every((n) => n === ${count})`);
}

/**
 * The manual's script and 20 more connections use the first of three nodes, which is then killed.
 * @param {Visit} visit
 * @param {{script: string, options: Options, killed: string}} facts
 */
exports.natsFailover = async (visit, { script, options, killed }) => {
  const page = await openWithLibrary(visit);
  const printed = Promise.all([logs(page, 'page: 20.5'), logs(page, 'echo: 20.5')]);
  await run(page, script);
  await printed;

  await page.evaluate(openCrowd, options);
  await reachCrowd(page, 1);

  // The browser's error depends on how far a handshake with the killed node got.
  page.expected.push(`WebSocket connection to '${options.servers}/' failed`);
  await page.evaluate('fetch("/kill", { method: "POST" })');
  await page.waitForFunction(`crowd.every((nc) => nc.info && nc.info.server_name !== ${JSON.stringify(killed)})`);
  await reachCrowd(page, 2);

  // The script does not show when it has subscribed again, and misses earlier reports.
  const repeat = setInterval(() => void fetch(visit.url.replace('floe.test', '127.0.0.1') + 'report'), 200);
  await logs(page, 'late: 20.5').finally(() => clearInterval(repeat));

  await page.evaluate('Promise.all(crowd.map((nc) => nc.drain()))');
  await visit.done(page);
};

/**
 * Returns the message with which a connection fails, or "connected".
 * @param {Page} page
 * @param {string} server
 * @returns {Promise<string>}
 */
const tryToConnect = (page, server) =>
  page.evaluate(`wsconnect({ servers: ${JSON.stringify(server)} }).then(() => 'connected', (e) => 'failed: ' + e)`);

/**
 * The node does not list the page's origin.
 * @param {Visit} visit
 * @param {{server: string}} facts
 */
exports.natsUnknownPage = async (visit, { server }) => {
  const page = await openWithLibrary(visit);
  page.expected.push('Unexpected response code: 403');
  assert.match(await tryToConnect(page, server), /^failed/);
  await visit.done(page);
};

/**
 * Runs in the page. Opens a WebSocket, sends the text unless it is empty, and returns how the node ends the connection.
 * @param {{server: string, text: string}} input
 */
const lastWords = ({ server, text }) => new Promise((resolve) => {
  const socket = new WebSocket(server);
  let last = '';
  socket.binaryType = 'arraybuffer';
  socket.onopen = () => text && socket.send(text);
  socket.onmessage = ({ data }) => { last = new TextDecoder().decode(data); };
  socket.onclose = ({ code, wasClean }) => resolve({ last, code, wasClean });
});

/**
 * The first node gets bad input. The second admits one connection, and refuses the next. nats.js would report that only
 * as a timeout.
 * @param {Visit} visit
 * @param {{server: string, limited: string}} facts
 */
exports.natsRefusals = async (visit, { server, limited }) => {
  const page = await openWithLibrary(visit);
  const clean = { code: 1000, wasClean: true };
  assert.deepEqual(await page.evaluate(lastWords, { server, text: 'nonsense\r\n' }),
    { last: "-ERR 'Unknown Protocol Operation'\r\n", ...clean });

  assert.equal(await tryToConnect(page, limited), 'connected');
  assert.deepEqual(await page.evaluate(lastWords, { server: limited, text: '' }),
    { last: "-ERR 'maximum connections exceeded'\r\n", ...clean });
  await visit.done(page);
};
