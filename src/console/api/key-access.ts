/** Chooses how the console reaches the keys of a store that has data in this process. */
import type { Cluster, LocalData } from '../../engine/engine.ts';
import type { Access } from '../access.ts';
import type { Connection } from '../connection.ts';
import { heavyReadRefusal } from '../keys/heavy-reads.ts';
import type { KeyRules } from '../keys/key-rules.ts';
import { LocalSource } from '../keys/local-source.ts';
import type { KeySource } from '../keys/source.ts';
import { PartialModeSource } from '../partial/partial-source.ts';
import { partialModeReadRefusal } from '../partial/read-estimate.ts';

interface KeyAccess {
  /** `connect` returns a connection with all permissions. */
  source(rules: KeyRules, connect: () => Promise<Connection>): Promise<KeySource>;
  /** Returns the text of an error if a request reads too much of the keys in this process. */
  estimateHere(argv: Buffer[], databases: number[]): string | undefined;
  /** The same for the keys of other processes. */
  estimateElsewhere(
    argv: Buffer[],
    databases: number[],
    access: Access,
    signal: AbortSignal,
  ): Promise<string | undefined>;
}

export function keyAccessOf({ keyspaces }: LocalData, cluster: Cluster | undefined): KeyAccess {
  if (cluster?.copies === undefined)
    return {
      source: async (rules) => new LocalSource(keyspaces, rules),
      estimateHere: (argv, databases) =>
        databases.map((db) => heavyReadRefusal(argv, db, keyspaces)).find(Boolean),
      estimateElsewhere: async () => undefined,
    };
  return {
    source: async (rules, connect) => new PartialModeSource(await connect(), rules),
    estimateHere: () => undefined,
    estimateElsewhere: (...request) => partialModeReadRefusal(keyspaces, ...request),
  };
}
