/** Geo commands: sorted sets with encoded positions as scores. */
import { isUint8Array } from 'node:util/types';
import type { Argument, Bytes, ReplyValue } from '../../native/addon.ts';
import { bytes, finite, type OneOrMore, pushAll } from '../arguments.ts';
import type { Definitions } from '../definition.ts';
import { checkNames, checkObject, choice, countOption, flag, optionsOf } from '../options.ts';
import * as shape from '../shapes.ts';
import type { Bulk, Flag, Reply, Sync, Variant } from '../variants.ts';

/** A geographic position. */
export interface GeoPosition {
  /** Longitude in degrees, -180 to 180. */
  longitude: number;
  /** Latitude in degrees, -85.05112878 to 85.05112878. */
  latitude: number;
}

/** A member with its position. */
export interface GeoMember extends GeoPosition {
  /** The member. */
  member: Bytes;
}

/** Meters, kilometers, feet, miles. */
export type GeoUnit = 'm' | 'km' | 'ft' | 'mi';

/** The center of a search: a member or a position. */
export type GeoFrom = Bytes | GeoPosition;

/**
 * The area of a search: a circle or a rectangle around the center. `unit` also applies to the returned
 * distances.
 */
export type GeoShape =
  | {
      /** The maximum distance from the center. */
      radius: number;
      /** Default: meters. */
      unit?: GeoUnit | undefined;
    }
  | {
      /** The extent from west to east. */
      width: number;
      /** The extent from south to north. */
      height: number;
      /** Default: meters. */
      unit?: GeoUnit | undefined;
    };

/** Options for `geoadd`. */
export interface GeoaddOptions {
  /** Only add new members. */
  nx?: boolean | undefined;
  /** Only move existing members. */
  xx?: boolean | undefined;
  /** Return the number of added and moved members. Default: only the added ones. */
  ch?: boolean | undefined;
}

/** Order and number of the matches. */
export interface GeoLimit {
  /**
   * `asc`: nearest first, `desc`: farthest first. Default: unspecified, or `asc` if `count` is set without
   * `any`.
   */
  sort?: 'asc' | 'desc' | undefined;
  /** Maximum number of matches, the first ones in the order of `sort`. */
  count?: number | undefined;
  /** With `count`: return the first matches found, not the nearest. This is faster. */
  any?: boolean | undefined;
}

/** Options for `geosearch`. */
export interface GeosearchOptions<
  Coord extends Flag = Flag,
  Dist extends Flag = Flag,
  Hash extends Flag = Flag,
> extends GeoLimit {
  /** Return the position of each match. */
  withCoord?: Coord;
  /** Return the distance of each match from the center, in the unit of the area. */
  withDist?: Dist;
  /** Return the score of each match. */
  withHash?: Hash;
}

/** Options for `geosearchstore`. */
export interface GeosearchstoreOptions extends GeoLimit {
  /** Store distances as scores, in the unit of the area. Default: encoded positions. */
  storeDist?: boolean | undefined;
}

/** A match with the requested details. */
export type GeoMatch<Coord extends Flag, Dist extends Flag, Hash extends Flag, B extends Bulk> = {
  /** The member. */
  member: B;
} & (Coord extends true ? GeoPosition : unknown) &
  (Dist extends true ? { /** From the middle of the search. */ distance: number } : unknown) &
  (Hash extends true ? { /** The score: the interleaved bits of the place. */ hash: number } : unknown);

type Detailed<Coord extends Flag, Dist extends Flag, Hash extends Flag> = Coord extends true
  ? true
  : Dist extends true
    ? true
    : Hash;

/** Members, or matches if any detail was requested. */
export type GeoMatches<Coord extends Flag, Dist extends Flag, Hash extends Flag, B extends Bulk> =
  Detailed<Coord, Dist, Hash> extends infer Any
    ? Any extends true
      ? GeoMatch<Coord, Dist, Hash, B>[]
      : B[]
    : never;

/** Geo commands that read. */
export interface GeoReads<F extends Variant> {
  /**
   * Returns the positions of members in order, with `null` for each missing member. They differ from the positions
   * passed to `geoadd` by less than half a meter.
   *
   * Redis: `GEOPOS`. O(n).
   * @throws HoldfastError `WRONGTYPE` if the key holds anything but a sorted set. This applies to all geo commands.
   */
  geopos(key: Bytes, members: OneOrMore<Bytes>): Reply<F, (GeoPosition | null)[]>;
  /**
   * Returns the distance between two members, or `null` if one is missing. Assumes a spherical Earth, so the error can
   * reach 0.5%.
   *
   * Redis: `GEODIST`. O(1).
   */
  geodist(key: Bytes, one: Bytes, other: Bytes, unit?: GeoUnit): Reply<F, number | null>;
  /** Returns the geohash strings of members, with `null` for each missing member. Redis: `GEOHASH`. O(n). */
  geohash(key: Bytes, members: OneOrMore<Bytes>): Reply<F, (string | null)[]>;
  /**
   * Returns the members in an area around a position or another member.
   *
   * Redis: `GEOSEARCH`. O(log n + members in up to nine cells that overlap the area).
   * @throws HoldfastError `ERR` if `from` is a missing member or an invalid position.
   */
  geosearch<Coord extends Flag = false, Dist extends Flag = false, Hash extends Flag = false>(
    key: Bytes,
    from: GeoFrom,
    by: GeoShape,
    options?: GeosearchOptions<Coord, Dist, Hash>,
  ): Reply<F, GeoMatches<Coord, Dist, Hash, F['bulk']>>;
}

/** Geo commands that write. */
export interface GeoWrites<F extends Variant> {
  /**
   * Adds members with their positions, or moves existing ones. Returns the number of added members. With `ch`, moved
   * members count too.
   *
   * Redis: `GEOADD`. O(log n) per member.
   * @throws HoldfastError `ERR` for an invalid position, or for `nx` with `xx`.
   */
  geoadd(key: Bytes, members: OneOrMore<GeoMember>, options?: GeoaddOptions): Reply<F, number>;
  /**
   * Stores the result of `geosearch` as a sorted set at `destination`, and returns its size.
   *
   * Redis: `GEOSEARCHSTORE`. O(log n + examined members).
   */
  geosearchstore(
    destination: Bytes,
    source: Bytes,
    from: GeoFrom,
    by: GeoShape,
    options?: GeosearchstoreOptions,
  ): Reply<F, number>;
}

const pushUnit = choice<GeoUnit>({ m: 'm', km: 'km', ft: 'ft', mi: 'mi' });
const limit = { sort: choice({ asc: 'ASC', desc: 'DESC' }), count: countOption, any: flag };
const pushGeoaddOptions = optionsOf<GeoaddOptions>('geoadd', { nx: flag, xx: flag, ch: flag });
const pushGeosearchOptions = optionsOf<GeosearchOptions>('geosearch', {
  ...limit,
  withCoord: flag,
  withDist: flag,
  withHash: flag,
});
const pushGeosearchstoreOptions = optionsOf<GeosearchstoreOptions>('geosearchstore', {
  ...limit,
  storeDist: flag,
});

function pushPosition(argv: Argument[], at: GeoPosition, name: string): void {
  argv.push(finite(at.longitude, `longitude of ${name}`), finite(at.latitude, `latitude of ${name}`));
}

function pushFrom(argv: Argument[], from: GeoFrom): void {
  if (typeof from === 'string' || isUint8Array(from)) {
    argv.push('FROMMEMBER', from);
    return;
  }
  checkNames('from', from, ['longitude', 'latitude']);
  argv.push('FROMLONLAT');
  pushPosition(argv, from, 'from');
}

function pushShape(argv: Argument[], by: GeoShape): void {
  checkObject('by', by);
  checkNames('by', by, 'radius' in by ? ['radius', 'unit'] : ['width', 'height', 'unit']);
  if ('radius' in by) argv.push('BYRADIUS', finite(by.radius, 'radius'));
  else argv.push('BYBOX', finite(by.width, 'width'), finite(by.height, 'height'));
  pushUnit(argv, by.unit ?? 'm', 'UNIT', 'unit');
}

function positionOf(reply: ReplyValue): GeoPosition {
  const [longitude = null, latitude = null] = shape.items(reply);
  return { longitude: shape.double(longitude), latitude: shape.double(latitude) };
}

/** A match is an array of the member and the requested details: distance, score, position. */
function matchOf(reply: ReplyValue, { withCoord, withDist, withHash }: GeosearchOptions): { member: Bulk } {
  const [member = null, ...told] = shape.items(reply);
  let next = 0;
  const take = (): ReplyValue => told[next++] ?? null;
  return {
    member: shape.bulk(member),
    ...(withDist && { distance: shape.double(take()) }),
    ...(withHash && { hash: shape.integer(take()) }),
    ...(withCoord && positionOf(take())),
  };
}

/** The definitions of {@link GeoReads}. */
export const geoReads = {
  geopos: {
    encode: (key, members) => pushAll(['GEOPOS', bytes(key, 'key')], members, 'members', bytes),
    shape: shape.arrayOf((reply) => (reply === null ? null : positionOf(reply))),
  },
  geodist: {
    encode: (key, one, other, unit) => {
      const argv: Argument[] = ['GEODIST', bytes(key, 'key'), bytes(one, 'one'), bytes(other, 'other')];
      pushUnit(argv, unit ?? 'm', 'UNIT', 'unit');
      return argv;
    },
    shape: shape.doubleOrNull,
  },
  geohash: {
    encode: (key, members) => pushAll(['GEOHASH', bytes(key, 'key')], members, 'members', bytes),
    shape: shape.arrayOf((reply) => (reply === null ? null : shape.text(reply))),
  },
  geosearch: {
    encode: (key, from, by, options) => {
      const argv: Argument[] = ['GEOSEARCH', bytes(key, 'key')];
      pushFrom(argv, from);
      pushShape(argv, by);
      return pushGeosearchOptions(argv, options);
    },
    shape: (reply, [, , , options = {}]) =>
      options.withCoord || options.withDist || options.withHash
        ? shape.items(reply).map((item) => matchOf(item, options))
        : shape.bulks(reply),
  },
} satisfies Definitions<GeoReads<Sync<Bulk>>>;

/** The definitions of {@link GeoWrites}. */
export const geoWrites = {
  geoadd: {
    encode: (key, members, options) => {
      const argv = pushGeoaddOptions(['GEOADD', bytes(key, 'key')], options);
      const all = Array.isArray(members) ? members : [members];
      if (all.length === 0) throw new RangeError('members must not be empty');
      for (const [i, one] of all.entries()) {
        const name = `members[${i}]`;
        checkNames(name, one, ['member', 'longitude', 'latitude']);
        pushPosition(argv, one, name);
        argv.push(bytes(one.member, `member of ${name}`));
      }
      return argv;
    },
    shape: shape.integer,
  },
  geosearchstore: {
    encode: (destination, source, from, by, options) => {
      const argv: Argument[] = ['GEOSEARCHSTORE', bytes(destination, 'destination'), bytes(source, 'source')];
      pushFrom(argv, from);
      pushShape(argv, by);
      return pushGeosearchstoreOptions(argv, options);
    },
    shape: shape.integer,
  },
} satisfies Definitions<GeoWrites<Sync<Bulk>>>;
