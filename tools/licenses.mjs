// Collects the licenses of bundled npm packages, whose text must accompany every copy.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Matches the innermost package directory in a module path. */
const PACKAGE = /^.*node_modules[\\/](@[^\\/]+[\\/])?[^\\/]+/;

function licenseOf(folder) {
  const { name, version } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  const file = readdirSync(folder).find((entry) => /^licen[cs]e/i.test(entry));
  if (file === undefined) throw new Error(`${name} cannot be bundled, because ${folder} has no license file`);
  return `${name} ${version}\n\n${readFileSync(join(folder, file), 'utf8').trim()}\n`;
}

/** Returns the name, version and license text of each package that has a file among the paths `modules`. */
export function licensesOf(modules) {
  const folders = new Set(modules.flatMap((path) => PACKAGE.exec(path)?.[0] ?? []));
  return [...new Set([...folders].map(licenseOf))].sort().join(`\n${'='.repeat(80)}\n`);
}
