/** What the page shows instead of its screens while the server refuses it. */
import { useState } from 'preact/hooks';
import type { Failure } from '../../protocol.ts';
import { Button, State } from '../parts/controls.tsx';
import { Text } from '../parts/text.tsx';
import { acceptToken, token, tokenIn } from '../state/token.ts';

function TokenForm() {
  const [text, setText] = useState('');
  const submit = (event: Event) => {
    event.preventDefault();
    acceptToken(tokenIn(text) ?? text);
    setText('');
  };
  return (
    <form class="row" onSubmit={submit}>
      <input
        class="input grow"
        type="password"
        aria-label="Link or token"
        placeholder="Link or token"
        autocomplete="off"
        required
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      <Button look="primary">Connect</Button>
    </form>
  );
}

/** `wasConnected`: whether the server has accepted this page earlier. */
export function Gate({ failure, wasConnected }: { failure: Failure; wasConnected: boolean }) {
  if (failure.code === 'FORBIDDEN') {
    return (
      <State icon="lock" tone="bad" title="The console refuses this address">
        <Text value={failure.message} isBlock />
      </State>
    );
  }
  if (token.value === '') {
    return (
      <State icon="lock" tone="accent" title="This console is locked" action={<TokenForm />}>
        Open the whole link that holdfast printed at startup, or paste it here. If the console is part of an
        application, sign in there and reload this page.
      </State>
    );
  }
  const title = wasConnected ? 'The console has restarted with a new token' : 'The token is not valid';
  return (
    <State icon="lock" tone="warn" title={title} action={<TokenForm />}>
      Each start creates a new token. Open the link that holdfast printed at its last start, or paste it here.
    </State>
  );
}
