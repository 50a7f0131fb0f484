<?php
require 'AsyncAws/Sns/autoload.php';
require 'AsyncAws/Sqs/autoload.php';

use AsyncAws\Sns\SnsClient;
use AsyncAws\Sqs\Exception\QueueDoesNotExistException;
use AsyncAws\Sqs\SqsClient;

function say(...$words) { echo implode(' ', $words), "\n"; }

[, $endpoint, $name] = $argv;
$queues = new SqsClient(['endpoint' => $endpoint]);
$topics = new SnsClient(['endpoint' => $endpoint]);

$url = $queues->createQueue(['QueueName' => $name, 'Attributes' => ['VisibilityTimeout' => '600']])->getQueueUrl();
say(str_replace($endpoint, '', $url));
$queue = ['QueueUrl' => $url];
$receive = fn () => $queues->receiveMessage($queue + [
    'MaxNumberOfMessages' => 10,
    'WaitTimeSeconds' => 20,
    'AttributeNames' => ['All'],
    'MessageAttributeNames' => ['All'],
])->getMessages();

$sent = $queues->sendMessage($queue + [
    'MessageBody' => "<größe> & 7+1\r\n",
    'MessageAttributes' => [
        'width' => ['DataType' => 'Number.int', 'StringValue' => '640'],
        'magic' => ['DataType' => 'Binary', 'BinaryValue' => "\x00\xff"],
    ],
]);
say($sent->getMD5OfMessageBody(), $sent->getMD5OfMessageAttributes());
[$message] = $receive();
say(bin2hex($message->getBody()), $message->getMD5OfMessageAttributes());
['width' => $width, 'magic' => $magic] = $message->getMessageAttributes();
say($width->getDataType(), $width->getStringValue(), bin2hex($magic->getBinaryValue()));
$queues->changeMessageVisibility($queue + ['ReceiptHandle' => $message->getReceiptHandle(), 'VisibilityTimeout' => 0])->resolve();
[$message] = $receive();
say('receive', $message->getAttributes()['ApproximateReceiveCount']);
$queues->deleteMessage($queue + ['ReceiptHandle' => $message->getReceiptHandle()])->resolve();

$queues->sendMessageBatch($queue + ['Entries' => [
    ['Id' => 'a', 'MessageBody' => 'first'],
    ['Id' => 'b', 'MessageBody' => 'second'],
]])->resolve();
$batch = $receive();
say($batch[0]->getBody(), $batch[1]->getBody());
$deleted = $queues->deleteMessageBatch($queue + ['Entries' => [
    ['Id' => 'a', 'ReceiptHandle' => $batch[0]->getReceiptHandle()],
    ['Id' => 'b', 'ReceiptHandle' => 'nonsense'],
]]);
say($deleted->getSuccessful()[0]->getId(), $deleted->getFailed()[0]->getId(), $deleted->getFailed()[0]->getCode());
$now = $queues->getQueueAttributes($queue + ['AttributeNames' => ['All']])->getAttributes();
say($now['VisibilityTimeout'], $now['ApproximateNumberOfMessages'], $now['ApproximateNumberOfMessagesNotVisible']);

$topic = ['TopicArn' => $topics->createTopic(['Name' => $name])->getTopicArn()];
$topics->subscribe($topic + [
    'Protocol' => 'sqs',
    'Endpoint' => $now['QueueArn'],
    'Attributes' => ['RawMessageDelivery' => 'true'],
])->resolve();
$topics->publish($topic + ['Message' => 'from the topic'])->resolve();
say($receive()[0]->getBody());
$topics->deleteTopic($topic)->resolve();

$queues->deleteQueue($queue)->resolve();
try {
    $queues->getQueueUrl(['QueueName' => $name])->resolve();
} catch (QueueDoesNotExistException $failure) {
    say($failure->getCode(), $failure->getAwsCode());
}
