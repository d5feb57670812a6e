/** Starts Chromium, and the steps that tests and screenshots have in common. */
import { type Browser, chromium, type Locator, type Page } from 'playwright-core';
import { chromiumPath } from '../../support/chromium.ts';

/** Each step waits for its condition, so this limit matters only for a step that fails. */
export const STEP_MS = Number(process.env.HOLDFAST_TEST_STEP_MS ?? 60_000);

export const WIDE = { width: 1280, height: 800 };
export const NARROW = { width: 390, height: 780 };

/** The browser resolves all names below `.test` to the loopback, as an attacker's DNS server can. */
export function launch(): Promise<Browser> {
  const executablePath = chromiumPath();
  if (executablePath === undefined)
    throw new Error('Chromium is not installed (Debian: apt-get install chromium)');
  const args = [
    '--host-resolver-rules=MAP *.test 127.0.0.1',
    '--no-proxy-server',
    '--disable-gpu',
    '--disable-lcd-text',
  ];
  return chromium.launch({ executablePath, args });
}

/** Waits until `area` is visible and contains each of `texts`. */
export async function shows(area: Locator, ...texts: (string | RegExp)[]): Promise<void> {
  await texts
    .reduce((found, hasText) => found.filter({ hasText }), area)
    .first()
    .waitFor();
}

export const region = (page: Page, name: string): Locator => page.getByRole('region', { name, exact: true });

export const button = (area: Page | Locator, name: string): Locator =>
  area.getByRole('button', { name, exact: true });

/** Returns the first row of the tree that contains this name. */
export function treeRow(page: Page, name: string): Locator {
  return page
    .getByRole('treeitem')
    .filter({ has: page.getByText(name, { exact: true }) })
    .first();
}

export async function goTo(page: Page, screen: string): Promise<void> {
  await page.getByRole('navigation').getByRole('link', { name: screen }).click();
  await page.getByRole('heading', { level: 1, name: screen }).waitFor({ state: 'attached' });
}

/** Opens a key by its address, as a bookmark does. */
export async function openKey(page: Page, key: string): Promise<void> {
  // A page that is still loading would replace the address with that of its first screen.
  await page.getByRole('navigation').waitFor();
  await page.goto(new URL(`#/keys?${new URLSearchParams({ key })}`, page.url()).href);
  await shows(region(page, 'Open key').getByRole('heading'), key);
}

/** Types a command on the screen "Command line". Returns its entry as soon as it has a reply. */
export async function runCommand(page: Page, line: string): Promise<Locator> {
  const entries = page.locator('.entry');
  const entry = entries.nth(await entries.count());
  await button(page, 'Run').waitFor();
  await page.getByRole('combobox').fill(line);
  await page.keyboard.press('Enter');
  await entry.locator('.reply').first().waitFor();
  return entry;
}
