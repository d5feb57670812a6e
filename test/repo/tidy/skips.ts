/** The rule that keeps CI from skipping a test unnoticed. */
import type { SourceFile } from './tree.ts';

/** An argument list, nested up to three levels. */
const ARGS = String.raw`\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)`;

/** `test/support/required-tools.ts` checks each of these. */
const REQUIRED = new RegExp(
  String.raw`\b(?:has|hasS3|chromiumPath|redisVersion|Machines\.areSupported)${ARGS}(?:\?\.startsWith\('7\.0\.?'\))?|\b(?:process\.)?platform [!=]== 'linux'`,
  'g',
);

/** Names that may decide a skip in CI too, and why. */
const DELIBERATE: Readonly<Record<string, string>> = {
  IS_LONG: 'the long tier',
  hasForeignFixtures: 'third-party dumps are not in the repository',
  HAS_FAST_PATH: 'false only when the tests run on Bun',
  'process.arch': 'a test of one instruction set',
  'process.env.HOLDFAST_TEST_DOCKER_TARBALL': 'selects real Docker instead of namespaces',
  name: 'selects a row of a table',
  isMissing: 'checked where the row sets it',
  'deployment.isMissing': 'checked where the row sets it',
};

/** Files that call `skip()` for cases that don't apply to a kind of store, on any machine. */
const NOT_APPLICABLE = [
  'test/cluster/archive/storage.test.ts',
  'test/cluster/partial/commands.test.ts',
  'test/engine/redis/commands.test.ts',
];

const CONDITION = new RegExp(
  String.raw`(?:\.skipIf|\.runIf|\bcontext\.skip)(${ARGS})|[^(]\b(?:skip|isMissing): ((?:${ARGS}|[^,}\n])+)`,
  'g',
);

/** Whether `condition` uses only known terms, directly or through constants in `text`. */
function isChecked(condition: string, text: string): boolean {
  const names =
    condition
      .replace(REQUIRED, '')
      .replace(/'[^']*'|\b(undefined|false)\b/g, '')
      .match(/[a-z_][\w.]*/gi) ?? [];
  return names.every((name) => {
    if (Object.hasOwn(DELIBERATE, name)) return true;
    const [definition = '', value] = new RegExp(`const ${name} =([^;]+);`).exec(text) ?? [];
    return value !== undefined && isChecked(value, text.replace(definition, ''));
  });
}

/** Skips that depend on something which CI does not require. */
export function uncheckedSkips({ path, text }: SourceFile): string[] {
  if (!/^test\/(?!repo\/tidy).*\.ts$/.test(path)) return [];
  const conditions = [...text.matchAll(CONDITION)].map(([, call, option = '']) => call ?? option);
  const direct = NOT_APPLICABLE.includes(path)
    ? null
    : text.match(/(?<!\bcontext)\.(skip|todo)\b|\.skip\((?!!)|\bskip\b[\w, ]*\}\) =>/g);
  return [...conditions.filter((condition) => !isChecked(condition, text)), ...(direct ?? [])].map(
    (found) => `${path}: "${found}" can skip unnoticed; use runIf with has() of test/support/capabilities.ts`,
  );
}
