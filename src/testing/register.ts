/** The setup file for node:test and Mocha: `--import holdfast/testing/register`. */
import { setUpProcess } from './set-up/runners.ts';

setUpProcess();
