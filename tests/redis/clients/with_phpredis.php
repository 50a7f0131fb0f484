<?php
function say(...$words) { echo implode(' ', $words), "\n"; }

$url = parse_url($argv[1]);
$r = new Redis();
$r->connect($url['host'], $url['port']);
$r->select((int) substr($url['path'], 1));

say($r->lPush('jobs', 'resize 7', 'resize 8'));
say($r->brPop(['jobs'], 1)[1]);
say($r->brpoplpush('jobs', 'held', 1));
say(...$r->multi()->lRem('held', 'resize 8', 1)->exists('held')->exec());

$r->xGroup('CREATE', 'orders', 'billing', '$', true);
$r->xGroup('CREATE', 'orders', 'billing', '$');
say(strtok($r->getLastError(), ' '));
$r->pipeline()->xAdd('orders', '*', ['item' => 'keyboard'])->xLen('orders')->exec();
foreach ($r->xReadGroup('billing', 'ada', ['orders' => '>'], 1, 1000)['orders'] as $id => $fields) {
    say($fields['item']);
    say($r->xAck('orders', 'billing', [$id]));
}
