/** Builds the named test programs ahead of a test run. Built on demand, they would starve other tests' clusters of CPU. */
import { buildWithCargo, type TestProgram } from './cargo.js';

for (const name of process.argv.slice(2)) console.log(buildWithCargo(name as TestProgram));
