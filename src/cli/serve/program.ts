/** The flags of `holdfast serve`. Its code is imported when it runs, so that `--help` does not load the addon. */
import { Command, Option } from 'commander';
import { FLAGS } from '../../options/flags.ts';
import { yesOrNo } from '../../options/syntax.ts';
import { parserOf, port, SECRET_VARIABLES, wordList } from '../common/arguments.ts';
import { flagValuesOf, withFlags, withVariable } from '../common/flags.ts';
import { examples } from '../common/help.ts';
import type { MonitoringOptions } from './monitoring.ts';

/** Returns the flags with which a console becomes reachable from another machine, or through a proxy. */
export function consoleAddressFlags(optionOf: (flags: string, description: string) => Option): Option[] {
  return [
    optionOf(
      '--console-host <host>',
      'host name or IP address on which the console listens (default: 127.0.0.1)',
    ),
    optionOf(
      '--console-allow-hosts <name,...>',
      'host names under which browsers reach the console (default: only localhost and IP addresses)',
    ).argParser(wordList),
    optionOf(
      '--console-allow-origins <url,...>',
      'origins of the console in the browser, if a proxy replaces the Host header (default: none)',
    ).argParser(wordList),
  ];
}

function consoleFlags(): Option[] {
  return [
    // Kubernetes sets HOLDFAST_CONSOLE_PORT to a URL for a Service named `holdfast-console`, and such values are ignored.
    new Option('--console <port>', 'HTTP port for the console in the browser (default: none)')
      .env('HOLDFAST_CONSOLE_PORT')
      .argParser(port),
    ...consoleAddressFlags(withVariable),
    withVariable('--console-writable [yes|no]', 'let the console change data and settings (default: no)')
      .preset('yes')
      .argParser(parserOf(yesOrNo)),
    withVariable(
      '--console-token-file <file>',
      `file with the console token (default: the content of ${SECRET_VARIABLES.consoleToken}, or a random token)`,
    ),
    withVariable(
      '--console-user <name>',
      'ACL user that the console uses to read and change data (default: none)',
    ),
    withVariable(
      '--console-password-file <file>',
      `file with the password of --console-user (default: the content of ${SECRET_VARIABLES.consolePassword})`,
    ),
  ];
}

/** Returns the flags of `serve` that are no options of `open()`. */
function monitoringFlags(): Option[] {
  return [
    withVariable(
      '--http-port <port>',
      'HTTP port for /metrics, /healthz and /readyz (default: none)',
    ).argParser(port),
    withVariable(
      '--http-host <host>',
      'host name or IP address on which --http-port listens (default: 127.0.0.1)',
    ),
    withVariable(
      '--notify <command-or-url>',
      'shell command or URL that is notified of failovers, a lost majority and faults (default: none)',
    ),
    new Option('--json', 'print each log line as JSON'),
  ];
}

/** Defines `holdfast serve`. */
export function serve(): Command {
  const serving = withFlags(new Command('serve'), FLAGS);
  for (const option of [...monitoringFlags(), ...consoleFlags()]) serving.addOption(option);
  return serving
    .description(
      'run a single store or a peer of a cluster; on SIGTERM, hand over its leadership and exit with 0',
    )
    .addHelpText(
      'after',
      examples(
        'holdfast serve --resp-port 6379 --dir data',
        'holdfast serve --name a --peers a=10.0.0.1:7600,b=10.0.0.2:7600,c=10.0.0.3:7600 --dir /var/lib/holdfast',
        'holdfast serve --resp-port 6379 --max-memory 2gb --max-memory-policy allkeys-lru',
        'holdfast serve --resp-port 6379 --dir data --console 7379',
      ),
    )
    .action(async (options: MonitoringOptions, command: Command) => {
      const { serveCommand } = await import('./command.ts');
      await serveCommand(flagValuesOf(command), options);
    });
}
