/** The flags of `holdfast dev`. Its code is imported when it runs, so that `--help` does not load the addon. */
import { Command, Option } from 'commander';
import { port } from '../common/arguments.ts';
import { flagsWithoutVariables, flagValuesOf, withFlags } from '../common/flags.ts';
import { examples } from '../common/help.ts';
import { consoleAddressFlags } from '../serve/program.ts';
import type { DevOptions } from './command.ts';

const REDIS_PORT = 6379;
/** A fixed port lets an open page reconnect after a restart. */
const CONSOLE_PORT = 7379;

/** The options that replace the configuration of a Redis container. */
const DEV_OPTIONS = [
  'resp.host',
  'resp.password',
  'resp.aclFile',
  'insecure',
  'maxMemory',
  'maxMemoryPolicy',
  'notifyKeyspaceEvents',
];

/** Defines `holdfast dev`. */
export function dev(): Command {
  const command = new Command('dev')
    .description('run a store for development, with a port for Redis clients and a console in the browser')
    .option('--resp-port <port>', 'port for Redis clients, or 0 for a free one', port, REDIS_PORT)
    .option('--console <port>', 'port of the console, or 0 for a free one', port, CONSOLE_PORT)
    .option('--dir <dir>', 'directory for the data (default: .holdfast in the root of the project)')
    .option('--open', 'open the console in a browser (default: at the first start in a terminal)')
    .option('--no-open', 'never open a browser');
  for (const option of consoleAddressFlags((flags, text) => new Option(flags, text)))
    command.addOption(option);
  return withFlags(command, flagsWithoutVariables(DEV_OPTIONS))
    .addHelpText('after', examples('holdfast dev', 'holdfast dev --resp-port 6380 --console 7380'))
    .action(async (options: DevOptions) => {
      const { devCommand } = await import('./command.ts');
      await devCommand(flagValuesOf(command), options);
    });
}
