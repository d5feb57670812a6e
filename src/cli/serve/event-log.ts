/** The log of `holdfast serve`. */

import { printableJson } from '../../base/printable.ts';
import { isRewordedOnOneMachine } from '../../status/event-texts.ts';
import type { Logger } from '../../status/events.ts';
import type { PeerStatus } from '../../status/status.ts';
import { printLine } from '../common/output.ts';

/** The details of an event. */
export type Fields = Readonly<Record<string, unknown>>;
/** Reports an event. The default level is `info`. Except in JSON, a `sentence` is printed instead of the fields. */
export type Log = (event: string, fields: Fields, level?: keyof Logger, sentence?: string) => void;

/** Returns a log that prints a line for each event. */
export function printingLog(json: boolean): Log {
  return (event, fields, level = 'info', sentence = undefined) => {
    const time = new Date().toISOString();
    printLine(
      json
        ? printableJson({ time, level, event, ...fields })
        : `${time} ${sentence ?? eventText(event, fields)}`,
    );
  };
}

/** Returns the option `logger` that passes all events of a store to `log`. */
export function loggerOf(log: Log, isOneMachine: boolean): Logger {
  const at =
    (level: keyof Logger) =>
    ({ store: _, event, ...fields }: Fields, line: string): void => {
      // A missing value, such as the leader, is a fact that the line has to show. But a move
      // that only adds or drops a copy has one end, and `from=none` would read like the name of a member.
      const absent = event === 'move' ? undefined : null;
      const shown = Object.entries(fields).map(([name, value]) => [name, value ?? absent]);
      const sentence = isOneMachine && isRewordedOnOneMachine(String(event)) ? line : undefined;
      log(String(event), Object.fromEntries(shown), level, sentence);
    };
  return { info: at('info'), warn: at('warn'), error: at('error') };
}

/** Returns an event as a single line of `name=value` words. */
export function eventText(event: string, fields: Fields): string {
  // The reason of the event `waiting` contains the errors already.
  const all = { ...fields, errors: 'reason' in fields ? undefined : errorsOf(fields.missing) };
  const given = Object.entries(all).filter(([, value]) => value !== undefined);
  return [event, ...given.map(([name, value]) => `${name}=${quoted(textOf(value))}`)].join(' ');
}

/** Returns why the missing peers are not connected, or `undefined` if no reason is known. */
function errorsOf(missing: unknown): string | undefined {
  const peers: readonly PeerStatus[] = Array.isArray(missing) ? missing : [];
  return peers.flatMap(({ error }) => error ?? []).join('; ') || undefined;
}

function textOf(value: unknown): string {
  if (value === null) return 'none';
  if (Array.isArray(value)) return value.map(textOf).join();
  if (typeof value !== 'object') return String(value);
  return 'name' in value ? String(value.name) : JSON.stringify(value);
}

/** Other processes choose some of the texts. They must not be able to add a line. */
const quoted = (text: string): string => (/[\s"\p{Cc}]/u.test(text) ? printableJson(text) : text);
