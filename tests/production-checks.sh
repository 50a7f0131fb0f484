# shellcheck shell=bash
# Checks what docs/production.md promises. tests/production.sh sources this in the shell that has run the page.
exec </dev/null

# fails_with TEXT COMMAND...
fails_with() {
    local output
    if output=$("${@:2}" 2>&1); then return 1; fi
    [[ $output == *"$1"* ]]
}
eventually() {
    for _ in {1..90}; do "$@" && return; sleep 1; done
    return 1
}
anonymous() { ticketrail --endpoints "$ENDPOINTS" --ca ticketrail-ca.pem "$@"; }
as() {
    case $1 in
        oncall) TICKETRAIL_USER=oncall TICKETRAIL_PASSWORD=$PASSWORD anonymous "${@:2}" ;;
        *) anonymous --token-file "$1.token" "${@:2}" ;;
    esac
}
https() { curl --silent --show-error --fail --cacert ticketrail-ca.pem "https://$1" "${@:2}"; }

# Every node refuses strangers, keeps its key private, and lets on-call into the console.
for node in $NODE_1 $NODE_2 $NODE_3; do
    fails_with TLS_REQUIRED ticketrail --endpoints "$node:7400" queue list
    ENDPOINTS=$node:7400 fails_with NOT_LOGGED_IN anonymous queue list
    fails_with 401 https "$node:7600/metrics"
    fails_with 401 https "$node:7490/api/topology/export?namespace=default"
    https "$node:7490/api/login" --cookie-jar cookies --header "origin: https://$node:7490" \
        --json "{\"user\": \"oncall\", \"password\": \"$PASSWORD\"}"
    https "$node:7490/api/topology/export?namespace=default" --cookie cookies | grep orders
    [ "$(ssh "$node" stat -c %U:%a /etc/ticketrail/ticketrail.toml)" = ticketrail:600 ]
done

# only USER COMMAND...: the command works for this user, and is refused to all others except `admin`.
only() {
    for user in shop billing mailer oncall prometheus backup; do
        [ "$user" = "$1" ] || fails_with NOT_ALLOWED as "$user" "${@:2}"
    done
    as "$@"
}
only shop publish orders coffee
only oncall queue peek orders
only billing receive orders --ack
only billing publish emails invoice
ticketrail queue update emails --max-deliveries 1
only mailer receive emails --lease 1s
eventually sh -c 'ticketrail queue peek emails.dead | grep invoice'
only oncall dead redrive emails.dead
only oncall queue pause orders
only oncall queue resume orders
only backup backup --to by-hand
only admin queue purge orders --yes
only admin queue delete orders --yes
only admin user create another --write-token another.token

# Rotation keeps the newest seven. It removes the remains of a killed run, and nothing of the operator's.
backups=/var/lib/ticketrail-backups
systemctl is-active ticketrail-backup.timer
first=$(echo $backups/*)
for day in {1..8}; do cp -a "$first" "$backups/2001-01-0${day}T040000.000Z"; done
cp -a "$first" $backups/.incomplete
cp -a "$first" $backups/0-before-upgrade
systemctl start ticketrail-backup
kept=("$backups"/*Z)
[[ ${#kept[@]} = 7 && ${kept[0]} = */2001-01-04T* && ${kept[5]} = "$first" && -e $backups/0-before-upgrade ]]
ticketrail backup verify "${kept[6]}" | grep '1 message'

# A backup that fails or is refused deletes nothing, even if there are too many.
before=$(ls $backups)
sed -i s/KEEP=7/KEEP=1/ /etc/ticketrail/backup.env
ticketrail user disable backup
eventually fails_with NOT_LOGGED_IN as backup whoami
fails_with failed systemctl start ticketrail-backup
fails_with usage ticketrail-backup $backups 0
fails_with 'another backup' flock $backups ticketrail-backup $backups 1
[ "$(ls $backups)" = "$before" ]

# The new backup survives one that is dated in the future.
mv "$first" $backups/2999-01-01T040000.000Z
ticketrail-backup $backups 1
kept=("$backups"/*Z)
[[ ${#kept[@]} = 1 && ${kept[0]} != */2999-* ]]

# Prometheus scrapes all nodes, evaluates all alerts, and notices a stopped node.
api() { curl --silent --fail "http://localhost:9090/api/v1/$1" | jq --exit-status ".data | $2"; }
alerts=$(grep -c -- '- alert:' /etc/prometheus/alerts.yml)
eventually api targets '[.activeTargets[].health] == ["up", "up", "up"]'
eventually api rules "[.groups[].rules[] | select(.type == \"alerting\" and .health == \"ok\")] | length == $alerts"
eventually api 'query?query=ticketrail_last_backup_timestamp_seconds' '.result != []'
ssh "$NODE_1" systemctl stop ticketrail
eventually api alerts 'any(.alerts[]; .labels.alertname == "TicketrailNodeDown")'
as mailer receive emails --ack | grep invoice
