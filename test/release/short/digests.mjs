/**
 * Checks that a store has the recorded results for the requests of `corpus.mjs`. Peers whose platforms all pass this check
 * can form one cluster. The file needs no test runner, so it runs wherever the package is installed.
 */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { PREFIX, RECORDED, UNRECORDED } from './corpus.mjs';

/** Has a line for each request: the digest of its result, and its name. `test/release/versions/digests.test.ts` writes it. */
export const RECORD = new URL('digests.json', import.meta.url);

const keysOf = ({ argv }) => [...new Set(argv.filter((word) => word.startsWith(PREFIX)))];

/** Returns the values of a reply in their order, with one character for each byte of a string. */
function textOf(reply) {
  if (Buffer.isBuffer(reply)) return JSON.stringify(reply.toString('latin1'));
  return reply?.values ? [...reply].map(textOf).join() : String(reply);
}

/** Returns the reply as text. Of an error, only the first word counts, so that its wording can change. */
async function replyTo(store, { name, argv, error: expected }) {
  try {
    return textOf(await store.bytes.call(...argv));
  } catch (error) {
    const [word] = error.message.split(' ');
    if (argv[0] === 'EVAL' ? word === expected : word === 'ERR') return word;
    throw new Error(`The request "${name}" of the corpus has failed: ${error.message}`, { cause: error });
  }
}

/**
 * Runs the recorded requests on keys that it removes first. Yields the reply of each, and its line for the record, whose
 * digest also covers the exact encodings of the request's keys.
 */
export async function* resultsOf(store) {
  await store.call('DEL', ...new Set([...RECORDED, ...UNRECORDED].flatMap(keysOf)));
  for (const request of RECORDED) {
    const reply = await replyTo(store, request);
    const values = await Promise.all(keysOf(request).map((key) => store.bytes.call('DUMP', key)));
    const digest = createHash('sha256').update(reply).update(textOf(values)).digest('hex');
    yield { name: request.name, reply, line: `${digest.slice(0, 16)} ${request.name}` };
  }
}

/**
 * Runs the corpus on a store from `open()`, and resolves with the number of requests. Rejects at the first one whose reply
 * or keys differ from the record. The keys remain, so the caller can compare the digests of peers afterwards.
 */
export async function checkDigests(store) {
  const record = JSON.parse(readFileSync(RECORD, 'utf8')).values();
  for await (const { name, reply, line } of resultsOf(store)) {
    if (line === record.next().value) continue;
    throw new Error(
      `The request "${name}" of the corpus has another reply or stores another value on ${process.platform} ` +
        `${process.arch} than in the record, so peers on this platform would diverge. The reply begins: ${reply.slice(0, 2000)}`,
    );
  }
  for (const request of UNRECORDED) await replyTo(store, request);
  return RECORDED.length + UNRECORDED.length;
}
