/** Shows a reply as `redis-cli` prints it. */
import { Fragment } from 'preact';
import type { Reply } from '../../protocol.ts';
import { whole } from '../parts/format.ts';
import { Text } from '../parts/text.tsx';

/** The grid indents the lines of a nested reply, also those that wrap. */
function Items({ items, omitted }: Extract<Reply, { items: unknown }>) {
  if (items.length === 0 && !omitted) return <span class="muted">(empty array)</span>;
  return (
    <div class="items">
      {items.map((item, i) => (
        <Fragment key={i}>
          <span class="muted number">{`${i + 1}) `}</span>
          <div>
            <ReplyView reply={item} />
          </div>
        </Fragment>
      ))}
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
