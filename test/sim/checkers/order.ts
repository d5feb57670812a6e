import { check } from './violation.ts';

const RULE = 'order of a connection';

/** An `RPUSH` of a unique element, or an `LLEN`, on a Redis connection. */
export interface Call {
  /** Describes the call in a violation. */
  readonly text: string;
  readonly list: string;
  /** Missing for a read. */
  readonly element?: string | undefined;
  readonly start: number;
  /** When the reply arrived, and the length of the list in it. Missing if the call has failed, or has no reply. */
  reply?: { readonly end: number; readonly length: number };
}

/** The final elements of each list. */
type Lists = ReadonlyMap<string, readonly string[]>;

/**
 * O1, O2: there must be one order of all calls, across all lists and shards, that agrees with each connection, with the
 * lengths in the replies, and with real time. Each of the first two requires some calls to precede others. So such an order
 * exists if these requirements have no cycle, and no call has to follow one that started after its end.
 */
export class ConnectionOrder {
  readonly #connections = new Map<string, Call[]>();

  /** The number of calls with a reply. */
  get answered(): number {
    return [...this.#connections.values()].flat().filter(({ reply }) => reply !== undefined).length;
  }

  /** Must be called in the order in which the connection sends its calls. */
  begin(connection: string, call: Call): Call {
    this.#connections.getOrInsert(connection, []).push(call);
    return call;
  }

  /** Each list must have passed `ListHistory.check`, and only these calls may have written to their lists. */
  check(lists: Lists): void {
    const elements = new Set([...lists.values()].flat());
    const tookEffect = ({ reply, element = '' }: Call) => reply !== undefined || elements.has(element);
    const connections = [...this.#connections.values()].map((calls) => calls.filter(tookEffect));
    const graph = new Precedence(connections.flat());
    for (const calls of connections) addConnection(graph, calls);
    for (const [list, calls] of Map.groupBy(connections.flat(), (call) => call.list))
      addList(graph, calls, lists.get(list) ?? []);
    graph.check();
  }
}

/** A write whose outcome is unknown follows the earlier calls, but can take effect after the later ones. */
function addConnection(graph: Precedence, calls: readonly Call[]): void {
  let answered: Call | undefined;
  for (const call of calls) {
    graph.add(answered, call);
    if (call.reply !== undefined) answered = call;
  }
}

/** A read of length n lies between push n and push n + 1. */
function addList(graph: Precedence, calls: readonly Call[], elements: readonly string[]): void {
  const byElement = new Map(calls.map((call) => [call.element, call]));
  const pushes = elements.map((element) => byElement.get(element));
  for (const [at, push] of pushes.entries()) graph.add(pushes[at - 1], push);
  for (const call of calls) {
    if (call.element !== undefined || call.reply === undefined) continue;
    graph.add(pushes[call.reply.length - 1], call);
    graph.add(call, pushes[call.reply.length]);
  }
}

interface Vertex {
  readonly call: Call;
  /** The calls that must precede this one, and have no place in the order yet. */
  readonly earlier: Set<Vertex>;
  readonly later: Set<Vertex>;
  /** Among this call and all that precede it, the one that started last. */
  lastStarted: Call;
}

/** Which calls must take effect before which others. */
class Precedence {
  readonly #vertices = new Map<Call | undefined, Vertex>();

  constructor(calls: readonly Call[]) {
    for (const call of calls)
      this.#vertices.set(call, { call, earlier: new Set(), later: new Set(), lastStarted: call });
  }

  /** Does nothing if one of the calls is missing. */
  add(earlier: Call | undefined, later: Call | undefined): void {
    const [from, to] = [this.#vertices.get(earlier), this.#vertices.get(later)];
    if (from === undefined || to === undefined) return;
    from.later.add(to);
    to.earlier.add(from);
  }

  /** Sorts the calls topologically (Kahn's algorithm). */
  check(): void {
    const vertices = [...this.#vertices.values()];
    const sorted = vertices.filter(({ earlier }) => earlier.size === 0);
    for (const vertex of sorted) {
      const { call, lastStarted } = vertex;
      const isInTime = call.reply === undefined || lastStarted.start <= call.reply.end;
      check(isInTime, RULE, () => `${describe(call)} must follow the later call ${describe(lastStarted)}`);
      for (const next of vertex.later) {
        if (lastStarted.start > next.lastStarted.start) next.lastStarted = lastStarted;
        next.earlier.delete(vertex);
        if (next.earlier.size === 0) sorted.push(next);
      }
    }
    const stuck = vertices.find(({ earlier }) => earlier.size > 0);
    check(stuck === undefined, RULE, () => `each call must follow the next one: ${cycleBefore(stuck)}`);
  }
}

const describe = ({ text, reply }: Call): string => `${text} (${reply?.length ?? 'no reply'})`;

/** Each vertex that could not be sorted has a predecessor that could not either, so the walk ends in a cycle. */
function cycleBefore(stuck: Vertex | undefined): string {
  const path: Vertex[] = [];
  let vertex = stuck as Vertex;
  while (!path.includes(vertex)) {
    path.push(vertex);
    [vertex = vertex] = vertex.earlier;
  }
  return [...path.slice(path.indexOf(vertex)), vertex].map(({ call }) => describe(call)).join(', ');
}
