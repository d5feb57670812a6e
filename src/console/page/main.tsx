/** The page of the console starts here. `tools/bundle-page.mjs` bundles it for the browser. */
import { render } from 'preact';
import { App, SCREENS } from './shell/app.tsx';
import { stayConnected } from './state/connection.ts';
import { followAddress } from './state/route.ts';

followAddress();
void stayConnected();
render(<App screens={SCREENS} />, document.getElementById('app') ?? document.body);
