/** Requests from the "Demo" screen to `live/server.ts`. */
import { useEffect, useState } from 'preact/hooks';
import { FailureError } from '../../../src/console/page/state/api.ts';
import { token } from '../../../src/console/page/state/token.ts';
import { type DemoAction, type DemoState, TOKEN_HEADER } from '../live/protocol.ts';

const STATE_EVERY_MS = 250;

async function post(path: string): Promise<unknown> {
  const response = await fetch(`demo/${path}`, { method: 'POST', headers: { [TOKEN_HEADER]: token.value } });
  const body = await response.json();
  if (!response.ok) throw new FailureError(body);
  return body;
}

/** Resolves once the action has started. */
export const requestAction = ({ action, peer }: DemoAction): Promise<unknown> => post(`${action}/${peer}`);

/** Returns the last known state, even if the server stops responding. The page shell reports the outage. */
export function useDemoState(): DemoState | undefined {
  const [state, setState] = useState<DemoState>();
  useEffect(() => {
    let isShown = true;
    const follow = async () => {
      while (isShown) {
        await post('state').then(
          (newest) => setState(newest as DemoState),
          () => {},
        );
        await new Promise((resolve) => setTimeout(resolve, STATE_EVERY_MS));
      }
    };
    void follow();
    return () => {
      isShown = false;
    };
  }, []);
  return state;
}
