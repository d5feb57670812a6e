/** The questions about a store in one process. */
import type { Question } from '../../harness/question.js';
import { calls } from './calls.js';
import { eventLoop } from './event-loop.js';
import { files } from './files.js';
import { growth } from './growth.js';
import { memory } from './memory.js';

/** In the order of the report. */
export const processQuestions: readonly Question[] = [calls, memory, files, growth, eventLoop];
