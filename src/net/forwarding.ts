/**
 * Rule I10: decides whether the process that answers a connection is really the one at the dialed address. Encryption does
 * not stop a stranger from relaying every byte to a peer of his choice, which then seems to run at the stranger's address.
 */
import { HoldfastError } from '../base/errors.ts';
import { isLoopback, splitAddress } from './address.ts';

/** Both ends of an outgoing connection. */
export interface Route {
  /** The remote IP address and port of the dialer's socket. */
  readonly dialed: string | undefined;
  /** The local IP address and port of the acceptor's socket. It differs from `dialed` if the connection was forwarded. */
  readonly reachedAt: string | undefined;
  /** The acceptor's address in `peers`, or empty if it has none yet. */
  readonly announced: string;
}

/** Returns why a forwarded connection is refused, or undefined if it is accepted. */
export type ForwardingCheck = (route: Route) => HoldfastError | undefined;

/** The check of discovery, which accepts no forwarding. */
export const refuseForwarding: ForwardingCheck = ({ dialed, reachedAt }) =>
  new HoldfastError(
    'FOREIGN',
    `${dialed} forwards connections to ${reachedAt}, but a discovered process must be at its listed address itself. ` +
      'If your own NAT or proxy does that, give the peers names',
  );

/** The check of a command that acts on the peer at `address`. It accepts forwarding that a stranger cannot have set up. */
export function refuseOtherThan(address: string): ForwardingCheck {
  return (route) => {
    // A named peer behind NAT announces the address in front of the NAT.
    if (route.announced === address || isTunnel(route)) return undefined;
    return new HoldfastError(
      'FOREIGN',
      `${route.dialed} forwards connections to ${route.reachedAt}, so this may not be the intended peer. ` +
        "Set --peer to the peer's own address in peers, or run the command inside its container, or on its machine if it has none",
    );
  };
}

/**
 * Whether the connection leads from this machine's loopback interface to that of the peer, as with `kubectl port-forward`
 * or `ssh -L`. A stranger on the network can reach neither end. A peer with a loopback address in `peers` is excluded,
 * because there another local user could take the port of a stopped peer.
 */
function isTunnel({ dialed = '', reachedAt = '', announced }: Route): boolean {
  const isLocal = (address: string) => isLoopback(splitAddress(address).host);
  return isLocal(dialed) && isLocal(reachedAt) && !isLocal(announced);
}
