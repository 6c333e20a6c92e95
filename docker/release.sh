#!/usr/bin/env bash
# Builds a release: the static program, its image, the Helm chart, an SBOM and signed checksums. It publishes nothing.
# Needs Rust, a C compiler, binutils, a Docker engine, helm, jq and ssh-keygen.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

usage() {
    cat >&2 <<'USAGE'
usage: release.sh --key FILE [--out DIR] [--tag TAG] [--image NAME] [--pgo | --program FILE]
  --key FILE      the private SSH key that signs the checksums
  --out DIR       a directory that does not exist yet; default docker/dist
  --tag TAG       fail unless this is v followed by the workspace's version
  --image NAME    the image's name, without a tag; default stakehold
  --pgo           optimise the program by a profile of the benchmark; see build.sh
  --program FILE  a static program built from this checkout, to use instead of building one
USAGE
    exit 2
}

fail() {
    echo "release.sh: $*" >&2
    exit 1
}

key='' out=$here/dist tag='' image=stakehold program='' build=()
while [ $# -gt 0 ]; do
    if [ "$1" = --pgo ]; then
        build=(--pgo)
        shift
        continue
    fi
    [ $# -ge 2 ] || usage
    case $1 in
    --key) key=$2 ;;
    --out) out=$2 ;;
    --tag) tag=$2 ;;
    --image) image=$2 ;;
    --program) program=$2 ;;
    *) usage ;;
    esac
    shift 2
done
[ -n "$key" ] || usage
[[ -z $program || ${#build[@]} -eq 0 ]] || usage

# Prints a CycloneDX document of the crates that are compiled for the program. `cargo metadata` would unify features
# across the workspace, and so list the simulator's crates too.
sbom() {
    (cd "$here/.." && cargo tree --locked -p stakehold --edges normal --prefix none --format '{p}|{l}|') |
        jq --raw-input --null-input --rawfile lock "$here/../Cargo.lock" '
            ([$lock | capture("name = \"(?<name>.+)\"\nversion = \"(?<version>.+)\"\nsource = .+\nchecksum = \"(?<sum>.+)\""; "g")
              | {"\(.name)@\(.version)": .sum}] | add) as $sums
            | [inputs | capture("^(?<name>\\S+) v(?<version>[^ |]+)[^|]*\\|(?<licence>[^|]*)")
              | {type: "library", name, version, purl: "pkg:cargo/\(.name)@\(.version | @uri)"}
                + (if .licence == "" then {} else {licenses: [{expression: (.licence | gsub(" */ *"; " OR "))}]} end)
                + ($sums["\(.name)@\(.version)"] | if . then {hashes: [{alg: "SHA-256", content: .}]} else {} end)]
            | {bomFormat: "CycloneDX", specVersion: "1.5", version: 1,
               metadata: {component: (.[0] + {type: "application"})}, components: (.[1:] | unique)}'
}

# Everything that can be checked before the long build.
version=$(sed -n '/^\[workspace.package\]/,/^$/s/^version = "\(.*\)"$/\1/p' "$here/../Cargo.toml")
[ -z "$tag" ] || [ "$tag" = "v$version" ] || fail "the tag is $tag, but the workspace's version is $version."
[ ! -e "$out" ] || fail "$out exists; remove it, or give another --out."
for tool in cargo docker helm jq readelf ssh-keygen strip; do
    command -v "$tool" >/dev/null || fail "$tool is not installed."
done
ssh-keygen -l -f "$key" >/dev/null || fail "$key is not an SSH key."
docker info >/dev/null || fail "no Docker engine answers."

# --out appears only when it is complete.
mkdir -p "$(dirname "$out")"
work=$(mktemp -d "$(cd "$(dirname "$out")" && pwd)/.release.XXXXXX")
trap 'rm -rf "$work"' EXIT
files=$work/files
mkdir "$files"

if [ -n "$program" ]; then
    cp "$program" "$work/stakehold"
else
    "$here/build.sh" "${build[@]}" "$work/stakehold"
fi
headers=$(readelf --program-headers "$work/stakehold")
[[ $headers != *INTERP* ]] || fail "the program is linked dynamically, and the image has no libraries."
# Symbols stay, for backtraces.
strip --strip-debug "$work/stakehold"
chmod 755 "$work/stakehold"

tar -c -C "$here" Dockerfile -C "$work" stakehold | docker build --quiet --tag "$image:$version" - >/dev/null
reported=$(docker run --rm --network none "$image:$version" --version)
[ "$reported" = "stakehold $version" ] || fail "the program is \"$reported\", but the workspace's version is $version."

name=stakehold-$version-$(uname -m)-linux
mv "$work/stakehold" "$files/$name"
docker save "$image:$version" | gzip --no-name >"$files/$name-image.tar.gz"
helm package "$here/helm/stakehold" --version "$version" --app-version "$version" --destination "$files" >/dev/null
sbom >"$files/$name.cdx.json"

(cd "$files" && sha256sum stakehold-* >SHA256SUMS)
ssh-keygen -q -Y sign -n stakehold-release -f "$key" "$files/SHA256SUMS"
mv "$files" "$out"
ls "$out"
