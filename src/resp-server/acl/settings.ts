/** The settings of `CONFIG` that belong to users. They are not replicated. */
import { REDACTED } from '../../base/errors.ts';
import type { Users } from '../users/users.ts';

/** Each denial searches the log for an earlier one of its kind. */
const LOG_ENTRIES_MAX = 512;

interface AclSetting {
  get(users: Users): string;
  /** Returns why a value is invalid, or `undefined` if it is valid. */
  refusalOf(value: string): string | undefined;
  set(users: Users, value: string): void;
}

export const ACL_SETTINGS = new Map(
  Object.entries<AclSetting>({
    requirepass: {
      get: (users) => (users.named('default')?.acceptsAnyPassword ? '' : REDACTED),
      // Different invalid bytes would become the same password.
      refusalOf: (value) => (value.includes('\uFFFD') ? 'argument must be UTF-8' : undefined),
      set(users, value) {
        // Tools write the value back that they have read.
        if (value === REDACTED) return;
        users.set(
          'default',
          value === '' ? ['nopass'] : ['resetpass', `>${Buffer.from(value).toString('latin1')}`],
        );
      },
    },
    'protected-mode': {
      get: ({ state }) => (state.get().protectedMode ? 'yes' : 'no'),
      refusalOf: (value) => (/^(yes|no)$/i.test(value) ? undefined : "argument must be 'yes' or 'no'"),
      set: ({ state }, value) => state.update((old) => ({ ...old, protectedMode: /yes/i.test(value) })),
    },
    'acllog-max-len': {
      get: ({ state }) => String(state.get().logEntriesMax),
      refusalOf: (value) =>
        /^\d+$/.test(value) && Number(value) <= LOG_ENTRIES_MAX
          ? undefined
          : `argument must be between 0 and ${LOG_ENTRIES_MAX} inclusive`,
      set: ({ state }, value) => state.update((old) => ({ ...old, logEntriesMax: Number(value) })),
    },
  }),
);
