import { native } from '../native/addon.ts';
import { step } from './corrupt.ts';
import { FACT, FactReader } from './facts.ts';
import { openSource, type RdbSource } from './source.ts';

/** The longest string of Redis. No value is read here, so this only keeps the parser from refusing a field. */
const VALUE_BYTES_MAX = 512 * 1024 * 1024;

/**
 * Returns the AUX fields that precede the first key of a file.
 *
 * @throws HoldfastError `CORRUPT`; `NOT_SUPPORTED` for a later RDB version; `IO`.
 */
export async function readAuxFields(source: RdbSource): Promise<Map<string, string>> {
  const fields = new Map<string, string>();
  const tool = new native.RdbFacts(VALUE_BYTES_MAX, true);
  const { name, chunks } = await openSource(source);
  for await (const chunk of chunks) {
    step(name, tool, () => tool.push(chunk));
    for (const facts = new FactReader(tool.take()); !facts.isAtEnd;) {
      const tag = facts.u8();
      if (tag === FACT.aux) fields.set(facts.text(), facts.text());
      else if (tag === FACT.header) facts.header();
      else return fields;
    }
  }
  // The file ends within its fields, so this throws.
  step(name, tool, () => tool.finish());
  return fields;
}
