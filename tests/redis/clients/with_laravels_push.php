<?php
// Laravel's queue pushes by a script, and does not look at the result.
$url = parse_url($argv[1]);
$r = new Redis();
$r->connect($url['host'], $url['port']);
$r->select((int) substr($url['path'], 1));

foreach ([
    fn() => $r->eval("redis.call('rpush', KEYS[1], ARGV[1])", ['queues:default', 'job'], 1),
    fn() => $r->zAdd('queues:default:delayed', 1, 'job'),
    fn() => $r->rPush('jobs', str_repeat('x', (1 << 20) + 1)),
    fn() => $r->xAdd('orders', '5-5', ['item' => 'keyboard']),
] as $push) {
    try {
        var_dump($push());
    } catch (RedisException $error) {
        echo strtok($error->getMessage(), ' '), "\n";
    }
}
