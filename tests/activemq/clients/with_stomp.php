<?php
// Answers one request with STOMP 1.0: with_stomp.php HOST PORT DESTINATION
[, $host, $port, $destination] = $argv;
$stomp = new Stomp("tcp://$host:$port");
$stomp->setReadTimeout(30);
$stomp->subscribe($destination);
$request = $stomp->readFrame();
$reply = "$request->body in {$request->headers['region']}";
$stomp->send($request->headers['reply-to'], $reply, ['amq-msg-type' => 'text', 'receipt' => 'sent']) or exit(1);
$stomp->ack($request, ['receipt' => 'done']) or exit(1);
