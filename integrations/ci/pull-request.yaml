# Gates the image of each pull request, and keeps one comment with the verdict. See docs/how-to/test-pull-requests.md.
# Save this file as .github/workflows/soak-pull-request.yaml.
name: Soak pull request

on: pull_request

env:
  SOAK_NAMESPACE: shop-preview
  SOAK_WORKLOAD: deployment/shop
  SOAK_IMAGE: ghcr.io/example/shop:${{ github.event.pull_request.head.sha }}
  SOAK_FAULTS: all
  # More options of `kubectl soak test`, separated by spaces.
  SOAK_OPTIONS: ""
  # For a pull request, github.sha is a merge commit that its branch doesn't have.
  COMMIT: ${{ github.event.pull_request.head.sha }}
  PULL_REQUEST: ${{ github.event.pull_request.number }}

permissions: {}

concurrency:
  group: ${{ github.workflow }}-${{ github.event.pull_request.number }}
  cancel-in-progress: true

defaults:
  run: {shell: bash}

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions: {contents: read, packages: write, pull-requests: write}
    steps:
      # A skipped job would satisfy a required check.
      - name: Reject a fork
        if: github.event.pull_request.head.repo.full_name != github.repository
        run: |
          echo "::error::A fork gets no secrets. Review the commit, and push it to a branch of this repository."
          exit 1
      - name: Replace the previous verdict
        env:
          GH_TOKEN: ${{ github.token }}
          OUTCOME: pending
        run: &comment |
          api=$GITHUB_API_URL/repos/$GITHUB_REPOSITORY
          marker="<!-- soak $SOAK_NAMESPACE/$SOAK_WORKLOAD -->"
          report=$RUNNER_TEMP/soak-report/report.md
          phase=$(jq --raw-output .verdict.phase "$RUNNER_TEMP/soak-report/summary.json" 2>/dev/null || true)
          case $OUTCOME:$phase in
            pending:*) verdict="⏳ Running" ;;
            success:*) verdict="✅ Succeeded" ;;
            cancelled:*) verdict="⚠️ Canceled" ;;
            failure:Failed) verdict="❌ Failed" ;;
            failure:Inconclusive) verdict="⚠️ Inconclusive" ;;
            *) verdict="⚠️ No verdict, because the test didn't start or didn't finish" ;;
          esac
          head=$(gh api "$api/pulls/$PULL_REQUEST" | jq --raw-output .head.sha)
          [[ $head == "$COMMIT" ]] || verdict="⚠️ Outdated, because the pull request has another commit now" report=/dev/null
          [[ -f $report ]] || report=/dev/null
          header="$marker
          **Soak test of \`$SOAK_WORKLOAD\` in \`$SOAK_NAMESPACE\`: $verdict**

          - Commit: $COMMIT
          - Image: \`$SOAK_IMAGE\`
          - [Log and full report]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/actions/runs/$GITHUB_RUN_ID)"
          # A comment can have 65536 characters.
          jq --null-input --arg header "$header" --rawfile report "$report" '
            def cut: "- The end of the report is cut off.\n\n" + (.[:60000] | split("\n")[:-1] | join("\n"));
            {body: ($header + "\n" + ($report | if length > 60000 then cut else "\n" + . end))}' >"$RUNNER_TEMP/comment.json"
          # Each user can write the marker, so the author must match too.
          id=$(gh api --paginate "$api/issues/$PULL_REQUEST/comments?per_page=100" | jq --slurp --arg marker "$marker" '
            first(.[][] | select(.user.login == "github-actions[bot]" and (.body | startswith($marker))) | .id)')
          if [[ -n $id ]]; then
            gh api --silent --method PATCH "$api/issues/comments/$id" --input "$RUNNER_TEMP/comment.json"
          else
            gh api --silent --method POST "$api/issues/$PULL_REQUEST/comments" --input "$RUNNER_TEMP/comment.json"
          fi
      - uses: actions/checkout@v5
        with:
          ref: ${{ github.event.pull_request.head.sha }}
          persist-credentials: false
      - name: Build and push the image
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          docker build --tag "$SOAK_IMAGE" .
          docker push "$SOAK_IMAGE"
      - name: Install the plugin and the kubeconfig
        env:
          PLUGIN_URL: ${{ vars.SOAK_PLUGIN_URL }}
          CONFIG: ${{ secrets.SOAK_KUBECONFIG }}
        run: |
          curl --fail --silent --show-error --location "$PLUGIN_URL" | tar -xz -C "$RUNNER_TEMP" kubectl-soak
          echo "$RUNNER_TEMP" >>"$GITHUB_PATH"
          (umask 077 && echo "${CONFIG:?the secret SOAK_KUBECONFIG is required}" >"$RUNNER_TEMP/kubeconfig")
          echo "KUBECONFIG=$RUNNER_TEMP/kubeconfig" >>"$GITHUB_ENV"
      - name: Test the image
        id: test
        run: |
          read -ra options -d '' <<<"$SOAK_OPTIONS" || true
          # The output has text from the cluster, which must not start a workflow command.
          echo "::stop-commands::$SRANDOM$SRANDOM$SRANDOM$SRANDOM"
          # With exec, the plugin gets the signal of a canceled job, and aborts the run.
          exec kubectl soak test "$SOAK_WORKLOAD" --namespace "$SOAK_NAMESPACE" --new-image "$SOAK_IMAGE" \
            --faults "$SOAK_FAULTS" --yes --report "$RUNNER_TEMP/soak-report" "${options[@]}"
      - name: Publish the verdict
        if: always() && github.event.pull_request.head.repo.full_name == github.repository
        env:
          GH_TOKEN: ${{ github.token }}
          OUTCOME: ${{ job.status == 'cancelled' && 'cancelled' || steps.test.outcome }}
        run: *comment
      - name: Store the report
        if: always()
        uses: actions/upload-artifact@v7
        with:
          name: soak-report
          path: ${{ runner.temp }}/soak-report
          if-no-files-found: ignore
          overwrite: true
