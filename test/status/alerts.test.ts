/** The alerts for Prometheus must agree with the table of problems, from which the console and `holdfast status` judge. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { PROBLEM_NAMES, PROBLEMS, pageOf, THRESHOLDS } from '../../src/status/problems.ts';
import { ROOT } from '../support/markdown.ts';

/** These need the history of a metric, or an observer that outlives the process. */
const ONLY_ALERTS = ['Down', 'MovesStuck', 'SlowCommits', 'SlowDisk'];

const rules = new Map(
  readFileSync(`${ROOT}docs/operations/alerts.yml`, 'utf8')
    .split('- alert: Holdfast')
    .slice(1)
    .map((rule) => [rule.slice(0, rule.indexOf('\n')), rule]),
);
const withAlert = PROBLEM_NAMES.filter((name) => !('page' in PROBLEMS[name]));

test('each problem has an alert or a page of its own, and each alert is a problem', () => {
  expect([...rules.keys()].sort()).toEqual([...withAlert, ...ONLY_ALERTS].sort());
});

test.each(withAlert)('the alert for %s has the severity and the page of the problem', (name) => {
  const severity = PROBLEMS[name].severity === 'error' ? /severity: critical/ : /severity: (warning|info)/;
  expect(rules.get(name)).toMatch(severity);
  expect(rules.get(name)).toContain(`runbook: ${pageOf(name)}\n`);
});

test.each([
  ['ReplicationLag', `holdfast_staleness_seconds > ${THRESHOLDS.stalenessMs / 1_000} `],
  ['MemoryHigh', `) > ${THRESHOLDS.memoryShare}\n`],
  ['BackupOverdue', `> ${THRESHOLDS.backupIntervals} * holdfast_backup_interval_seconds`],
  ['FrequentElections', `[${THRESHOLDS.failoversWithinMs / 60_000}m])) > ${THRESHOLDS.failovers}\n`],
  ['CertificateExpiring', `< ${THRESHOLDS.certificateLeftMs / 86_400_000} * 86400\n`],
])('the alert for %s has the threshold of the problem', (name, condition) => {
  expect(rules.get(name)).toContain(condition);
});
