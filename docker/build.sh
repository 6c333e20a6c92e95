#!/usr/bin/env bash
# Builds the static program that a release ships. Needs Rust and a C compiler; --pgo also needs llvm-profdata.
set -euo pipefail

usage() {
    cat >&2 <<'USAGE'
usage: build.sh [--pgo] FILE
  --pgo  build twice, and optimise the second build for what `stakehold bench` runs in the first
  FILE   where the program goes
USAGE
    exit 2
}

pgo=false
if [ "${1:-}" = --pgo ]; then
    pgo=true
    shift
fi
[[ $# -eq 1 && $1 != -* ]] || usage
program=$(cd "$(dirname "$1")" && pwd)/$(basename "$1")
cd "$(dirname "$0")/.."
host=$(rustc --print host-tuple)

# RUSTFLAGS replaces the simulator's `tokio_unstable`, which enlarges every task, timer and channel. With --target, the
# flags do not reach build scripts and macros.
build() {
    RUSTFLAGS="-C target-feature=+crt-static ${2:-}" cargo build --profile dist --locked --target "$host" --bin stakehold
    cp "${CARGO_TARGET_DIR:-target}/$host/dist/stakehold" "$1"
}

if ! $pgo; then
    build "$program"
    exit
fi

profdata=${LLVM_PROFDATA:-$(rustc --print sysroot)/lib/rustlib/$host/bin/llvm-profdata}
if ! command -v "$profdata" >/dev/null; then
    echo "build.sh: --pgo needs llvm-profdata; run \`rustup component add llvm-tools\`, or set LLVM_PROFDATA." >&2
    exit 1
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
build "$work/stakehold" "-C profile-generate"

# Code that no load runs is optimised for size, so these cover every busy path of a node.
while read -ra load; do
    echo "Training: bench ${load[*]}" >&2
    LLVM_PROFILE_FILE=$work/%p.profraw "$work/stakehold" bench --embedded --duration 5s --warm-up 1s "${load[@]}" \
        </dev/null >/dev/null
done <<'LOADS'
--wallets 10000
--wallets 10000 --clients 8
--wallets 10000 --groups 1
--wallets 10000 --mode quic --clients 512
--wallets 10000 --batch 50
--wallets 10000 --nodes 5
--mode mix
--mode api --wallets 50
--mode feed --followers 200
--mode settle --wallets 10000 --bets 100000
LOADS
"$profdata" merge -o "$work/stakehold.profdata" "$work"/*.profraw
build "$program" "-C profile-use=$work/stakehold.profdata"
