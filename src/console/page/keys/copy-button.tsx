import { useEffect, useState } from 'preact/hooks';
import type { Bytes } from '../../protocol.ts';
import { Button } from '../parts/controls.tsx';
import type { IconName } from '../parts/icon.tsx';

const FEEDBACK_MS = 1_500;

/** Copies text, or the hex digits of other bytes. Browsers offer the clipboard only on `localhost` and with HTTPS. */
export function CopyButton({ label, bytes }: { label: string; bytes: Bytes }) {
  const [icon, setIcon] = useState<IconName>('copy');
  useEffect(() => {
    const timer = setTimeout(() => setIcon('copy'), FEEDBACK_MS);
    return () => clearTimeout(timer);
  }, [icon]);
  if (!isSecureContext) return null;
  const copy = () =>
    navigator.clipboard.writeText(typeof bytes === 'string' ? bytes : bytes.hex).then(
      () => setIcon('check'),
      () => setIcon('cross'),
    );
  return <Button icon={icon} label={label} onClick={copy} />;
}
