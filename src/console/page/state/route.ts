/** The screen and the open key are in the fragment, such as `#/keys?key=a`. So reloads and the back button work. */

import { acceptToken, tokenIn } from './token.ts';
import { Watched } from './watched.ts';

export interface Route {
  /** Empty until the page has chosen its first screen. */
  readonly screen: string;
  readonly query: URLSearchParams;
}

export const route = new Watched<Route>({ screen: '', query: new URLSearchParams() });

/** Returns the address of a screen, relative to the page. */
export function hrefOf(screen: string, query: Record<string, string> | URLSearchParams = {}): string {
  const text = String(new URLSearchParams(query));
  return `#/${screen}${text === '' ? '' : `?${text}`}`;
}

function readAddress(): void {
  const [, screen, query] = /^#\/([\w-]*)\??(.*)/.exec(location.hash) ?? [];
  if (screen !== undefined) {
    route.value = { screen, query: new URLSearchParams(query) };
    return;
  }
  const given = tokenIn(location.hash);
  if (given !== undefined) acceptToken(given);
  // The token must not stay in the address bar, where a screenshot or a copied link would reveal it. After a restart,
  // the user pastes the new link into a tab that is open. That changes only the fragment, and the screen stays.
  history.replaceState(null, '', hrefOf(route.value.screen, route.value.query));
}

/** Goes to an address from {@link hrefOf}. With `'replace'`, the back button skips the current address. */
export function navigate(href: string, how: 'push' | 'replace' = 'push'): void {
  if (href === location.hash) return;
  history[`${how}State`](null, '', href);
  readAddress();
}

export function followAddress(): void {
  addEventListener('hashchange', readAddress);
  readAddress();
}
