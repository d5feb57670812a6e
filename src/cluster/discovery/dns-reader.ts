/**
 * Reads the addresses of all processes from DNS.
 *
 * `dns.lookup` is of no use here. If the query for A records succeeds and that for AAAA records times out, it returns
 * half of the list as a success. It also cannot be cancelled, so a silent name server would occupy the thread pool of
 * the application, and delay the exit of its process. The `Resolver` of c-ares has neither problem, but it ignores
 * `/etc/hosts` and the search domains, which Kubernetes needs. So this file applies them.
 */
import { Resolver } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { HoldfastError } from '../../base/errors.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import { formatAddress } from '../../net/address.ts';
import type { PeerSource } from '../../options/discovery.ts';
import { NAME_FILES } from '../../platform/system.ts';
import { ADDRESSES_MAX, type AddressReader, EmptyListError } from './addresses.ts';

/** Where names are looked up. */
export interface NameService {
  readonly hostsFile: string;
  /** Path of `resolv.conf`. Only its `search`, `domain` and `options ndots` settings are used. */
  readonly resolvConf?: string | undefined;
  /** As for `dns.setServers`. Default: the name servers of the system. */
  readonly servers?: readonly string[];
}

/** The retry waits twice as long as the first try. With the c-ares defaults, one query could take over a minute. */
const QUERY_OPTIONS = { timeout: 1_500, tries: 2 } as const;
/** The name server has replied that there is no such name, or no such record. */
const NO_RECORDS: ReadonlySet<unknown> = new Set(['ENOTFOUND', 'ENODATA']);
/** The name server has replied that it cannot answer for the domain. */
const NOT_SERVED: ReadonlySet<unknown> = new Set(['ESERVFAIL', 'EREFUSED']);

/** Returns the reader of a DNS name with a port, or of an SRV name. */
export function dnsReader(
  source: Extract<PeerSource, { kind: 'host' | 'srv' }>,
  service: NameService = NAME_FILES,
): AddressReader {
  return {
    label: `the DNS name ${source.kind === 'srv' ? source.name : source.host}`,
    async read(signal) {
      const [hosts, resolvConf] = await Promise.all([
        linesOf(service.hostsFile, signal),
        service.resolvConf === undefined ? [] : linesOf(service.resolvConf, signal),
      ]);
      signal.throwIfAborted();
      // A new resolver has no cache, and notices a change of the name servers.
      const resolver = new Resolver(QUERY_OPTIONS);
      if (service.servers !== undefined) resolver.setServers(service.servers);
      const cancel = () => resolver.cancel();
      signal.addEventListener('abort', cancel);
      const lookup = new Lookup(resolver, hosts, resolvConf);
      try {
        return await (source.kind === 'srv'
          ? lookup.service(source.name)
          : lookup.host(source.host, source.port));
      } finally {
        signal.removeEventListener('abort', cancel);
        // After a failure, the queries for other targets can still be running.
        cancel();
      }
    },
  };
}

/** Some name servers always fail queries for one address family. Retries cannot help, so suggest a workaround. */
function partialAnswer(cause: unknown): Error {
  const problem = `${messageOf(cause)}, so the list of addresses may be incomplete`;
  const hasIpv4Failed = (cause as NodeJS.ErrnoException).syscall === 'queryA';
  const [resolve, address] = hasIpv4Failed
    ? ['resolve6', "'[' + ip + ']:7600'"]
    : ['resolve4', "ip + ':7600'"];
  const example = `async () => (await dns.promises.${resolve}(name)).map((ip) => ${address})`;
  const advice = `If the name server always fails this query, repair it, or pass a function as peers that uses only the other address family, such as ${example}`;
  return new HoldfastError('IO', `${problem}. ${advice}`, { cause });
}

/** Returns the words of each line of a file, without comments. A missing file has none. */
async function linesOf(path: string, signal: AbortSignal): Promise<string[][]> {
  const text = await readFile(path, { encoding: 'utf8', signal }).catch((error) => {
    if (codeOf(error) === 'ENOENT') return '';
    throw error;
  });
  return text.split('\n').map((line) =>
    line
      .replace(/[#;].*/, '')
      .trim()
      .split(/\s+/),
  );
}

/** The DNS queries for one lookup of the peer list. */
class Lookup {
  readonly #resolver: Resolver;
  readonly #hosts: readonly string[][];
  readonly #domains: readonly string[];
  /** A name with at least this many dots is tried as is before the search domains, and other names after them. */
  readonly #ndots: number;

  constructor(resolver: Resolver, hosts: readonly string[][], resolvConf: readonly string[][]) {
    this.#resolver = resolver;
    this.#hosts = hosts;
    const search = resolvConf.findLast(([keyword]) => keyword === 'search' || keyword === 'domain');
    this.#domains = search?.slice(1).filter((domain) => domain !== '.') ?? [];
    const options = resolvConf.filter(([keyword]) => keyword === 'options').flat();
    this.#ndots = Number(options.findLast((word) => /^ndots:\d+$/.test(word))?.split(':')[1] ?? 1);
  }

  /** Returns each IP address of `name` with `port`. */
  async host(name: string, port: number): Promise<string[]> {
    const bare = name.toLowerCase().replace(/\.$/, '');
    const inFile = this.#hosts
      .filter(([ip = '', ...names]) => isIP(ip) !== 0 && names.some((one) => one.toLowerCase() === bare))
      .map(([ip = '']) => ip);
    const queries = (full: string) => [this.#resolver.resolve4(full), this.#resolver.resolve6(full)];
    const ips = inFile.length > 0 ? inFile : await this.#search(name, queries);
    return ips.map((host) => formatAddress({ host, port }));
  }

  /**
   * Returns the addresses of all targets of the SRV records, whatever their priority. Rejects if one target has none.
   */
  async service(name: string): Promise<string[]> {
    const targets = await this.#search(name, (full) => [this.#resolver.resolveSrv(full)]);
    if (targets.length > ADDRESSES_MAX)
      throw new HoldfastError(
        'IO',
        `it has ${targets.length} targets, but at most ${ADDRESSES_MAX} are allowed`,
      );
    return (await Promise.all(targets.map((target) => this.host(`${target.name}.`, target.port)))).flat();
  }

  /**
   * Tries `name` as is and with each search domain, and returns the first records found. Like glibc's resolver, moves
   * on if the name server refuses a domain, but rejects on a timeout. Also rejects if one query for a name returns
   * records and another fails, because the result would be incomplete.
   */
  async #search<T>(name: string, queries: (full: string) => Promise<T[]>[]): Promise<T[]> {
    let refusal: unknown;
    for (const full of this.#fullNames(name)) {
      // Catch-all: only the resolver runs here, and its errors are examined below.
      const results = await Promise.allSettled(queries(full));
      const records = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
      const errors = results.flatMap((result) =>
        result.status === 'rejected' && !NO_RECORDS.has(codeOf(result.reason)) ? [result.reason] : [],
      );
      if (records.length > 0 && errors.length > 0) throw partialAnswer(errors[0]);
      const fatal = errors.find((error) => !NOT_SERVED.has(codeOf(error)));
      if (fatal !== undefined) throw fatal;
      if (records.length > 0) return records;
      refusal ??= errors[0];
    }
    throw refusal ?? new EmptyListError(`${name.replace(/\.$/, '')} has no records`);
  }

  #fullNames(name: string): string[] {
    if (name.endsWith('.')) return [name];
    const searched = this.#domains.map((domain) => `${name}.${domain}`);
    return name.split('.').length > this.#ndots ? [name, ...searched] : [...searched, name];
  }
}
