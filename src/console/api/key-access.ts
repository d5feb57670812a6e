/** Chooses how the console reaches the keys of a store that has data in this process. */
import type { Cluster, LocalData } from '../../engine/engine.js';
import type { Access } from '../access.js';
import type { Connection } from '../connection.js';
import { heavyReadRefusal } from '../keys/heavy-reads.js';
import type { KeyRules } from '../keys/key-rules.js';
import { LocalSource } from '../keys/local-source.js';
import type { KeySource } from '../keys/source.js';
import { PartialModeSource } from '../partial/partial-source.js';
import { partialModeReadRefusal } from '../partial/read-estimate.js';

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
