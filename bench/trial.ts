/**
 * The parts of a benchmark. A trial compares several drivers. Each run of a driver has its own process, and
 * measures all metrics of the trial once.
 */

/** The size of a run. `tiny` takes a moment and only shows that everything works. */
export type Scale = 'real' | 'tiny';

/** A store or a way to use it. Trials compare drivers. */
export interface Driver {
  readonly name: string;
  /** The product and its version for the report. Undefined for parts of Node.js and holdfast. */
  readonly version?: string;
  /** Returns why the driver cannot run on this machine, or undefined if it can. */
  unavailable?(): Promise<string | undefined>;
}

/** One value of one run. */
export interface Figure {
  readonly metric: string;
  readonly unit: string;
  readonly value: number;
}

/** The results of a run. */
export interface RunResult {
  readonly figures: readonly Figure[];
  /** A hash of all computed values. It must be the same for all drivers and runs of a trial. */
  readonly hash: string;
}

/** Options of a run. */
export interface RunSetting {
  readonly scale: Scale;
  /** A directory for this run. It is removed afterwards. */
  readonly scratch: string;
}

/** A trial with drivers of one type. */
export interface TrialDefinition<D extends Driver> {
  readonly name: string;
  /** One line that describes the measurement. */
  readonly about: string;
  /** The first driver is the baseline for ratios. */
  readonly drivers: readonly [D, ...D[]];
  /** The default number of runs. */
  readonly runs?: number;
  measure(driver: D, setting: RunSetting): Promise<RunResult>;
}

/** A trial with drivers of any type. */
export interface Trial {
  readonly name: string;
  readonly about: string;
  readonly baseline: string;
  readonly drivers: readonly Driver[];
  readonly runs: number;
  /** Runs a driver once in this process. */
  run(driver: string, setting: RunSetting): Promise<RunResult>;
}

const RUNS = 5;

/** Creates a trial. */
export function defineTrial<D extends Driver>(definition: TrialDefinition<D>): Trial {
  const { name, about, drivers, runs = RUNS } = definition;
  return {
    name,
    about,
    drivers,
    runs,
    baseline: drivers[0].name,
    async run(driverName, setting) {
      const driver = drivers.find((one) => one.name === driverName);
      if (driver === undefined) throw new RangeError(`${name} has no driver ${driverName}`);
      return definition.measure(driver, setting);
    },
  };
}
