/** Generates the last sections of `docs/guides/redis-clients.md`. */
import { readFileSync } from 'node:fs';
import type { Library } from './library.ts';

const HEADING = '### Tested versions\n';

/** Returns the version of an installed package. */
export function versionOf(name: string): string {
  return JSON.parse(readFileSync(new URL(`node_modules/${name}/package.json`, import.meta.url), 'utf8'))
    .version;
}

/** Returns `page` with the current libraries and deployments. */
export function updatePage(
  page: string,
  libraries: readonly Library[],
  deployments: readonly string[],
): string {
  return [
    page.split(HEADING)[0] + HEADING,
    '| Library | Version | Connection | Tests |',
    '|---|---|---|---|',
    ...libraries.map(
      ({ name, version = versionOf(name), connection, cases }) =>
        `| ${name} | ${version} | \`${connection}\` | ${Object.keys(cases).join('; ')} |`,
    ),
    '\nEvery test runs against:\n',
    ...deployments.map((name) => `- ${name}`),
    '\n### Known differences\n',
    ...libraries.flatMap(({ name, differences = [] }) => differences.map((text) => `- **${name}**: ${text}`)),
    '',
  ].join('\n');
}
