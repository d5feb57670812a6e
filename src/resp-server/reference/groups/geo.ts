import type { Entries } from './entry.ts';

/** The commands on geospatial indexes. */
export const GEO: Entries = {
  'GEOADD key [NX|XX] [CH] <longitude latitude member>...': {
    since: '3.2.0',
    summary: 'Stores the positions of members.',
    history: [['6.2.0', 'New: NX, XX, CH.']],
  },
  'GEODIST key member1 member2 [M|KM|FT|MI]': {
    since: '3.2.0',
    summary: 'Measures how far two members are apart.',
  },
  'GEOHASH key [member...]': { since: '3.2.0', summary: 'Returns positions as geohashes.' },
  'GEOPOS key [member...]': { since: '3.2.0', summary: 'Returns positions as longitude and latitude.' },
  [`GEORADIUS key longitude latitude radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH]
    [COUNT count [ANY]] [ASC|DESC] [STORE destination] [STOREDIST destination]`]: {
    since: '3.2.0',
    summary: 'Returns or stores the members around a position.',
    history: [
      ['6.2.0', 'New: ANY.'],
      ['7.0.0', 'Ignores the case of units.'],
    ],
  },
  [`GEORADIUS_RO key longitude latitude radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH]
    [COUNT count [ANY]] [ASC|DESC]`]: {
    since: '3.2.10',
    summary: 'Returns the members around a position.',
    history: [['6.2.0', 'New: ANY.']],
  },
  [`GEORADIUSBYMEMBER key member radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count
    [ANY]] [ASC|DESC] [STORE destination] [STOREDIST destination]`]: {
    since: '3.2.0',
    summary: 'Returns or stores the members around a member.',
    history: [['7.0.0', 'Ignores the case of units.']],
  },
  [`GEORADIUSBYMEMBER_RO key member radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count
    [ANY]] [ASC|DESC]`]: { since: '3.2.10', summary: 'Returns the members around a member.' },
  [`GEOSEARCH key <FROMMEMBER member|FROMLONLAT longitude latitude> <BYRADIUS radius
    <M|KM|FT|MI>|BYBOX width height <M|KM|FT|MI>> [ASC|DESC] [COUNT count [ANY]] [WITHCOORD]
    [WITHDIST] [WITHHASH]`]: {
    since: '6.2.0',
    summary: 'Returns the members in a circle or a rectangle.',
    history: [['7.0.0', 'Ignores the case of units.']],
  },
  [`GEOSEARCHSTORE destination source <FROMMEMBER member|FROMLONLAT longitude latitude>
    <BYRADIUS radius <M|KM|FT|MI>|BYBOX width height <M|KM|FT|MI>> [ASC|DESC] [COUNT count [ANY]]
    [STOREDIST]`]: {
    since: '6.2.0',
    summary: 'Stores the members in a circle or a rectangle.',
    history: [['7.0.0', 'Ignores the case of units.']],
  },
};
