# Functions for the scripts that run clusters, released.cluster and released.abci. Sourcing this file changes into a
# temporary directory. At the exit, that directory is removed and the processes in pids are killed.
set -euo pipefail
declare -A pids=()
tmp=$(mktemp -d)
cd "$tmp"

finish() {
  [ "${#pids[@]}" -eq 0 ] || kill -KILL "${pids[@]}" || true
  wait
  rm -rf "$tmp"
} 2>/dev/null
trap finish EXIT

phase() { echo "${SECONDS}s: $1"; }
fail() { echo "FAILED: $1"; tail -n 8 ./*.log; exit 1; }

# await DESCRIPTION COMMAND...: repeats a command until it succeeds, for at most a minute.
await() {
  local end=$((SECONDS + 60))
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

# status REPLICA KEY: prints a value from the status page of a replica. The script sets admin to the port of replica 0.
status() { curl -sf -m 5 --noproxy '*' "http://127.0.0.1:$((admin + $1))/status" | field "$2"; }

# exceeds REPLICA KEY NUMBER: that value on the status page of a replica is greater than the number.
exceeds() { [ "$(status "$1" "$2")" -gt "$3" ] 2>/dev/null; }
