/** `SLOWLOG` and `LATENCY`. The supervisor of each connection records the times. */
import { type CommandStatistics, native, type ReplyEncoding } from '../../native/addon.ts';
import { array, bulk, error, integer, map, OK, record, verbatim } from '../../resp/codec/encode.ts';
import type { Client, ServerContext } from '../client.ts';
import { type CommandTable, excerpt, integerOf, nameOf, wrongSubcommand } from '../command.ts';
import { activityId, commandStatistics } from '../statistics.ts';

/** The only event of the latency monitor. */
const EVENT = 'command';
const ENTRIES_DEFAULT = 10;
const BAR_COLUMNS = 50;

const activityOf = (server: ServerContext) => native.activity(activityId(server));

function slowEntries(argv: readonly Buffer[], _: Client, server: ServerContext): string {
  if (argv.length > 3) return wrongSubcommand(argv);
  const count = argv.length === 2 ? ENTRIES_DEFAULT : Number(integerOf(argv[2]));
  if (!(count >= -1)) return error('ERR count should be greater than or equal to -1');
  const entries = native.slowLog(activityId(server), count === -1 ? Number.POSITIVE_INFINITY : count);
  return array(
    entries.map(({ id, atSeconds, micros, argv: request, client }) => {
      const space = client.lastIndexOf(' ');
      return array([
        ...[id, atSeconds, micros].map(integer),
        array(request.map((argument) => bulk(Buffer.from(argument, 'latin1')))),
        ...[client.slice(0, space), client.slice(space + 1)].map(bulk),
      ]);
    }),
  );
}

function resetSlowLog(_: readonly Buffer[], __: Client, server: ServerContext): string {
  native.resetActivity(activityId(server), 'slowLog');
  return OK;
}

/** The subcommands of `SLOWLOG`. */
export const SLOWLOG: CommandTable = {
  GET: slowEntries,
  LEN: (_, __, server) => integer(activityOf(server).slowLogLength),
  RESET: resetSlowLog,
};

function latest(_: readonly Buffer[], __: Client, server: ServerContext): string {
  const { spikes, worstSpikeMs } = activityOf(server);
  return array(
    spikes.slice(-1).map((spike) => array([bulk(EVENT), ...[...spike, worstSpikeMs].map(integer)])),
  );
}

function history([, , event]: readonly Buffer[], _: Client, server: ServerContext): string {
  const spikes = excerpt(event) === EVENT ? activityOf(server).spikes : [];
  return array(spikes.map((spike) => array(spike.map(integer))));
}

function resetSpikes([, , ...events]: readonly Buffer[], _: Client, server: ServerContext): string {
  const isSelected = events.length === 0 || events.map(excerpt).includes(EVENT);
  if (!isSelected || activityOf(server).spikes.length === 0) return integer(0);
  native.resetActivity(activityId(server), 'spikes');
  return integer(1);
}

function graph([, , event]: readonly Buffer[], { protocol }: Client, server: ServerContext): string {
  const { spikes, worstSpikeMs } = activityOf(server);
  if (excerpt(event) !== EVENT || spikes.length === 0) {
    return error(`ERR No samples available for event '${excerpt(event)}'`);
  }
  const times = spikes.map(([, ms]) => ms);
  const high = Math.max(...times);
  const low = Math.min(...times);
  const bars = spikes.map(([atSeconds, ms]) => {
    const bar = '#'.repeat(Math.ceil((BAR_COLUMNS * ms) / high));
    return `${new Date(atSeconds * 1000).toISOString()} ${bar} ${ms} ms\n`;
  });
  const title = `${EVENT} - high ${high} ms, low ${low} ms (all time high ${worstSpikeMs} ms)`;
  return verbatim(`${title}\n${bars.join('')}`, protocol);
}

function diagnosis(server: ServerContext): string {
  const { spikes, worstSpikeMs } = activityOf(server);
  const { spikeMs } = native.slowThresholds(activityId(server));
  if (spikes.length > 0) {
    const advice = 'SLOWLOG GET lists the commands. Write latency includes the disk and the other peers.';
    return `Recent spikes: ${spikes.length}. The longest took ${worstSpikeMs} ms.\n${advice}\n`;
  }
  if (spikeMs > 0) return `No command has taken ${spikeMs} ms or more.\n`;
  return 'The latency monitor is off. Start it with CONFIG SET latency-monitor-threshold <milliseconds>.\n';
}

/** Each bucket is a power of two, and includes the calls of the smaller ones. */
function cumulative({ calls, histogram }: CommandStatistics, protocol: ReplyEncoding): string {
  const buckets = new Map<string, string>();
  let seen = 0;
  for (const [micros, count] of histogram) {
    seen += count;
    buckets.set(integer(2 ** Math.ceil(Math.log2(Math.max(micros, 1)))), integer(seen));
  }
  return record({ calls: integer(calls), histogram_usec: map([...buckets], protocol) }, protocol);
}

function histograms(argv: readonly Buffer[], { protocol }: Client, server: ServerContext): string {
  const names = new Set(argv.slice(2).map((name) => nameOf(name).toLowerCase()));
  const isSelected = (name: string) =>
    names.size === 0 || names.has(name) || names.has(name.replace(/\|.*/, ''));
  const selected = commandStatistics(server).filter(({ name, calls }) => calls > 0 && isSelected(name));
  return map(
    selected.map((command) => [bulk(command.name), cumulative(command, protocol)]),
    protocol,
  );
}

/** The subcommands of `LATENCY`. */
export const LATENCY: CommandTable = {
  LATEST: latest,
  HISTORY: history,
  RESET: resetSpikes,
  GRAPH: graph,
  DOCTOR: (_, { protocol }, server) => verbatim(diagnosis(server), protocol),
  HISTOGRAM: histograms,
};
