# Builds a release for each version tag, and keeps its files with the run. docker/release.sh does all the work.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  release:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
        run: |
          (umask 077 && printf '%s\n' "$RELEASE_KEY" >"$RUNNER_TEMP/key")
          unset RELEASE_KEY
          docker/release.sh --key "$RUNNER_TEMP/key" --tag "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v4
        with:
          name: stakehold-${{ github.ref_name }}
          path: docker/dist
          if-no-files-found: error
