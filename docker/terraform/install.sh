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
    # systemd gives the directory to the unit's user.
    mkdir -p "$home"
    if [ "$role" = founder ]; then
        mkdir "$work/files"
        tar -x --no-same-owner -f "$work/secret" -C "$work/files"
        # Never data/: its permit would let a replaced machine found a second cluster.
        (cd "$work/files" && cp node.toml ca.pem node.pem node.key "$home")
        if [ -e "$work/files/ca.key" ]; then cp "$work/files/ca.key" "$home"; fi
        if [ -e "$work/files/encryption.keys" ]; then cp "$work/files/encryption.keys" "$home"; fi
        if [ -e "$work/files/log.key" ]; then cp "$work/files/log.key" "$home"; fi
        cp "$work/files/founding.json" "$home"
    else
        cp "$work/secret" "$home/join.token"
    fi
fi
if [ -e "$home/ca.key" ] && ! grep -q '^STAKEHOLD_TLS_CA_KEY=' /etc/stakehold/node.env; then
    echo "STAKEHOLD_TLS_CA_KEY=$home/ca.key" >>/etc/stakehold/node.env
fi

systemctl daemon-reload
systemctl enable --now --no-block stakehold.service
