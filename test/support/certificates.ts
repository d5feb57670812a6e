/** Certificates for tests, created by `openssl` at run time. */
import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { devNull } from 'node:os';
import { join } from 'node:path';
import { has } from './capabilities.ts';

export const DAY_MS = 86_400_000;
export const LOCAL_NAMES = 'DNS:localhost,IP:127.0.0.1';
/** Without OpenSSL, certificates are empty, so that a file which issues them while it loads can still report its tests as skipped. */
const HAS_OPENSSL = has('openssl');
const EMPTY = { certFile: devNull, keyFile: devNull, caFile: devNull };
const NEW_KEY = '-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes';
const WEAK_KEY = '-newkey rsa:1024 -nodes';
const CONFIG = `[ca]
default_ca = own
[own]
database = index
serial = serial
new_certs_dir = .
default_md = sha256
unique_subject = no
policy = policy
[policy]
commonName = supplied
`;

/** The value of a TLS option. */
export interface Files {
  readonly certFile: string;
  readonly keyFile: string;
  readonly caFile: string;
}

/** The default is a valid certificate for a peer. */
export interface Profile {
  readonly names?: string;
  readonly usages?: string;
  readonly fromMs?: number;
  readonly untilMs?: number;
  /** Whether the key is too short for OpenSSL's default security level. */
  readonly isWeak?: boolean;
}

const keyOf = ({ isWeak }: Profile): string => (isWeak ? WEAK_KEY : NEW_KEY);

/** A certificate authority in a new directory below `parent`. With `issuer`, it is an intermediate authority. */
export class Authority {
  /** The certificate of the root authority. */
  readonly caFile: string;
  readonly #dir: string;
  readonly #own: Omit<Files, 'caFile'>;
  #issued = 0;

  constructor(parent: string, issuer?: Authority, profile: Profile = {}) {
    const dir = mkdtempSync(join(parent, 'ca-'));
    this.#dir = dir;
    for (const [name, text] of Object.entries({ config: CONFIG, index: '', serial: '01' }))
      writeFileSync(join(dir, name), text);
    if (!HAS_OPENSSL) this.#own = EMPTY;
    else if (issuer === undefined) {
      this.#openssl(
        `req -x509 ${keyOf(profile)} -keyout ca.key -out ca.crt -days 30 -subj /CN=${dir.slice(-9)}`,
      );
      this.#own = { certFile: join(dir, 'ca.crt'), keyFile: join(dir, 'ca.key') };
    } else this.#own = issuer.#sign('intermediate', 'basicConstraints=critical,CA:true', profile);
    this.caFile = issuer?.caFile ?? this.#own.certFile;
  }

  /** The common name is always that of peers, which must have no effect. */
  issue(profile: Profile = {}): Files {
    const { names = 'DNS:holdfast-peer', usages = 'serverAuth,clientAuth' } = profile;
    return this.#sign('holdfast-peer', `subjectAltName=${names}\nextendedKeyUsage=${usages}`, profile);
  }

  /** Returns a cross-certificate in PEM format: the name and the key of the root `other`, signed by this authority. */
  crossSign(other: Authority, profile: Profile): string {
    const key = `-new -nodes -key ${other.#own.keyFile}`;
    const { certFile } = this.#sign(other.#dir.slice(-9), 'basicConstraints=critical,CA:true', profile, key);
    return readFileSync(certFile, 'utf8');
  }

  #sign(commonName: string, extensions: string, profile: Profile, key = keyOf(profile)): Files {
    if (!HAS_OPENSSL) return EMPTY;
    const { fromMs = Date.now() - 2 * DAY_MS, untilMs = Date.now() + DAY_MS } = profile;
    const name = ++this.#issued;
    const [from, until] = [fromMs, untilMs].map((ms) => new Date(ms).toJSON().replace(/[-T:]|\.\d+/g, ''));
    writeFileSync(join(this.#dir, 'extensions'), extensions);
    this.#openssl(`req ${key} -keyout ${name}.key -out request -subj /CN=${commonName}`);
    const signing = `ca -batch -notext -config config -extfile extensions -in request -out ${name}.crt`;
    const signer = ['-cert', this.#own.certFile, '-keyfile', this.#own.keyFile];
    this.#openssl(`${signing} -startdate ${from} -enddate ${until}`, signer);
    const certFile = join(this.#dir, `${name}.crt`);
    if (this.#own.certFile !== this.caFile) appendFileSync(certFile, readFileSync(this.#own.certFile));
    return { certFile, keyFile: join(this.#dir, `${name}.key`), caFile: this.caFile };
  }

  #openssl(command: string, paths: readonly string[] = []): void {
    execFileSync('openssl', [...command.split(' '), ...paths], { cwd: this.#dir, stdio: 'pipe' });
  }
}

/** Returns the content of the files, as options of `tls.connect`. */
export function pemOf({ certFile, keyFile, caFile }: Files) {
  const read = (path: string) => readFileSync(path, 'utf8');
  return { cert: read(certFile), key: read(keyFile), ca: read(caFile) };
}

/** Files with the layout of a Secret in Kubernetes: an update replaces the symbolic link `..data`. */
export function mount(parent: string, first: Files) {
  const dir = mkdtempSync(join(parent, 'mount-'));
  const update = (pem: ReturnType<typeof pemOf>): void => {
    const version = mkdtempSync(join(dir, '..version-'));
    for (const [name, text] of Object.entries(pem)) writeFileSync(join(version, name), text);
    symlinkSync(version, join(dir, '..next'));
    renameSync(join(dir, '..next'), join(dir, '..data'));
  };
  update(pemOf(first));
  for (const name of ['cert', 'key', 'ca']) symlinkSync(join('..data', name), join(dir, name));
  return {
    update,
    files: { certFile: join(dir, 'cert'), keyFile: join(dir, 'key'), caFile: join(dir, 'ca') },
  };
}
