/** The secret that each request carries. It is kept for the tab only, so it survives a reload and then disappears. */
import { TOKEN_PARAMETER } from '../../protocol.ts';
import { saved } from './saved.ts';
import { Watched } from './watched.ts';

const stored = saved('sessionStorage', 'token');

/** Empty if there is none. A console that an application has mounted needs none. */
export const token = new Watched(stored.read() ?? '');
token.listen(stored.write);

/** Returns the token in a URL of the console, or in its fragment. */
export function tokenIn(address: string): string | undefined {
  return new URLSearchParams(address.slice(address.indexOf('#') + 1)).get(TOKEN_PARAMETER) ?? undefined;
}

/** Uses a new token. A header cannot carry other characters, and `fetch` would throw as if the network had failed. */
export function acceptToken(text: string): void {
  token.value = text.trim().replaceAll(/[^ -~]/g, '?');
}
