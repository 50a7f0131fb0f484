// The SDK compares the MD5 of each body that it sends or receives.
package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/awserr"
	"github.com/aws/aws-sdk-go/aws/session"
	"github.com/aws/aws-sdk-go/service/sns"
	"github.com/aws/aws-sdk-go/service/sqs"
)

func must[T any](answer T, err error) T {
	if err != nil {
		panic(err)
	}
	return answer
}

func main() {
	endpoint, name := os.Args[1], os.Args[2]
	connection := must(session.NewSession(aws.NewConfig().WithEndpoint(endpoint)))
	queues, topics := sqs.New(connection), sns.New(connection)

	url := must(queues.CreateQueue(&sqs.CreateQueueInput{
		QueueName:  &name,
		Attributes: aws.StringMap(map[string]string{"VisibilityTimeout": "600"}),
	})).QueueUrl
	fmt.Println(strings.TrimPrefix(*url, endpoint))
	all := aws.StringSlice([]string{"All"})
	attributes := func() map[string]string {
		asked := &sqs.GetQueueAttributesInput{QueueUrl: url, AttributeNames: all}
		return aws.StringValueMap(must(queues.GetQueueAttributes(asked)).Attributes)
	}
	receive := func() []*sqs.Message {
		return must(queues.ReceiveMessage(&sqs.ReceiveMessageInput{
			QueueUrl:              url,
			MaxNumberOfMessages:   aws.Int64(10),
			WaitTimeSeconds:       aws.Int64(20),
			AttributeNames:        all,
			MessageAttributeNames: all,
		})).Messages
	}

	sent := must(queues.SendMessage(&sqs.SendMessageInput{
		QueueUrl:    url,
		MessageBody: aws.String("<größe> & 7+1\r\n"),
		MessageAttributes: map[string]*sqs.MessageAttributeValue{
			"width": {DataType: aws.String("Number.int"), StringValue: aws.String("640")},
			"magic": {DataType: aws.String("Binary"), BinaryValue: []byte{0, 255}},
		},
	}))
	fmt.Println(*sent.MD5OfMessageBody, *sent.MD5OfMessageAttributes)
	message := receive()[0]
	fmt.Printf("%x %s\n", *message.Body, *message.MD5OfMessageAttributes)
	width, magic := message.MessageAttributes["width"], message.MessageAttributes["magic"]
	fmt.Printf("%s %s %x\n", *width.DataType, *width.StringValue, magic.BinaryValue)
	must(queues.ChangeMessageVisibility(&sqs.ChangeMessageVisibilityInput{
		QueueUrl: url, ReceiptHandle: message.ReceiptHandle, VisibilityTimeout: aws.Int64(0),
	}))
	message = receive()[0]
	fmt.Println("receive", *message.Attributes["ApproximateReceiveCount"])
	must(queues.DeleteMessage(&sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: message.ReceiptHandle}))

	must(queues.SendMessageBatch(&sqs.SendMessageBatchInput{QueueUrl: url, Entries: []*sqs.SendMessageBatchRequestEntry{
		{Id: aws.String("a"), MessageBody: aws.String("first")},
		{Id: aws.String("b"), MessageBody: aws.String("second")},
	}}))
	batch := receive()
	fmt.Println(*batch[0].Body, *batch[1].Body)
	deleted := must(queues.DeleteMessageBatch(&sqs.DeleteMessageBatchInput{QueueUrl: url, Entries: []*sqs.DeleteMessageBatchRequestEntry{
		{Id: aws.String("a"), ReceiptHandle: batch[0].ReceiptHandle},
		{Id: aws.String("b"), ReceiptHandle: aws.String("nonsense")},
	}}))
	fmt.Println(*deleted.Successful[0].Id, *deleted.Failed[0].Id, *deleted.Failed[0].Code)
	now := attributes()
	fmt.Println(now["VisibilityTimeout"], now["ApproximateNumberOfMessages"], now["ApproximateNumberOfMessagesNotVisible"])

	topic := must(topics.CreateTopic(&sns.CreateTopicInput{Name: &name})).TopicArn
	must(topics.Subscribe(&sns.SubscribeInput{
		TopicArn:   topic,
		Protocol:   aws.String("sqs"),
		Endpoint:   aws.String(now["QueueArn"]),
		Attributes: aws.StringMap(map[string]string{"RawMessageDelivery": "true"}),
	}))
	must(topics.Publish(&sns.PublishInput{TopicArn: topic, Message: aws.String("from the topic")}))
	fmt.Println(*receive()[0].Body)
	must(topics.DeleteTopic(&sns.DeleteTopicInput{TopicArn: topic}))

	must(queues.DeleteQueue(&sqs.DeleteQueueInput{QueueUrl: url}))
	_, err := queues.GetQueueUrl(&sqs.GetQueueUrlInput{QueueName: &name})
	if failure := err.(awserr.RequestFailure); failure.Code() == sqs.ErrCodeQueueDoesNotExist {
		fmt.Println(failure.StatusCode(), failure.Code())
	}
}
