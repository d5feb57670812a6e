/** The package has no types of its own. */
declare module 'cluster-key-slot' {
  /** Returns the hash slot of a key in Redis Cluster, from 0 to 16383. */
  export default function slotOf(key: string): number;
}
