/** Shows a reply as `redis-cli` prints it. */
import type { Reply } from '../../protocol.js';
import { whole } from '../parts/format.js';
import { Text } from '../parts/text.js';

type Collection = Extract<Reply, { items: unknown }>;

/** The grid indents the lines of a nested reply, also those that wrap. */
function Items({ type, items, omitted }: Collection) {
  if (items.length === 0 && !omitted)
    return <span class="muted">(empty {type === 'map' ? 'hash' : type})</span>;
  const step = type === 'map' ? 2 : 1;
  const sign = { array: ')', set: '~', map: '#' }[type];
  const rows = items.flatMap((item, i) => {
    if (i % step !== 0) return [];
    const value = type === 'map' ? items[i + 1] : undefined;
    return [
      <span key={`n${i}`} class="muted number">{`${i / step + 1}${sign} `}</span>,
      <div key={i} class={value && 'pair'}>
        <ReplyView reply={item} />
        {value && <span class="muted"> =&gt; </span>}
        {value && <ReplyView reply={value} />}
      </div>,
    ];
  });
  return (
    <div class="items">
      {rows}
      {omitted && <span class="muted omitted">and {whole(omitted)} more</span>}
    </div>
  );
}

/** `isReport`: the reply is a text for people, such as that of `INFO`, and is shown with its line breaks. */
export function ReplyView({ reply, isReport }: { reply: Reply; isReport?: boolean }) {
  if ('items' in reply) return <Items {...reply} />;
  if (reply.type === 'null') return <span class="muted">(nil)</span>;
  if (reply.type === 'bulk') {
    if (!isReport || typeof reply.data !== 'string') return <Text value={reply} isQuoted />;
    return <Text value={{ ...reply, data: reply.data.replaceAll('\r\n', '\n').trimEnd() }} isBlock />;
  }
  const { type, text } = reply;
  return (
    <span class="toned" data-tone={type === 'error' ? 'bad' : type === 'status' ? 'good' : 'accent'}>
      {type !== 'status' && `(${type}) `}
      <Text value={text} isBlock />
    </span>
  );
}
