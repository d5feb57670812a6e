/** All questions of the suite. */
import type { Question } from '../harness/question.js';
import { clusterQuestions } from './cluster/index.js';
import { commandGrowth } from './commands/index.js';
import { consoleQuestions } from './console/index.js';
import { processQuestions } from './process/index.js';
import { resharding } from './resharding/index.js';
import { sizeQuestions } from './size/index.js';
import { testStores } from './test-stores.js';

/** In the order of the report. */
export const questions: readonly Question[] = [
  ...clusterQuestions,
  ...sizeQuestions,
  resharding,
  ...processQuestions,
  commandGrowth,
  testStores,
  ...consoleQuestions,
];
