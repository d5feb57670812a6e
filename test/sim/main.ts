import { Command, InvalidArgumentError } from 'commander';
import { wholeNumber } from '../../src/cli/common/arguments.ts';
import { BREAKS, type Break, isBreak } from './breaks.ts';
import { FLAVOUR_NAMES, FLAVOURS, type Flavour, isFlavour } from './flavours.ts';
import { type Report, runSchedule } from './schedule.ts';
import { replayOf } from './search.ts';

const whole = wholeNumber(0, Number.MAX_SAFE_INTEGER);

function breakName(text: string): Break {
  if (isBreak(text)) return text;
  throw new InvalidArgumentError('see --list-breaks.');
}

function flavourName(text: string): Flavour {
  if (isFlavour(text)) return text;
  throw new InvalidArgumentError('see --help.');
}

function listOf<Row>(table: Readonly<Record<string, Row>>, textOf: (row: Row) => string): string {
  const width = Math.max(...Object.keys(table).map((name) => name.length));
  return Object.entries(table)
    .map(([name, row]) => `  ${name.padEnd(width)}  ${textOf(row)}`)
    .join('\n');
}

interface Options {
  readonly seconds?: number;
  readonly schedules?: number;
  readonly moves?: number;
  readonly seed?: number;
  readonly break?: Break;
  readonly flavour?: Flavour;
  readonly listBreaks?: true;
  readonly trace?: true;
}

const options = new Command('sim')
  .description('Runs simulated clusters, one seed after another, until time is up or a rule is violated.')
  .option('--seconds <n>', 'stop after so many seconds (10, or none if --schedules is given)', whole)
  .option('--schedules <n>', 'stop after so many schedules', whole)
  .option('--moves <n>', 'stop after this number of moves; use it with --flavour moves', whole)
  .option('--seed <n>', 'the first seed (default: random)', whole)
  .option('--flavour <name>', 'run only one of the flavours below (default: all, by weight)', flavourName)
  .option('--break <name>', 'break one rule on purpose', breakName)
  .option('--list-breaks', 'print the breaks, and exit')
  .option('--trace', 'print every step; meant for one schedule')
  .addHelpText('after', `\nFlavours:\n${listOf(FLAVOURS, ({ help }) => help)}`)
  .parse()
  .opts<Options>();

if (options.listBreaks) {
  // Pipes can be asynchronous, and `exit()` does not wait for them.
  await new Promise((resolve) => process.stdout.write(`${listOf(BREAKS, ({ text }) => text)}\n`, resolve));
  process.exit();
}

const { flavour, break: broken } = options;
const first = options.seed ?? Math.floor(Math.random() * 2 ** 31);
const schedulesMax = options.schedules ?? Number.POSITIVE_INFINITY;
const secondsMax =
  options.seconds ?? ((options.schedules ?? options.moves) === undefined ? 10 : Number.POSITIVE_INFINITY);
const began = performance.now();
const total = {
  schedules: 0,
  ms: 0,
  events: 0,
  elections: 0,
  calls: 0,
  writes: 0,
  leaseReads: 0,
  pageReads: 0,
  pipelined: 0,
  lentEntries: 0,
  laneEvents: 0,
  replaced: 0,
  promotions: 0,
  moves: 0,
  rollCalls: 0,
  restores: 0,
  recoveries: 0,
};
/** A search of all flavours also lists those that it has not reached. */
const counts = new Map((flavour ?? broken) ? [] : FLAVOUR_NAMES.map((name) => [name, 0]));
let saidAt = began;

function add(report: Report): void {
  counts.set(report.flavour, (counts.get(report.flavour) ?? 0) + 1);
  total.schedules++;
  total.ms += report.simulatedMs;
  total.events += report.events;
  total.elections += report.elections;
  total.calls += report.calls;
  total.writes += report.writes;
  total.leaseReads += report.leaseReads;
  total.pageReads += report.pageReads;
  total.pipelined += report.pipelined;
  total.lentEntries += report.lentEntries;
  total.laneEvents += report.laneEvents;
  total.rollCalls += report.rollCalls;
  total.restores += report.restores;
  total.recoveries += report.recoveries;
  total.promotions += report.promotions;
  total.moves += report.moves;
  total.replaced += report.replaced;
}

function status(): string {
  const seconds = (performance.now() - began) / 1_000;
  const hours = total.ms / 3_600_000;
  const { user, system } = process.cpuUsage();
  const coreHours = (user + system) / 3.6e9;
  return [
    `${total.schedules} schedules`,
    `${hours.toFixed(2)} simulated hours`,
    `${total.events} events`,
    `${total.elections} elections`,
    `${total.calls} calls`,
    `${total.writes} acknowledged writes`,
    `${total.leaseReads} reads under a read lease`,
    `${total.pageReads} reads through a commit page`,
    `${total.pipelined} pipelined commands`,
    `${total.lentEntries} entries applied during a loan`,
    `${total.laneEvents} lane events`,
    `${total.replaced} replaced peers`,
    `${total.promotions} promotions`,
    `${total.moves} moves`,
    `${total.rollCalls} roll calls`,
    `${total.restores} restores`,
    `${total.recoveries} recoveries`,
    `${seconds.toFixed(1)} s`,
    `${(hours / coreHours).toFixed(0)} simulated hours a core-hour`,
  ].join(', ');
}

function summary(): string {
  const flavours = [...counts].map(([name, count]) => `${name} ${count}`);
  return `${status()}\nsim: schedules per flavour: ${flavours.join(', ')}`;
}

console.log(
  `sim: first seed ${first}${options.break === undefined ? '' : `, broken: ${BREAKS[options.break].text}`}`,
);
const movesMax = options.moves ?? Number.POSITIVE_INFINITY;
while (
  total.schedules < schedulesMax &&
  total.moves < movesMax &&
  performance.now() - began < secondsMax * 1_000
) {
  const seed = first + total.schedules;
  const trace = options.trace === undefined ? undefined : (line: string) => console.log(line);
  const report = await runSchedule(seed, { broken, flavour, trace });
  add(report);
  if (report.failure !== undefined) {
    console.log(`seed ${seed}: ${report.failure.name}: ${report.failure.message}`);
    if (report.failure.name !== 'Violation') console.log(report.failure.stack);
    console.log(`replay: ${replayOf(report, { broken, flavour })}`);
    console.log(`sim: failed after ${summary()}`);
    process.exit(1);
  }
  if (performance.now() - saidAt > 10_000) {
    saidAt = performance.now();
    console.log(`sim: ${status()}`);
  }
}
if (total.writes === 0) {
  console.log(`sim: undecided after ${summary()}`);
  process.exit(1);
}
console.log(`sim: nothing found in ${summary()}`);
