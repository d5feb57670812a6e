import type { Store } from '../../../dist/index.js';

export const RECORD: URL;
export function resultsOf(store: Store): AsyncGenerator<{ name: string; reply: string; line: string }>;
export function checkDigests(store: Store): Promise<number>;
