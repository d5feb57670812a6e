/**
 * Preloaded into each thread of a pod, in place of the namespaces of a container, which need privileges. It provides
 * the host name of the pod, an IP address of its own, and the DNS records of the cluster.
 */
const dns = require('node:dns');
const { readFileSync } = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');
const { Server } = require('node:net');
const os = require('node:os');
const threads = require('node:worker_threads');

const { hostname, ip, dnsFile } = JSON.parse(process.env.TEST_POD);

os.hostname = () => hostname;

const { lookup } = dns;
dns.lookup = (host, ...rest) => {
  if (!host.endsWith('.svc')) return lookup(host, ...rest);
  const address = JSON.parse(readFileSync(dnsFile, 'utf8'))[host];
  if (address !== undefined) return lookup(address, ...rest);
  const error = Object.assign(new Error(`getaddrinfo ENOTFOUND ${host}`), { code: 'ENOTFOUND' });
  setImmediate(rest.at(-1), error);
};

// holdfast keeps preloaded modules out of its threads, but a network namespace applies to them too.
threads.Worker = class extends threads.Worker {
  constructor(url, options) {
    super(url, { ...options, execArgv: ['--require', __filename] });
  }
};

// All addresses of a pod are its one address. A server that listens on 127.0.0.1 stays unreachable, as in a real pod.
const { listen } = Server.prototype;
Server.prototype.listen = function (first, ...rest) {
  if (typeof first === 'number' && typeof rest[0] !== 'string') return listen.call(this, first, ip, ...rest);
  return listen.call(this, first.host === '0.0.0.0' ? { ...first, host: ip } : first, ...rest);
};

syncBuiltinESMExports();
