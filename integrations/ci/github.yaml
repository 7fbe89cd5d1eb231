# Starts a run every night or from a form, and collects verdicts every hour. See docs/how-to/run-in-ci.md.
# Save this file as .github/workflows/soak.yaml, and soak.sh as ci/soak.sh.
name: Soak

on:
  workflow_dispatch:
    inputs:
      parameters:
        description: Parameters of the template as NAME=VALUE, separated by spaces
      pull-request:
        description: Number of the pull request that gets the summary
  schedule:
    - cron: "7 1 * * *"
    - cron: "37 * * * *"

env:
  SOAK_NAMESPACE: shop
  SOAK_TEMPLATE: nightly
  SOAK_SERVICE_ACCOUNT: soak

permissions: {}

# Two collections at the same time would publish a verdict twice.
concurrency: soak-${{ github.event.schedule || github.run_id }}

defaults:
  run: {shell: bash}

jobs:
  start:
    if: github.event.schedule != '37 * * * *'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions: {contents: read, statuses: write}
    steps:
      - &checkout
        uses: actions/checkout@v5
        with: {persist-credentials: false}
      - &connect
        name: Install the plugin and the kubeconfig
        env:
          PLUGIN_URL: ${{ vars.SOAK_PLUGIN_URL }}
          CONFIG: ${{ secrets.SOAK_KUBECONFIG }}
        run: |
          curl --fail --silent --show-error --location "$PLUGIN_URL" | tar -xz -C "$RUNNER_TEMP" kubectl-soak
          echo "$RUNNER_TEMP" >>"$GITHUB_PATH"
          (umask 077 && echo "$CONFIG" >"$RUNNER_TEMP/kubeconfig")
          echo "KUBECONFIG=$RUNNER_TEMP/kubeconfig" >>"$GITHUB_ENV"
      - name: Start the run
        env:
          GH_TOKEN: ${{ github.token }}
          SOAK_COMMIT: ${{ github.sha }}
          SOAK_PARAMETERS: ${{ inputs.parameters }}
          SOAK_PULL_REQUEST: ${{ inputs.pull-request }}
        run: |
          run=$(ci/soak.sh start "$SOAK_TEMPLATE" --service-account "$SOAK_SERVICE_ACCOUNT")
          gh api --silent "repos/$GITHUB_REPOSITORY/statuses/$SOAK_COMMIT" -f context=soak -f state=pending -f description="Run $run"

  due:
    if: github.event.schedule == '37 * * * *'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions: {contents: read}
    outputs:
      runs: ${{ steps.list.outputs.runs }}
    steps:
      - *checkout
      - *connect
      - id: list
        run: |
          runs=$(ci/soak.sh due | jq --raw-input --null-input --compact-output '[inputs][:100]')
          echo "runs=$runs" >>"$GITHUB_OUTPUT"

  verdict:
    needs: due
    if: needs.due.outputs.runs != '[]'
    strategy:
      fail-fast: false
      matrix:
        run: ${{ fromJSON(needs.due.outputs.runs) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions: {contents: read, pull-requests: write, statuses: write}
    env:
      RUN: ${{ matrix.run }}
    steps:
      - *checkout
      - *connect
      - name: Collect the verdict
        run: ci/soak.sh collect "$RUN"
      # GitHub Enterprise Server needs version 3 of this action. The verdict is published even without the report.
      - name: Store the report
        if: ${{ !cancelled() && hashFiles('soak-reports/*/result.json') != '' }}
        uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.run }}
          path: soak-reports/${{ matrix.run }}
          overwrite: true
      # If this step fails, the next collection repeats the job.
      - name: Publish the verdict
        if: ${{ !cancelled() && hashFiles('soak-reports/*/result.json') != '' }}
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          result() { jq --raw-output ".$1" "soak-reports/$RUN/result.json"; }
          gh api --silent "repos/$GITHUB_REPOSITORY/statuses/$(result commit)" -f context=soak -f state="$(result state)" \
            -f description="Run $RUN" -f target_url="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/actions/runs/$GITHUB_RUN_ID"
          if [[ -n $(result pullRequest) ]]; then
            gh pr comment "$(result pullRequest)" --body-file "soak-reports/$RUN/report.md"
          fi
          ci/soak.sh acknowledge "$RUN"
