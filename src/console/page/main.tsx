/** The page of the console starts here. `tools/bundle-page.mjs` bundles it for the browser. */
import { render } from 'preact';
import { App, SCREENS } from './shell/app.js';
import { stayConnected } from './state/connection.js';
import { followAddress } from './state/route.js';

followAddress();
void stayConnected();
render(<App screens={SCREENS} />, document.getElementById('app') ?? document.body);
