/** Light or dark. The page follows the system until the user chooses the other theme. */

import { saved } from './saved.ts';
import { useWatched, Watched } from './watched.ts';

type Theme = 'light' | 'dark';

const choice = saved('localStorage', 'theme');
const prefersDark = matchMedia('(prefers-color-scheme: dark)');
const systemTheme = (): Theme => (prefersDark.matches ? 'dark' : 'light');
const theme = new Watched(systemTheme());

function apply(): void {
  const chosen = choice.read();
  const next = chosen === 'light' || chosen === 'dark' ? chosen : systemTheme();
  document.documentElement.dataset.theme = next;
  theme.value = next;
}

prefersDark.addEventListener('change', apply);
apply();

export const useTheme = (): Theme => useWatched(theme);

/** Switches to the other theme. If that is the theme of the system, the page follows the system again. */
export function switchTheme(): void {
  const next = theme.value === 'dark' ? 'light' : 'dark';
  choice.write(next === systemTheme() ? 'system' : next);
  apply();
}
