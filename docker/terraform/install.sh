#!/bin/sh
# Installs and starts a node on a machine's first boot. It can be repeated after a failure.
#   stakehold-install NAME ROLE PROGRAM_URL PROGRAM_SHA256 SECRET_COMMAND
set -eu
name=$1 role=$2 url=$3 sha256=$4 secret_command=$5
home=/var/lib/stakehold
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

curl --fail --silent --show-error --location --retry 5 --output "$work/stakehold" "$url"
echo "$sha256  $work/stakehold" | sha256sum --check --quiet
install -D -m 755 "$work/stakehold" /usr/local/bin/stakehold
systemd-sysusers /etc/sysusers.d/stakehold.conf

# A volume that was moved from another machine already holds its node.
if [ ! -e "$home/founding.json" ]; then
    umask 077
    NODE_NAME=$name NODE_ROLE=$role sh -c "$secret_command" >"$work/secret"
    if [ ! -s "$work/secret" ]; then
        echo "The secret command printed nothing for $name." >&2
        exit 1
    fi
    mkdir "$work/files"
    cd "$work/files"
    if [ -n "$(tar -t -f ../secret 2>/dev/null)" ]; then
        tar -x --no-same-owner -f ../secret
    else
        cp ../secret join.token
    fi
    if [ "$role" = founder ]; then
        required="node.toml ca.pem node.pem node.key founding.json"
    elif [ -e founding.json ]; then
        echo "The secret of $name has another node's founding.json." >&2
        exit 1
    else
        required=join.token
    fi
    for file in $required; do
        if [ ! -f "$file" ]; then
            echo "The secret of $name has no $file." >&2
            exit 1
        fi
    done
    # systemd gives the directory to the unit's user.
    mkdir -p "$home"
    # No directory: the permit in data/ would let a replaced machine found a second cluster.
    find . -mindepth 1 -maxdepth 1 ! -type f -printf 'Skipping %f, which is not a regular file.\n' >&2
    find . -maxdepth 1 -type f ! -name founding.json -exec cp -t "$home" {} +
    # Last, because it marks the directory as complete.
    if [ "$role" = founder ]; then cp founding.json "$home"; fi
fi
if [ -e "$home/ca.key" ] && ! grep -q '^STAKEHOLD_TLS_CA_KEY=' /etc/stakehold/node.env; then
    echo "STAKEHOLD_TLS_CA_KEY=$home/ca.key" >>/etc/stakehold/node.env
fi

systemctl daemon-reload
systemctl enable --now --no-block stakehold.service
