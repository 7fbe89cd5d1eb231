# Starts a run from a schedule or a form, and collects verdicts from another schedule. See docs/how-to/run-in-ci.md.
# Add this file to .gitlab-ci.yml, and save soak.sh as ci/soak.sh.
variables:
  SOAK_NAMESPACE: shop
  SOAK_TEMPLATE: nightly
  SOAK_SERVICE_ACCOUNT: soak
  SOAK_ACTION:
    description: Job to execute
    value: none
    options: [none, start, collect]
  SOAK_PARAMETERS:
    description: Parameters of the template as NAME=VALUE, separated by spaces
    value: ""
  SOAK_PULL_REQUEST:
    description: Number of the merge request that gets the summary
    value: ""

.soak:
  image: alpine:3.22
  timeout: 20m
  before_script:
    - apk add --no-cache bash curl jq kubectl
    - curl --fail --silent --show-error --location "$SOAK_PLUGIN_URL" | tar -xz -C /usr/local/bin kubectl-soak
    - export KUBECONFIG="$SOAK_KUBECONFIG"

soak-start:
  extends: .soak
  rules:
    - if: $SOAK_ACTION == "start"
  script:
    - SOAK_COMMIT="$CI_COMMIT_SHA" ci/soak.sh start "$SOAK_TEMPLATE" --service-account "$SOAK_SERVICE_ACCOUNT"

soak-collect:
  extends: .soak
  rules:
    - if: $SOAK_ACTION == "collect"
  # Two collections at the same time would publish a verdict twice.
  resource_group: soak-collect
  script:
    - |
      result() { jq --raw-output ".$1" "soak-reports/$run/result.json"; }
      post() { curl --fail --silent --show-error --output /dev/null --header "PRIVATE-TOKEN: $SOAK_GITLAB_TOKEN" "$@"; }
      publish() {
        project="$CI_API_V4_URL/projects/$CI_PROJECT_ID"
        if [ "$(result state)" = success ]; then state=success; else state=failed; fi
        post "$project/statuses/$(result commit)" --data "name=soak&state=$state" --data-urlencode "target_url=$CI_JOB_URL" || return
        [ -z "$(result pullRequest)" ] ||
          post "$project/merge_requests/$(result pullRequest)/notes" --data-urlencode "body@soak-reports/$run/report.md"
      }
      code=0
      runs=$(ci/soak.sh due)
      for run in $runs; do
        ci/soak.sh collect "$run" || code=$?
        # After an error, the next collection repeats the run.
        if [ -f "soak-reports/$run/result.json" ] && publish; then ci/soak.sh acknowledge "$run"; else code=1; fi
      done
      exit "$code"
  artifacts:
    when: always
    paths: [soak-reports]
    reports:
      junit: soak-reports/*/junit.xml
