// `npm version` runs this after it has changed package.json, to update the documentation and the deployment files.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { asPublished, outdatedFiles } from './pages.mjs';
import { ROOT, read } from './project.mjs';

for (const path of outdatedFiles()) writeFileSync(join(ROOT, path), asPublished(read(path)));
