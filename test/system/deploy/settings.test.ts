/** The files of `deploy` and the alert rules against the command line and the pages of `docs/operations`. */
import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import { expect, test } from 'vitest';
import { SECRET_VARIABLES } from '../../../src/cli/common/arguments.ts';
import { program } from '../../../src/cli/program.ts';
import { ROOT } from '../../support/markdown.ts';

const FILES = [
  ...['systemd/holdfast.service', 'systemd/holdfast.env', 'docker/Dockerfile', 'docker/compose.yaml'],
  ...[
    'kubernetes/holdfast.yaml',
    'kubernetes/autoscaled.yaml',
    'kubernetes/recover.yaml',
    'node/ecosystem.config.cjs',
  ],
].map((path) => `deploy/${path}`);
const APPLICATION = [
  'examples/service/kubernetes.yaml',
  ...['one-machine', 'named-peers', 'identical-processes'].map((name) => `docs/deploy/${name}.md`),
];
const GUIDES = ['docs/reference/deployment.md', 'docs/operations/recovery.md'];
const ALERTS = 'docs/operations/monitoring.md';

const read = (path: string): string => readFileSync(ROOT + path, 'utf8');
const commands = program().commands;
const optionsOf = (name: string): Command['options'] =>
  commands.find((command) => command.name() === name)?.options ?? [];

test.each([...FILES, ...APPLICATION, ...GUIDES, ALERTS])(
  '%s has only variables and flags that exist',
  (path) => {
    const known = [...Object.values(SECRET_VARIABLES), ...optionsOf('serve').map(({ envVar }) => envVar)];
    // The codes of warnings have the same prefix.
    const variables = read(path).match(/(?<!the code `)\bHOLDFAST_\w+/g) ?? [];
    const calls = [...read(path).matchAll(/(?:holdfast,? |\[["']?|')(serve|status|recover)\b([^&`\n]*)/g)];
    const unknownFlags = calls.flatMap(([, name = '', rest = '']) =>
      (rest.match(/--[\w-]+/g) ?? []).filter((flag) => optionsOf(name).every(({ long }) => long !== flag)),
    );
    expect(variables.length + calls.length).toBeGreaterThan(0);
    expect([...variables.filter((name) => !known.includes(name)), ...unknownFlags]).toEqual([]);
  },
);

test('each alert has a section, and a link to it', () => {
  const rules = read('docs/operations/alerts.yml');
  const alerts = rules.match(/(?<=- alert: )\w+/g) ?? [];
  expect(alerts.length).toBeGreaterThan(10);
  expect(read(ALERTS).match(/(?<=^### )Holdfast\w+$/gm)).toEqual(alerts);
  expect(rules.match(/(?<=runbook: ).*/g)).toEqual(alerts.map((name) => `${ALERTS}#${name.toLowerCase()}`));
});

test('the pages name only panels that the dashboard has', () => {
  const text = [...GUIDES, ALERTS].map(read).join('\n');
  const prose = text.replaceAll(/^```.*?^```$/gms, '');
  const panels = prose.match(/"[A-Z][\w ]+"/g) ?? [];
  expect(panels.length).toBeGreaterThan(5);
  expect(
    panels.filter((title) => !read('docs/operations/grafana-dashboard.json').includes(`"title": ${title}`)),
  ).toEqual([]);
});
