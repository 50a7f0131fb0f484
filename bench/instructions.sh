#!/usr/bin/env bash
# Counts the instructions that whole nodes execute per message, with callgrind. README.md explains it.
#
#   instructions.sh PROGRAM...
#
# The first program is also the client of all of them, so put the oldest first.
set -euo pipefail

: "${NODES:=3}" "${ROUNDS:=3}" "${MESSAGES:=100000}" "${BATCH:=100}" "${SIZE:=100}" "${CLIENTS:=1}"
: "${LOAD:=grpc}" "${LOGIN:=no}" "${PORT:=27600}" "${OUT:=$(dirname "$0")/target/instructions}"

fail() {
    echo "$0: $*" >&2
    exit 1
}

[ $# -gt 0 ] || fail "name one or more release builds of ticketrail"
for program in "$@"; do
    [ -x "$program" ] || fail "$program is not a program"
done
command -v valgrind >/dev/null || fail "valgrind is not installed"
case $LOAD/$LOGIN in
grpc/*) ;;
kafka/no) command -v kcat >/dev/null || fail "kcat is not installed" ;;
*) fail "LOAD must be grpc, or kafka without LOGIN" ;;
esac

client=$1
pids=()
login=()
data=
mkdir -p "$OUT"

stop_nodes() {
    if [ ${#pids[@]} -gt 0 ]; then
        # They have nothing left to write, and must not dump again.
        { kill -KILL "${pids[@]}" && wait "${pids[@]}"; } 2>/dev/null || true
    fi
    pids=()
    [ -z "$data" ] || rm -rf "$data"
}
trap stop_nodes EXIT

# start_nodes PROGRAM PREFIX_OF_FILES
start_nodes() {
    local id members=() kafka=()
    data=$(mktemp -d "$OUT/data.XXXXXX")
    for id in $(seq "$NODES"); do
        members+=("$id=127.0.0.1:$((PORT + 10 + id))@127.0.0.1:$((PORT + id))")
    done
    for id in $(seq "$NODES"); do
        [ "$LOAD" = grpc ] || kafka=(--kafka-listen "127.0.0.1:$((PORT + 20 + id))")
        valgrind --tool=callgrind --quiet --fair-sched=yes --vgdb-prefix="$data/vgdb" --callgrind-out-file="$2-node-$id" \
            "$1" serve "${kafka[@]}" --node-id "$id" --data-dir "$data/$id" --bootstrap "$(IFS=,; echo "${members[*]}")" \
            --listen "127.0.0.1:$((PORT + id))" --peer-listen "127.0.0.1:$((PORT + 10 + id))" 2>"$2-node-$id.log" &
        pids+=($!)
    done
}

# Sends a command to the callgrind of every node.
callgrind() {
    local pid
    for pid in "${pids[@]}"; do
        vgdb --vgdb-prefix="$data/vgdb" --pid="$pid" "$1" >/dev/null 2>&1 || fail "a node has ended; see the logs in $OUT"
    done
}

# Prints the id of the leader and its term, once there is one.
leader() {
    local status
    for _ in $(seq 120); do
        if status=$("$client" --output json cluster status --endpoints "127.0.0.1:$((PORT + 1))" 2>/dev/null) &&
            [[ $status =~ \"leader_node_id\":\ ?([1-9]) ]]; then
            echo -n "${BASH_REMATCH[1]} "
            [[ $status =~ \"term\":\ ?([0-9]+) ]] && echo "${BASH_REMATCH[1]}"
            return
        fi
        sleep 1
    done
    fail "no leader; see the logs in $OUT"
}

# log_in NODE: from now on the load runs as a user with rights on a prefix.
log_in() {
    local at=(--endpoints "127.0.0.1:$((PORT + $1))" --timeout 60s)
    { "$client" "${at[@]}" user create load --write-token "$data/token" &&
        "$client" "${at[@]}" user allow load publish,consume,configure,operate 'bench*'; } >"$data/login" 2>&1 ||
        fail "no user could be made: $(cat "$data/login")"
    login=(--token-file "$data/token")
}

# load NODE MESSAGES: publishes them all, then consumes and acknowledges them. Each client has one batch under way, so the
# batches do not depend on how fast the machine is.
load() {
    if [ "$LOAD" = kafka ]; then
        # It only produces. The long linger fills every batch.
        seq -f "%0$SIZE.0f" "$2" | kcat -P -b "127.0.0.1:$((PORT + 20 + $1))" -t bench -p 0 -X enable.idempotence=true -X max.in.flight=1 \
            -X batch.num.messages="$BATCH" -X linger.ms=1000 >"$data/load" 2>&1 || fail "the load failed: $(cat "$data/load")"
        return
    fi
    "$client" "${login[@]}" bench drain --endpoints "127.0.0.1:$((PORT + $1))" --timeout 60s --count "$2" --size "$SIZE" \
        --producers "$CLIENTS" --consumers "$CLIENTS" --batch "$BATCH" --window "$BATCH" --prefetch "$BATCH" >"$data/load" 2>&1 ||
        fail "the load failed: $(cat "$data/load")"
}

# measure PROGRAM PREFIX_OF_FILES: sets `each` to the instructions per message of all nodes.
measure() {
    local before id count all=0 led=0 began
    rm -f "$2"-node-*
    start_nodes "$1" "$2"
    before=$(leader)
    [ "$LOGIN" = no ] || log_in "${before% *}"
    load "${before% *}" $((10 * BATCH))
    before=$(leader)
    callgrind zero
    began=$SECONDS
    load "${before% *}" "$MESSAGES"
    callgrind dump
    [ "$(leader)" = "$before" ] || echo "$1: the leader changed, so this round counts too much" >&2
    stop_nodes
    for id in $(seq "$NODES"); do
        count=$(sed -n 's/^summary: //p' "$2-node-$id.1")
        all=$((all + count))
        if [ "$id" = "${before% *}" ]; then
            led=$count
            mv "$2-node-$id.1" "$2-node-$id.leader"
        else
            mv "$2-node-$id.1" "$2-node-$id.follower"
        fi
    done
    each=$((all / MESSAGES))
    echo "$1: $each, of which the leader $((led / MESSAGES)), in $((SECONDS - began)) s" >&2
}

counts=()
for round in $(seq "$ROUNDS"); do
    for place in $(seq $#); do
        measure "${!place}" "$OUT/program-$place-round-$round"
        counts[place]+="$each "
    done
done

echo "Instructions per message of $NODES node(s): $MESSAGES messages of $SIZE B, in batches of $BATCH, $CLIENTS client(s)"
for place in $(seq $#); do
    mapfile -t sorted < <(xargs -n 1 <<<"${counts[place]}" | sort -n)
    echo "${sorted[(ROUNDS - 1) / 2]} (${sorted[0]} to ${sorted[-1]})  ${!place}"
done
