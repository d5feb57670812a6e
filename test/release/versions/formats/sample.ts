/** The recorded bytes by name, in an encoding that the sample chooses. */
export type Parts = Readonly<Record<string, string>>;

/** A format that is neither a frame nor JSON, and that a closed store does not leave behind. */
export interface Sample {
  write(): Parts | Promise<Parts>;
  /** Passes the parts of any release to this build. The result must not depend on the machine or the time. */
  read(parts: Parts): object | Promise<object>;
}
