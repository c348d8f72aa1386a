// Opens floe's page in Debian's chromium, does one story there and fails where something is not as it should be.
// Usage: node look.js STORY URL DIRECTORY-FOR-SCREENSHOTS FACTS-AS-JSON
'use strict';

const path = require('node:path');
const { chromium } = require('playwright-core');
const stories = { ...require('./stories'), ...require('./traffic'), ...require('./figures'), ...require('./manage'), ...require('./changes'), ...require('./present'), ...require('./haste'), ...require('./nats'), ...require('./latest'), ...require('./actions'), ...require('./results') };

const [story, url, shots, facts] = process.argv.slice(2);

// launch starts Chromium, and returns it once it has opened a page.
async function launch() {
  // Browsers trust loopback addresses as they trust HTTPS. Under the name floe.test, a page is treated as plain HTTP.
  const args = ['--no-sandbox', '--disable-gpu', '--no-proxy-server', '--host-resolver-rules=MAP floe.test 127.0.0.1'];
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium', args });
  try {
    const page = await browser.newPage();
    await page.close();
  } catch (error) {
    await browser.close();
    throw error;
  }
  return browser;
}

async function main() {
  // On a busy machine, Chromium sometimes dies while it starts. That says nothing about floe.
  const browser = await launch().catch((error) => {
    console.error('starting Chromium once more after: ' + error.message);
    return launch();
  });
  try {
    await stories[story](new Visit(browser), JSON.parse(facts));
  } finally {
    await browser.close();
  }
}

// Visit opens pages and notes what must not happen on any.
class Visit {
  constructor(browser) { this.browser = browser; this.url = url; }

  async open({ width = 1280, height = 800, dark = false, hash = '', touch = false, anyCertificate = false, expected = [] } = {}) {
    const context = await this.browser.newContext({ viewport: { width, height }, colorScheme: dark ? 'dark' : 'light', hasTouch: touch, isMobile: touch, reducedMotion: 'reduce', ignoreHTTPSErrors: anyCertificate });
    context.setDefaultTimeout(60000);
    const page = await context.newPage();
    page.wrong = [];
    page.expected = expected; // what the console may say
    page.on('pageerror', (e) => page.wrong.push('error in the page: ' + e.stack));
    page.on('console', (m) => {
      if (m.type() === 'error' && !page.expected.some((x) => m.text().includes(x))) page.wrong.push('console: ' + m.text());
    });
    page.on('dialog', (d) => {
      if (page.agree === undefined) page.wrong.push('a dialog: ' + d.message());
      page.agree ? d.accept() : d.dismiss();
    });
    page.on('request', (r) => { if (!r.url().startsWith(this.url)) page.wrong.push('asks elsewhere: ' + r.url()); });
    await page.goto(this.url + hash);
    return page;
  }

  shot(page, name, fullPage = false) { return page.screenshot({ path: path.join(shots, name + '.png'), fullPage }); }

  // done closes a page on which nothing was wrong.
  async done(page) {
    if (page.wrong.length) throw new Error(page.wrong.join('\n'));
    await page.unrouteAll({ behavior: 'ignoreErrors' }); // a handler may still be fetching, and would fail the story
    await page.context().close();
  }
}

main().catch((e) => {
  console.error(e.stack ?? e);
  process.exitCode = 1;
});
