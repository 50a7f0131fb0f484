# Starts a pod's node. The pods of a StatefulSet share one template, so this decides what differs between them.
set -eu
files=/etc/ticketrail

TICKETRAIL_NODE_ID=$POD_NUMBER
[ ! -e "$files/ids/node-id-$POD_NUMBER" ] || TICKETRAIL_NODE_ID=$(cat "$files/ids/node-id-$POD_NUMBER")
export TICKETRAIL_NODE_ID
if [ "$TICKETRAIL_NODE_ID" -le 3 ]; then
    export TICKETRAIL_BOOTSTRAP="$FIRST_MEMBERS"
else
    export TICKETRAIL_JOIN="$FIRST_ENDPOINTS" TICKETRAIL_ADVERTISE="$POD_HOST:7400" TICKETRAIL_PEER_ADVERTISE="$POD_HOST:7500"
fi

token=$(tr -d '[:space:]' <"$files/secrets/admin.token")
if ! printf %s "$token" | grep -Eqx 'trk1_[0-9a-f]{16}_[0-9a-f]{64}'; then
    echo "the administrator's Secret has no token: make one as trk1_\$(openssl rand -hex 8)_\$(openssl rand -hex 32)" >&2
    exit 2
fi
{
    cat "$files/pod/ticketrail.toml"
    printf '\nusers.first_admin_token_sha256 = "%s:%s"\n' "$(printf %s "$token" | cut -c 6-21)" "$(printf %s "$token" | sha256sum | cut -c 1-64)"
} >/run/ticketrail/ticketrail.toml
exec ticketrail serve --config /run/ticketrail/ticketrail.toml
