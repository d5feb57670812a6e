#!/usr/bin/env bash
# Replaces the peers' secret with a new random one, in three rollouts and without downtime.
# If it is interrupted, run it again.
set -euo pipefail

workload="${1:?usage: rotate-secret.sh statefulset/NAME or deployment/NAME}"
# In the shipped manifests, the workload, its Secret and its label `app` have the same name.
name="${workload#*/}"

roll_out() {
  # The value goes through stdin, because other users can read a process's arguments.
  printf '{"data":{"secret":"%s"}}' "$(printf %s "$1" | openssl base64 -A)" |
    kubectl patch secret "$name" --patch-file /dev/stdin
  kubectl rollout restart "$workload"
  kubectl rollout status "$workload"
  # A Deployment's rollout is complete while its old pods are still handing over their votes.
  echo "Waiting for terminating pods to exit. See: kubectl get pods -l app=$name"
  while true; do
    terminating="$(kubectl get pods -l "app=$name" -o 'jsonpath={.items[*].metadata.deletionTimestamp}')"
    [ -n "$terminating" ] || return 0
    sleep 1
  done
}

kubectl rollout status "$workload"
old="$(kubectl get secret "$name" -o 'jsonpath={.data.secret}' | openssl base64 -d -A)"
# holdfast ignores trailing whitespace in the file, but not inside a list.
old="${old%"${old##*[![:space:]]}"}"
plain='[^]["\[:cntrl:]]+'
if [[ $old =~ ^\[\"($plain)\" ]]; then
  first="${BASH_REMATCH[1]}"
elif [[ $old =~ ^$plain$ ]]; then
  first="$old"
else
  echo 'The secret is empty or has quotes, brackets, backslashes or line breaks. Rotate it by hand: docs/operations/security.md' >&2
  exit 1
fi

# A list is left over from an interrupted run, and some pods may not dial with its first secret yet.
[ "$first" = "$old" ] || roll_out "$old"
new="$(openssl rand -hex 32)"
roll_out "[\"$first\",\"$new\"]"
roll_out "[\"$new\",\"$first\"]"
roll_out "$new"
