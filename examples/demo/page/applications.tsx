/** The three small applications that write to the cluster during the demo. */
import type { ComponentChildren } from 'preact';
import { Card, Meter } from '../../../src/console/page/parts/controls.tsx';
import { counted, whole } from '../../../src/console/page/parts/format.ts';
import { Text } from '../../../src/console/page/parts/text.tsx';
import type { DemoState } from '../live/protocol.ts';

const ROWS = 6;

function Rows({ children }: { children: readonly ComponentChildren[] }) {
  return (
    <ol class="feed steady">
      {children.length === 0 ? <li class="muted">Waiting for the first write…</li> : children}
    </ol>
  );
}

export function Cart({ cart: { lines, lineCount } }: DemoState) {
  return (
    <Card title="Cart" aside={<span class="muted number">a hash with {counted(lineCount, 'field')}</span>}>
      <Rows>
        {lines.slice(0, ROWS).map(({ item, quantity }) => (
          <li key={item}>
            <span class="clip grow">
              <Text value={item} />
            </span>
            <span class="number">× {whole(quantity)}</span>
          </li>
        ))}
      </Rows>
    </Card>
  );
}

export function Leaderboard({ leaderboard }: DemoState) {
  const best = leaderboard[0]?.score ?? 0;
  return (
    <Card title="Leaderboard" aside={<span class="muted">a sorted set</span>}>
      <Rows>
        {leaderboard.slice(0, ROWS).map(({ player, score }, i) => (
          <li key={player}>
            <span class="muted number">{i + 1}</span>
            <span class="clip grow">
              <Text value={player} />
            </span>
            <Meter share={score / best} />
            <span class="number score">{whole(score)}</span>
          </li>
        ))}
      </Rows>
    </Card>
  );
}

export function MessagePush({ messages, peers }: DemoState) {
  return (
    <Card title="Message push" aside={<span class="muted">received by</span>}>
      <Rows>
        {messages.slice(0, ROWS).map(({ text, from, receivedBy }, i) => (
          <li key={i} title={`from ${from}`}>
            <span class="clip grow">
              <Text value={text} />
            </span>
            <span
              class="receivers"
              role="img"
              aria-label={`received by ${receivedBy.join(', ') || 'no peer'}`}
            >
              {peers.map(({ name }) => (
                <span key={name} data-tone={receivedBy.includes(name) ? 'good' : undefined}>
                  {receivedBy.includes(name) ? name : '·'}
                </span>
              ))}
            </span>
          </li>
        ))}
      </Rows>
    </Card>
  );
}
