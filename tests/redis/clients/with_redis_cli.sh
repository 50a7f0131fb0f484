set -eu
url=$1
r() { redis-cli -u "$url" -e "$@"; }

r lpush jobs 'resize 7' 'resize 8'
r rpop jobs
r -3 blmove jobs held right left 1
printf 'multi\nlrem held 1 "resize 8"\nexists held\nexec\n' | r | tail -n 2 | paste -s -d ' '

r xgroup create orders billing '$' mkstream >/dev/null
r xgroup create orders billing '$' 2>&1 | grep -o ^BUSYGROUP
printf 'xadd orders * item keyboard\r\n' | r --pipe >/dev/null
set -- $(r xreadgroup group billing ada block 1000 streams orders '>')
echo "$4"
r xack orders billing "$2"
