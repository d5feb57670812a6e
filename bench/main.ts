/** `npm run bench`: benchmarks holdfast against its rivals and writes a report. */
import { runCommand } from './harness/command.ts';

process.exitCode = await runCommand(new URL('./questions/index.ts', import.meta.url));
