/** The requests that light clients and the command line send, and the replies of a real RESP server. */
import { connect } from 'node:net';
import { open } from 'holdfast';
import { freePort } from '../../../support/ports.ts';
import { until } from '../../../support/until.ts';
import type { Sample } from './sample.ts';

/** Inline commands, in order. `POSITION` stands for the last position that the change feed has returned. */
const REQUESTS = {
  hello: 'HELLO 0 SETNAME light',
  feedStart: 'HOLDFAST.CHANGES *',
  write: 'ZADD zset 1.5 a',
  feedPage: 'HOLDFAST.CHANGES * POSITION',
  types:
    'HSET hash f v\nHGETALL hash\nSADD set a\nSMEMBERS set\nZRANGE zset 0 -1 WITHSCORES\nGET none\nLPOP none 1',
  block: 'HOLDFAST.BLOCK 1 BZPOPMIN zset 0',
  unblock: 'HOLDFAST.BLOCK 2 BLPOP none 0\nHOLDFAST.UNBLOCK 2',
  watch: 'HOLDFAST.WATCH 3 hash\nMULTI\nHOLDFAST.UNWATCH 3 hash\nHLEN hash\nEXEC',
  status: 'HOLDFAST.STATUS',
  save: 'REPLCONF holdfast-save stale\nREPLCONF holdfast-save fresh\nREPLCONF holdfast-rdb-version 10',
  forward: 'HOLDFAST.FORWARD UNORDERED\nHOLDFAST.FORWARD GOODBYE',
};
const END = '$3\r\nend\r\n';
/** Positions are opaque, and longer than the keys above. */
const POSITION = /\$\d{2,}\r\n(.*)/g;

/** Removes ids, versions and measurements. */
function stablePart(name: string, reply: string): string {
  if (name === 'hello' || name === 'status') return reply.slice(0, 1);
  // The end of a wait can overtake other replies.
  if (name.endsWith('block')) return reply.replaceAll('+OK\r\n', '');
  return reply.replaceAll(POSITION, 'POSITION');
}

export const lightClient: Sample = {
  write: () => REQUESTS,
  async read(requests) {
    const port = await freePort();
    await using store = await open({ resp: { port } });
    let [received, position] = ['', ''];
    const socket = connect(port, '127.0.0.1').on('data', (bytes) => {
      received += bytes;
    });
    const replies: Record<string, string> = {};
    for (const [name, lines] of Object.entries(requests)) {
      socket.write(`${lines.replace('POSITION', position)}\n`);
      if (lines.includes('.BLOCK')) await until('the wait ends', async () => received.includes('('));
      socket.write('ECHO end\n');
      await until(`the reply to ${name} arrives`, async () => received.endsWith(END));
      position = [...received.matchAll(POSITION)].at(-1)?.[1] ?? position;
      replies[name] = stablePart(name, received.slice(0, -END.length));
      received = '';
    }
    const closing = store.close();
    await until('the server says goodbye', async () => received.endsWith('\n'));
    socket.destroy();
    await closing;
    return { ...replies, goodbye: received };
  },
};
