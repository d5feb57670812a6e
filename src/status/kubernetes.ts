/** Advice for operators on Kubernetes. They cannot start a process or edit the list of peers: they only have `kubectl`. */
import { isKubernetes } from '../platform/system.ts';

/**
 * Appends what to do about a dead node to `advice`. The pods of such a node stay `Terminating` until the Node is deleted.
 * Until then DNS lists them, which blocks a roll call, and a StatefulSet does not replace them. Deleting the Node of a machine
 * that still runs would violate rule M5.
 */
export function withDeadNodeAdvice(advice: string): string {
  if (!isKubernetes()) return advice;
  return `${advice}. If \`kubectl get pods,nodes -o wide\` shows a pod on a NotReady node, make sure that this machine is off, then run \`kubectl delete node NAME\``;
}

/** Appends why the members of a new StatefulSet may not reach each other yet to `advice`. */
export function withNewPodAdvice(advice: string): string {
  if (!isKubernetes()) return advice;
  return `${advice}. This wait is normal while \`kubectl get pods\` shows pods that are starting, and for about 30 s afterwards, until DNS has their names`;
}

/** Appends how to move a voter to another node to `advice`. */
export function withReschedulingAdvice(advice: string): string {
  if (!isKubernetes()) return advice;
  return `${advice}: once another node has room, run \`kubectl delete pod\` for one of their pods. A pod with a zonal volume needs the steps in the runbook instead`;
}
