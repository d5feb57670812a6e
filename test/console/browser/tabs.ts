/** One browser for the tests of a file, a new profile for each test, and the check of accessibility. */
import { AxeBuilder } from '@axe-core/playwright';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';
import { chromiumPath } from '../../support/chromium.ts';
import { IS_LONG } from '../../support/effort.ts';
import { launch, STEP_MS, WIDE } from './browser.ts';

/** The options for a `describe` of tests in the browser. */
export const IN_BROWSER = { skip: chromiumPath() === undefined, timeout: 4 * STEP_MS };

/** The options for `expect.poll`. */
export const POLL = { timeout: STEP_MS };

/** A tab, and the exceptions and the violations of the content security policy that have occurred in it. */
export type Tab = Page & { readonly defects: string[] };

/** Returns a function that opens a tab. A test fails if it leaves any `defects` in its tab. */
export function useBrowser(): (url: string, options?: BrowserContextOptions) => Promise<Tab> {
  let browser: Browser;
  beforeAll(async () => {
    browser = await launch();
  }, STEP_MS);
  afterAll(() => browser?.close(), STEP_MS);
  return async (url, options) => {
    const context = await browser.newContext({ viewport: WIDE, reducedMotion: 'reduce', ...options });
    context.setDefaultTimeout(STEP_MS);
    const page = await context.newPage();
    const defects: string[] = [];
    page.on('pageerror', (error) => defects.push(String(error)));
    page.on('console', (line) => /Content Security Policy/.test(line.text()) && defects.push(line.text()));
    onTestFinished(async ({ task }) => {
      if (task.result?.state === 'fail') console.error(`The page shows:\n${await page.innerText('body')}`);
      await context.close();
      expect(defects).toEqual([]);
    }, STEP_MS);
    await page.goto(url);
    return Object.assign(page, { defects });
  };
}

async function violations(axe: AxeBuilder): Promise<string[]> {
  // The other mode opens a second tab for each check, which only pages with frames need.
  const found = (await axe.setLegacyMode().analyze()).violations;
  return found.flatMap(({ id, nodes }) =>
    nodes.map(({ html, failureSummary }) => `${id}: ${html} ${failureSummary}`),
  );
}

/** Runs all rules of axe in the light theme. The dark theme differs only in its colours, so it gets their rule, in long runs. */
export async function expectAccessible(page: Page): Promise<void> {
  const useTheme = async (colorScheme: 'light' | 'dark') => {
    await page.emulateMedia({ colorScheme });
    await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
  };
  const checkDark = async () => {
    await useTheme('dark');
    return violations(new AxeBuilder({ page }).withRules('color-contrast'));
  };
  const dark = IS_LONG ? await checkDark() : [];
  await useTheme('light');
  const light = await violations(new AxeBuilder({ page }));
  expect({ light, dark }).toEqual({ light: [], dark: [] });
}
