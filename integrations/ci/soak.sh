#!/usr/bin/env bash
# Starts runs in one CI job and collects their verdicts in another. Requires kubectl, kubectl-soak and jq.
set -euo pipefail

usage() {
  cat >&2 <<'END'
Usage:
  soak.sh start ARGUMENT...  Start a run with the arguments of `kubectl soak run`, and print its name
  soak.sh due                List the unacknowledged runs that have finished or are overdue
  soak.sh collect RUN        Write the report, and exit with the code of `kubectl soak wait`
  soak.sh acknowledge RUN    Remove the run from the list of `due`

Variables:
  SOAK_NAMESPACE     Namespace of the runs. Required
  SOAK_PIPELINE      Label value that separates the pipelines of a namespace. Defaults to ci
  SOAK_PARAMETERS    Parameters of the run as NAME=VALUE, separated by spaces
  SOAK_COMMIT        Commit that the run tests
  SOAK_PULL_REQUEST  Number of the pull request or merge request for the summary
  SOAK_MAX_HOURS     Age at which an active run is overdue. Defaults to 72
  SOAK_TIMEOUT       Time that `collect` waits for the end of the run. Defaults to 1m
  SOAK_REPORTS       Directory with a subdirectory for each report. Defaults to soak-reports
END
  exit 2
}

label=soak.dev/pipeline

kube() { kubectl "$@" --namespace "$SOAK_NAMESPACE"; }

start() {
  local options=(--label "$label=${SOAK_PIPELINE:-ci}") parameters parameter run
  if [[ ! ${SOAK_PULL_REQUEST:-} =~ ^[0-9]*$ ]]; then
    echo "error: SOAK_PULL_REQUEST must be a number" >&2
    exit 2
  fi
  [[ -z ${SOAK_COMMIT:-} ]] || options+=(--annotation "soak.dev/git-commit=$SOAK_COMMIT")
  [[ -z ${SOAK_PULL_REQUEST:-} ]] || options+=(--annotation "soak.dev/pull-request=$SOAK_PULL_REQUEST")
  read -ra parameters -d '' <<<"${SOAK_PARAMETERS:-}" || true
  for parameter in ${parameters[@]+"${parameters[@]}"}; do
    options+=("--set=$parameter")
  done
  run=$(kube soak run "$@" "${options[@]}" --output name)
  echo "${run#*/}"
}

# Without the age, the pipeline would never report a run that no operator executes.
due() {
  kube soak get --selector "$label=${SOAK_PIPELINE:-ci}" --output json |
    jq --raw-output --argjson hours "${SOAK_MAX_HOURS:-72}" '
      .items[]
      | select(
          (.status.finishedAt and .status.rerunToken == .spec.rerunToken)
          or now - (.metadata.creationTimestamp | fromdate) >= $hours * 3600)
      | .metadata.name'
}

collect() {
  local run=$1 directory=${SOAK_REPORTS:-soak-reports}/$1 code=0
  mkdir -p "$directory"
  rm -f "$directory"/{report.md,summary.json,result.json}
  # The prefix keeps messages of the run from starting a command of the CI system.
  kube soak wait "$run" --timeout "${SOAK_TIMEOUT:-1m}" --report "$directory" 2>&1 | sed 's/^/| /' || code=$?
  case $code in
    0 | 3) ;;
    4 | 5) kube soak doctor "$run" || true ;;
    *) exit "$code" ;;
  esac
  [[ -f $directory/report.md ]] || echo "Run $run did not finish in time, and has no results." >"$directory/report.md"

  # Users of the namespace can change annotations, and the pipeline uses these two in URLs.
  local result
  result=$(kube soak get "$run" --output json | jq --argjson code "$code" '
    def annotation(name; pattern): (.metadata.annotations[name] | strings | select(test(pattern))) // "";
    {
      run: .metadata.name,
      state: (if $code == 0 then "success" elif $code == 3 then "failure" else "error" end),
      message: (if $code == 5 then "The run did not finish in time" else "\(.status.reason): \(.status.message)" end),
      commit: annotation("soak.dev/git-commit"; "\\A[0-9a-f]+\\z"),
      pullRequest: annotation("soak.dev/pull-request"; "\\A[0-9]+\\z")
    }')
  echo "$result" >"$directory/result.json"
  [[ -z ${GITHUB_STEP_SUMMARY:-} ]] || show_in_github "$directory"
  exit "$code"
}

# Adds the report to the summary of the job, and annotates the verdict and the failures.
show_in_github() {
  local escape='def escape: gsub("%"; "%25") | gsub("\r"; "%0D") | gsub("\n"; "%0A");'
  cat "$1/report.md" >>"$GITHUB_STEP_SUMMARY"
  jq --raw-output "$escape"'
    "::\(if .state == "success" then "notice" else "error" end) title=Run \(.run)::\(.message | escape)"' "$1/result.json"
  [[ ! -f $1/summary.json ]] || jq --raw-output "$escape"'
    (.failures // [])[:10][] | "::warning::" + ("\(.phase)/\(.step): \(.reason) (x\(.count)): \(.message)" | escape)' "$1/summary.json"
}

[[ -n ${SOAK_NAMESPACE:-} ]] || usage
case ${1:-}:$# in
  start:*) start "${@:2}" ;;
  due:1) due ;;
  collect:2) collect "$2" ;;
  acknowledge:2) kube label soakruns.soak.dev "$2" "$label-" ;;
  *) usage ;;
esac
