name: Test

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  # A change gets one job, in which .ci/run chooses the shards. Weekly and manual runs get a job for every shard.
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      shards: ${{ steps.list.outputs.shards || '[""]' }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: List the shards
        id: list
        if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: |
          shards=$(sudo ./test --list | awk 'NF { print $1 }' | jq -Rcn '[""] + [inputs]')
          echo "shards=$shards" >> "$GITHUB_OUTPUT"

  test:
    name: ${{ matrix.shard || 'ci' }}
    needs: plan
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        shard: ${{ fromJSON(needs.plan.outputs.shards) }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # for the build number and the base commit
          persist-credentials: false
      - uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - name: Run the tests as root
        env:
          SHARD: ${{ matrix.shard }}
          TRIREME_CI_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
        run: |
          command=(.ci/run)
          [ -z "$SHARD" ] || command=(./test --shard "$SHARD")
          sudo --preserve-env=DOTNET_ROOT,TRIREME_CI_BASE env "PATH=$PATH" "${command[@]}"
      - name: Make the results readable
        if: always()
        run: |
          [ ! -d artifacts/test-results ] || sudo chown -R "$USER" artifacts/test-results
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: results-${{ matrix.shard || 'ci' }}-${{ github.run_attempt }}
          path: artifacts/test-results
          retention-days: 14
