# Runs the gate, .ci/run. This workflow has never run on GitHub: only actionlint has checked it, so its first run may
# need mending. .ci/README.md describes the gate.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:12 # the steps run as root, which the installation of packages needs
      # --init: the tests kill programs and servers, and without a process that reaps orphans they stay as zombies.
      # seccomp: Docker's filter refuses `setarch -R`, which frees the addresses that the thread sanitizer needs.
      options: --init --security-opt seccomp=unconfined

    steps:
      # Without git, the checkout is an archive that has no history. The folder belongs to the runner's user, so git
      # refuses it to root unless it is marked as safe. A clone from the folder looks at .git instead.
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          git config --system --add safe.directory "$GITHUB_WORKSPACE/.git"

      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests build released commits from the history
          persist-credentials: false

      # The action only puts micromamba into PATH. The gate then gets MySQL 8.4 and RabbitMQ 4.2 with it.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none

      # This time-out is shorter than the job's, so that the logs of a run that hangs are still uploaded.
      - name: Run the gate
        timeout-minutes: 110
        run: .ci/run

      - name: Upload the logs
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: ci-logs
          path: build/ci
