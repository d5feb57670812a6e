/** Runs the command suites on a follower in a three-peer cluster, so calls go through the leader and the log. */
import { describe } from 'vitest';
import { describeCommands } from '../../commands/suite/index.js';
import { surfaceOf } from '../../commands/suite/subject.js';
import { TestCluster } from '../../support/cluster.js';

describe('a follower in a three-peer cluster', () => {
  describeCommands(async () => {
    const cluster = await TestCluster.open();
    const [follower] = await cluster.followers();
    if (follower === undefined) throw new Error('there is no follower');
    return {
      strings: surfaceOf(follower),
      buffers: surfaceOf(follower.bytes),
      close: () => cluster[Symbol.asyncDispose](),
    };
  });
});
