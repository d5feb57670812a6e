/** Checks what only a browser can tell about the finished site: the layout of the users' pages, and the search. */
import { chromium } from 'playwright-core';
import { REPOSITORY } from '../release/project.mjs';
import { chromiumPath } from '../test/support/chromium.ts';
import { PROSE_WORDS } from './.vitepress/tables.mjs';

const LAPTOP = { width: 1360, height: 768 };
const PHONE = { width: 390, height: 780 };
/** CI runs this check at the lowest priority, beside the cluster tests. */
const STEP_MS = 300_000;
const FIRST_PAGE = 'start/drop-redis.html';
const USER_PAGE = /\/(start|deploy|guides|operations|reference)\//;
const ON_HOME_PAGE = [
  '.hero pre:has-text("npm install")',
  '.hero pre:has-text("createRedis(store)")',
  `.buttons a:first-child[href$="${FIRST_PAGE}"]`,
  '.choices tr:nth-child(3)',
  'img[src*="console"]',
  ...(REPOSITORY ? [`.buttons a[href="${REPOSITORY}"]`] : []),
];

/** Runs in the browser. A cell of 280px has room for about six words per line. */
function flawsOfPage({ proseWords, mayCodeScroll }) {
  const find = (flaw, selector, hasFlaw) =>
    [...document.querySelectorAll(selector)]
      .filter(hasFlaw)
      .slice(0, 1)
      .map(({ textContent }) => `${flaw}: ${JSON.stringify(textContent.slice(0, 50))}`);
  const scrolls = (element) => element.scrollWidth > element.clientWidth + 1;
  const isSqueezed = (cell) => cell.textContent.split(' ').length >= proseWords && cell.offsetWidth < 280;
  return [
    ...find('cut off', mayCodeScroll ? 'html, table' : 'html, table, pre', scrolls),
    ...find('squeezed', 'td', isSqueezed),
    ...find('raw Markdown', '.VPSidebar .text, .pager-link', ({ textContent }) => /[`*\\]/.test(textContent)),
  ];
}

async function* layoutProblems(page, address) {
  await page.goto(`${address}reference/options.html`);
  const links = await page.locator('.VPSidebar a').evaluateAll((all) => all.map(({ href }) => href));
  if (links[0] !== address + FIRST_PAGE) yield `the sidebar starts with ${links[0]}`;
  for (const link of [address, ...links.filter((link) => USER_PAGE.test(link))]) {
    await page.goto(link);
    for (const size of [LAPTOP, PHONE]) {
      await page.setViewportSize(size);
      const flaws = await page.evaluate(flawsOfPage, {
        proseWords: PROSE_WORDS,
        mayCodeScroll: size === PHONE,
      });
      yield* flaws.map((flaw) => `${link} at ${size.width}px: ${flaw}`);
    }
  }
}

async function* homeProblems(page, address) {
  await page.goto(address);
  await page.waitForFunction(() => document.querySelector('#app').__vue_app__ !== undefined);
  for (const selector of ON_HOME_PAGE)
    if (!(await page.isVisible(selector))) yield `the home page does not show ${selector}`;
  await page.click('#local-search button');
  await page.fill('#localsearch-input', 'docker compose');
  const found = await page.getAttribute('a.result', 'href');
  if (!found.includes(FIRST_PAGE)) yield `a search for "docker compose" finds ${found} first`;
}

/** Throws if the site at `address` has a flaw. Like the tests, it is skipped without Chromium, except in CI. */
export async function checkLayout(address) {
  const executablePath = chromiumPath();
  if (executablePath === undefined) {
    if (process.env.CI === 'true') throw new Error('the layout check needs Chromium');
    return console.log('Chromium is not installed, so the layout is unchecked.');
  }
  const args = ['--no-proxy-server', '--disable-gpu'];
  const browser = await chromium.launch({ executablePath, args, timeout: STEP_MS });
  const problems = [];
  const run = async (check, options) => {
    const page = await browser.newPage(options);
    page.setDefaultTimeout(STEP_MS);
    for await (const problem of check(page, address)) problems.push(problem);
  };
  try {
    // The pages are prerendered, and load much faster without their scripts.
    await run(layoutProblems, { javaScriptEnabled: false });
    await run(homeProblems, { viewport: LAPTOP });
  } finally {
    await browser.close();
  }
  if (problems.length > 0) throw new Error(`the site has flaws:\n${problems.join('\n')}`);
  console.log('The layout and the search are intact.');
}
