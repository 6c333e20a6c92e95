#!/bin/sh
# Prints the Secret with the founders' files, from the directory that `stakehold init` wrote:
#   secret.sh RELEASE DIR | kubectl apply --server-side -f -
# It leaves out ca.key, and each node's data/, whose permit would found a second cluster on an empty volume.
set -eu
if [ $# -ne 2 ] || [ ! -f "$2/n1/founding.json" ]; then
    echo "usage: secret.sh RELEASE DIR, where DIR is the --dir of \`stakehold init\`" >&2
    exit 2
fi
cd "$2"

entry() {
    encoded=$(base64 <"$2")
    printf '  %s: %s\n' "$1" "$(printf %s "$encoded" | tr -d '\n')"
}

entries() {
    entry ca.pem ca.pem
    entry founding.json n1/founding.json
    for node in n[0-9]*; do
        for file in node.toml node.pem node.key; do
            entry "$node.$file" "$node/$file"
        done
    done
}

# Nothing is printed unless every file can be read.
data=$(entries)
printf 'apiVersion: v1\nkind: Secret\nmetadata:\n  name: %s-founders\ndata:\n%s\n' "$1" "$data"
