/** A stand-in for `docker build` and `docker run`, which needs root. The host's programs replace every base image. */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { sh } from '../../system/kubernetes/host.ts';

/** The id of the user `node` in the official images. */
const NODE_USER = 1000;
const NODE_PREFIX = dirname(dirname(process.execPath));
const PATH = '/node/bin:/usr/local/bin:/usr/bin:/usr/sbin';

export interface Image {
  readonly root: string;
  readonly workdir: string;
  readonly user: string;
  /** Each as `NAME=value`. */
  readonly variables: readonly string[];
}

/** Creates an image with only users and empty directories. The layers on top of it become siblings of `root`. */
export async function baseImage(root: string): Promise<Image> {
  mkdirSync(root);
  await sh(`
    cd ${root}
    mkdir -p etc proc
    mkdir -m 1777 tmp
    ln -s usr/bin usr/lib usr/lib64 .
    printf 'root:x:0:0::/root:\\nnode:x:${NODE_USER}:${NODE_USER}::/tmp:\\n' > etc/passwd
    printf 'root:x:0:\\nnode:x:${NODE_USER}:\\n' > etc/group`);
  return { root, workdir: '/', user: 'root', variables: [] };
}

/** Returns a command that runs its arguments as process 1 in `image`. `mounts` maps paths there to paths on the host. */
export function enter({ root, workdir, user }: Image, mounts: Readonly<Record<string, string>>): string {
  const bind = ([to, from]: string[], mode: string) =>
    `mount --mkdir -o bind,${mode} '${from}' '${root}${to}'`;
  const script = [
    ...Object.entries({ '/usr': '/usr', '/dev': '/dev', '/node': NODE_PREFIX }).map((pair) =>
      bind(pair, 'ro'),
    ),
    ...Object.entries(mounts).map((pair) => bind(pair, 'rw')),
    `mount -t proc proc ${root}/proc`,
    `hostname ${root.slice(-6)}`,
    `export PATH=${PATH} TMPDIR=/tmp`,
    `exec unshare --root ${root} --wd ${workdir} setpriv --reuid=${user} --regid=${user} --clear-groups --pdeathsig KILL "$@"`,
  ];
  writeFileSync(`${root}.sh`, script.join('\n'));
  return `setpriv --pdeathsig KILL unshare --mount --uts --pid --fork --kill-child sh -e ${root}.sh`;
}

/** Applies `change` to a copy of `image`, unless an earlier build has already done so with the same `key`. */
async function addLayer(image: Image, key: string, change: (layer: Image) => string): Promise<Image> {
  const id = createHash('sha1').update(`${image.root} ${key}`).digest('hex');
  const layer = { ...image, root: join(dirname(image.root), id) };
  if (!existsSync(layer.root)) await sh(`cp -al ${image.root} ${layer.root}\n${change(layer)}`);
  return layer;
}

async function copy(image: Image, context: string, sources: string): Promise<Image> {
  // A wildcard may match nothing.
  const pack = `cd ${context}; tar -c --mtime=@0 --ignore-failed-read -X .dockerignore ${sources}`;
  return addLayer(
    image,
    await sh(`${pack} | sha1sum`),
    ({ root, workdir }) => `${pack} | tar -xC ${root}${workdir}`,
  );
}

/** Shares the host's network, and the settings and cache of its npm. */
function run(image: Image, command: string): Promise<Image> {
  return addLayer(image, command, (layer) => {
    const inside = enter(layer, { [homedir()]: homedir(), '/etc/ssl': '/etc/ssl' });
    return `cp /etc/hosts /etc/resolv.conf ${layer.root}/etc; npm_config_prefer_offline=true npm_config_audit=false ${inside} ${command}`;
  });
}

/** Runs a single-stage Dockerfile whose `COPY` instructions all target the working directory. */
export async function build(base: Image, context: string, dockerfile: string): Promise<Image> {
  let image = base;
  for (const [line, instruction, argument = ''] of dockerfile.matchAll(/^(\w+) (.*)/gm)) {
    if (instruction === 'WORKDIR')
      image = await addLayer({ ...image, workdir: argument }, line, ({ root }) => `mkdir ${root}${argument}`);
    else if (instruction === 'USER') image = { ...image, user: argument };
    else if (instruction === 'ENV') image = { ...image, variables: [...image.variables, argument] };
    else if (instruction === 'COPY') image = await copy(image, context, argument.replace(/ \.\/?$/, ''));
    else if (instruction === 'RUN') image = await run(image, argument);
    else if (instruction !== 'FROM') throw new Error(`the tests do not know ${line}`);
  }
  return image;
}
