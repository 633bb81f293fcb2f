# Functions for the scripts that run clusters, such as released.cluster and released.state. Sourcing this file
# changes into a temporary directory. At the exit, that directory is removed and the processes in pids are killed.
# shellcheck shell=bash disable=SC2034,SC2154 # The scripts set admin, port and program, and read flags.
set -euo pipefail
declare -A pids=()
patience=60
patience_to_fill=300 # Filling a log may need over a hundred blocks, and a busy machine adds only two per second.
tmp=$(mktemp -d)
cd "$tmp"

kill_all() {
  [ "${#pids[@]}" -eq 0 ] || kill -KILL "${pids[@]}" || true
  wait
  pids=()
} 2>/dev/null

finish() {
  kill_all
  rm -rf "$tmp"
} 2>/dev/null
trap finish EXIT

phase() { echo "${SECONDS}s: $1"; }
fail() { echo "FAILED: $1"; tail -n 8 ./*.log; exit 1; } >&2

# await DESCRIPTION COMMAND...: repeats a command until it succeeds, for at most $patience seconds.
await() {
  local end=$((SECONDS + patience))
  until "${@:2}"; do
    [ $SECONDS -lt $end ] || fail "timed out waiting until $1"
    sleep 0.1
  done
}

# stop PROCESS...: stops processes gracefully. A process that has exited by itself is a failure.
stop() {
  local p
  for p; do kill "${pids[$p]}" || fail "process $p has stopped by itself"; done
  for p; do
    wait "${pids[$p]}" || fail "process $p exited with status $?"
    unset "pids[$p]"
  done
}

# crash PROCESS: kills a process, which leaves its files without a graceful stop.
crash() {
  kill -KILL "${pids[$1]}" || fail "process $1 has stopped by itself"
  wait "${pids[$1]}" || true
  unset "pids[$1]"
} 2>/dev/null

# field KEY: prints each value of that key in the JSON on the standard input.
field() { grep -oE "\"$1\": ?[^,}]+" | sed -E 's/^[^:]*: ?//'; }

# includes NEW OLD: the JSON values in the file NEW have all that those in the file OLD have. They may have further keys.
includes() {
  jq -en --slurpfile is "$1" --slurpfile was "$2" '($is | length) == ($was | length) and
    all($was | paths(type != "object" and type != "array"); . as $path | ($was | getpath($path)) == ($is | getpath($path)))' >/dev/null 2>&1
}

# reports REPLICA FILTER: that filter of jq is true of the replica's status page.
reports() { curl -sf -m 5 --noproxy '*' "http://127.0.0.1:$((admin + $1))/status" | jq -e "$2" >/dev/null; }

# status REPLICA KEY: prints a value from the status page of a replica. The script sets admin to the port of replica 0.
status() { curl -sf -m 5 --noproxy '*' "http://127.0.0.1:$((admin + $1))/status" | field "$2"; }

# await_status REPLICA KEY: is like status, but waits for a replica that is starting or busy.
await_status() { await "replica $1 reports '$2'" status "$@"; }

# exceeds REPLICA KEY NUMBER: that value on the status page of a replica is greater than the number.
exceeds() { [ "$(status "$1" "$2")" -gt "$3" ] 2>/dev/null; }

in_epoch() { [ "$(status "$1" epoch)" = "$2" ]; }

# converged REPLICA...: these replicas have executed the same blocks and have the same state.
converged() {
  local i state first=
  for i; do
    state=$(status "$i" '(executed|state)') || return 1
    [ "${first:=$state}" = "$state" ] || return 1
  done
}

# compacted BLOCK REPLICA...: adds blocks with the script's function advance, and reports whether the logs of these
# replicas begin after BLOCK.
compacted() {
  local i
  advance || return 1
  for i in "${@:2}"; do exceeds "$i" first "$1" || return 1; done
}

# leave_behind REPLICA...: advances these replicas until the fourth one can only catch up by state transfer, from a
# snapshot that they have made.
leave_behind() {
  local i executed newest=0
  for i; do
    executed=$(await_status "$i" executed)
    newest=$((executed > newest ? executed : newest))
  done
  patience=$patience_to_fill await 'the logs are compacted' compacted $((newest + 32)) "$@"
}

# member VERSION ARGUMENT...: runs `twothirds member` for the cluster in the directory net.
member() { "${program[$1]}" member "${@:2}" --genesis net/genesis.toml >member.log 2>&1; }

# replace_member: has the old version replace member 3 with the spare member 4, which leads to epoch 3. The script's
# function start must pass flags to the replica.
replace_member() {
  local flags=(--bootstrap)
  start old 4
  member old replace 3 net/replica4/key.pem "127.0.0.1:$((port + 4))" --key net --apply || fail 'replica 3 is not replaced'
  kill "${pids[3]}" 2>/dev/null || true # It exits by itself once it learns that it has been removed.
  wait "${pids[3]}" || true
  unset 'pids[3]'
}
