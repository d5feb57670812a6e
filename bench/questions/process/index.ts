/** The questions about a store in one process. */
import type { Question } from '../../harness/question.ts';
import { calls } from './calls.ts';
import { eventLoop } from './event-loop.ts';
import { files } from './files.ts';
import { growth } from './growth.ts';
import { memory } from './memory.ts';

/** In the order of the report. */
export const processQuestions: readonly Question[] = [calls, memory, files, growth, eventLoop];
