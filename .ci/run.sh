# Runs the steps of .ci/run, and reports their times and failures.
# shellcheck shell=bash disable=SC2034,SC2154 # .ci/run sets gate and full, and reads modules.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

timeout=-timeout=20m # On a busy host, the longest package comes close to the default of ten minutes.

# packages MODULE: prints the directories that have tests, such as ./client.
packages() {
  local module
  module=$(go list -C "$1" -m)
  go list -C "$1" -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./... | sed "s#^$module#.#"
}

# test_each MODULE FLAG...: tests the packages on the standard input.
test_each() {
  local list
  mapfile -t list
  [ "${#list[@]}" -gt 0 ] || { echo 'no package is selected'; return 1; }
  check go test -C="$1" "${list[@]}" "${@:2}"
}

# record COMMAND...: fails the step, and keeps the command that repeats the failure in the working tree.
record() {
  local word line="CI=true RAPID_SEED=$RAPID_SEED${TWOTHIRDS_LONG:+ TWOTHIRDS_LONG=1}"
  [ ! -d "$conda" ] || line+=" PATH=${conda@Q}:\"\$PATH\""
  for word; do
    [[ $word =~ ^[[:alnum:]_./=-]+$ ]] || word=${word@Q}
    line+=" $word"
  done
  echo "$line" >>"$results/$step.failed"
}

# record_step: is like record for a failure that only the whole step repeats.
record_step() { echo "SEED=$SEED $invocation $step" >>"$results/$step.failed"; }

# check COMMAND...: runs a command once. If it fails, the step goes on, so that one run reports all failures.
check() {
  if [ "${*:1:2}" = 'go test' ]; then
    check_tests "${@:3}"
  else
    "$@" || record "$@"
  fi
}

# failures FILE: reads the events of go test, and prints each failed test after its package. It prints a package alone if
# that has failed outside its tests, and with "none" if it has passed although all its tests or their subtests were skipped.
failures() {
  jq -rs 'def tests(action): map(select(.Test and .Action == action) | .Test);
    map(select(.Package)) | group_by(.Package)[]
    | .[0].Package as $package
    | (tests("fail") | map(split("/")[0]) | unique) as $failed
    | tests("skip") as $skipped
    | (tests("pass") | any("\(.)/" as $parent | $skipped | all(startswith($parent) | not))) as $ran
    | if $failed != [] then "\($package) \($failed[])"
      elif any(.Action == "fail") then $package
      elif any(.Action == "pass") and ($ran | not) then "\($package) none"
      else empty end' "$1"
}

# check_tests ARGUMENT...: runs go test, and records each failed test. A flag and its value must be one argument.
check_tests() {
  local events=$results/$step.json status=0 argument directory=() flags=(-count=1 "$timeout") failed package name
  for argument; do
    case $argument in
    -C=.) ;;
    -C=*) directory=("$argument") ;;
    -*) flags+=("$argument") ;;
    esac
  done
  : >"$events"
  .ci/tool gotestsum --format=standard-quiet --hide-summary=skipped --jsonfile-timing-events="$events" \
    --raw-command -- go test "$@" -json || status=$?

  failed=$(failures "$events")
  if [ -z "$failed" ]; then
    [ "$status" -eq 0 ] || record go test "$@" -count=1 "$timeout"
    return 0
  fi
  while read -r package name; do
    local command=(go test "${directory[@]}" "$package" "${flags[@]}")
    case $name in
    '') record "${command[@]}" ;;
    none)
      echo "FAIL: $package ran no test; give it one that is not skipped"
      record_step
      ;;
    *) record "${command[@]}" -run "^$name\$" ;;
    esac
  done <<<"$failed"
}

call_step() (
  set -e
  "${kind}_$step"
)

# run_step: runs the step in the variable step, under a heading, and keeps its verdict and times.
run_step() {
  local TIMEFORMAT='%0R %0U %0S' status elapsed user system verdict=ok
  printf '\n=== %s\n' "$step"
  set +e
  { time call_step 2>&1; } 2>"$results/$step.time"
  status=$?
  set -e
  [ "$status" -eq 0 ] || record_step
  [ ! -e "$results/$step.failed" ] || verdict=FAILED
  read -r elapsed user system < <(tail -n 1 "$results/$step.time")
  printf '%-6s %-16s %4d s, %4d s of processor time\n' $verdict "$step" "$elapsed" $((user + system)) | tee "$results/$step.verdict"
}

run_steps() {
  local step
  for step in "${steps[@]}"; do
    run_step
    if [[ $step =~ ^(format|lint)$ && -e $results/$step.failed ]]; then break; fi
  done
}

# report: prints the verdicts, and ends with the commands that repeat the failures.
report() {
  local step passed=0 failed=()
  printf '\n=== %s with SEED=%d took %dm %02ds\n' "$invocation" "$SEED" $((SECONDS / 60)) $((SECONDS % 60))
  for step in "${steps[@]}"; do
    if [ -e "$results/$step.failed" ]; then
      failed+=("$results/$step.failed")
    elif [ -e "$results/$step.verdict" ]; then
      passed=$((passed + 1))
    fi
    cat "$results/$step.verdict" 2>/dev/null || printf '%-6s %-16s not run\n' - "$step"
  done
  [ "$kind" = full ] || echo 'The gate omits the checks of the full run. ".ci/run --help" says which of them a change needs.'
  echo "$passed passed, ${#failed[@]} failed"
  [ "${#failed[@]}" -gt 0 ] || return 0
  printf '\nThese commands repeat the failures:\n'
  cat "${failed[@]}" | uniq
  return 1
}

# copy_tree DIRECTORY: replaces that directory with a clone that has the files of the working tree, except for ignored ones.
copy_tree() {
  local file
  if git config --get-regexp '^remote\..*\.promisor$' true >/dev/null; then
    echo 'a copy of a partial clone would lack the files of the releases; clone the repository without --filter'
    exit 2
  fi
  rm -rf "$1"
  git clone --quiet --no-checkout . "$1"
  git ls-files -z --cached --others --exclude-standard --deduplicate | while IFS= read -rd '' file; do
    if [ -f "$file" ] || [ -L "$file" ]; then printf '%s\0' "$file"; fi
  done | xargs -0 cp --no-dereference --parents --target-directory "$1" --
  git -C "$1" add --all --force
}

usage() {
  printf '%s\nusage: .ci/run [STEP...]        with the steps %s\n' "$1" "${gate[*]}"
  printf '       .ci/run full [STEP...]   with the steps %s\n' "${full[*]}"
  printf '       .ci/run --help           describes the steps\n'
  exit 2
} >&2

# parse ARGUMENT...: selects the kind of run, its steps and its seed. The gate's verdict does not depend on chance.
parse() {
  local step
  kind=gate invocation=.ci/run steps=("${gate[@]}")
  if [ "${1:-}" = full ]; then
    kind=full invocation='.ci/run full' steps=("${full[@]}")
    SEED=${SEED:-$((RANDOM << 15 | RANDOM | 1))}
    shift
  fi
  for step; do
    declare -F -- "${kind}_$step" >/dev/null || usage "$invocation has no step '$step'"
  done
  [ $# -eq 0 ] || steps=("$@")
  [[ ${SEED:=1} =~ ^[1-9][0-9]{0,14}$ ]] || usage "SEED must be a positive number of at most 15 digits, and not '$SEED'"
}

set_environment() {
  export CI=true # A check that lacks a tool or the git history fails instead of being skipped.
  export RAPID_SEED=$SEED TWOTHIRDS_LONG='' MAKEFLAGS=--no-print-directory
  [ "$kind" = gate ] || TWOTHIRDS_LONG=1
  conda=$TWOTHIRDS_WORK/conda/bin
  export PATH=$conda:$PATH
  export GOGC=${GOGC:-400} GOMEMLIMIT=${GOMEMLIMIT:-4GiB} # The Go tools and the simulations then collect less often.
  export GORACE=${GORACE:-atexit_sleep_ms=50}             # The default delays the exit of each process by a second.
  # No flag here may reach the compiler, or the run would not share the build cache with ordinary commands.
  GOFLAGS="-count=1 $timeout -vet=off $(go env GOFLAGS)"
  export GOFLAGS
}

# main starts .ci/run again under the lock, and then once more in the copy.
main() {
  case "$*" in -h | --help | 'full -h' | 'full --help') exec cat .ci/run.txt ;; esac
  parse "$@"
  unset GIT_DIR GIT_INDEX_FILE GIT_WORK_TREE # In a git hook, these would redirect the commands in the copy.
  [ -n "${TWOTHIRDS_OWNER_ci:-}" ] || exec .ci/exclusive ci .ci/run "$@"
  if [ ! . -ef "$TWOTHIRDS_WORK/tree" ]; then
    copy_tree "$TWOTHIRDS_WORK/tree"
    exec "$TWOTHIRDS_WORK/tree/.ci/run" "$@"
  fi
  echo "checking a copy of the working tree in $PWD, with SEED=$SEED"
  results=$TWOTHIRDS_WORK/results
  rm -rf "$results"
  mkdir "$results"
  set_environment
  .ci/install tools
  modules=$(make --silent modules)
  run_steps
  report
}
