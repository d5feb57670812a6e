/** The demo page is the console, built from source with one extra screen. */
import { render } from 'preact';
import { App, SCREENS } from '../../../src/console/page/shell/app.tsx';
import { stayConnected } from '../../../src/console/page/state/connection.ts';
import { followAddress, hrefOf, navigate, route } from '../../../src/console/page/state/route.ts';
import { DemoScreen } from './screen.tsx';

const DEMO = { name: 'demo', title: 'Demo', icon: 'play', Content: DemoScreen } as const;

followAddress();
if (route.value.screen === '') navigate(hrefOf(DEMO.name), 'replace');
void stayConnected();
render(<App screens={[DEMO, ...SCREENS]} />, document.getElementById('app') ?? document.body);
