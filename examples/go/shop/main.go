// Publishes each line of a growing list of orders once: shop FILE QUEUE
//
// Line n is the sequence n of a producer that has the name of the file, so the cluster knows how far it is: run it
// again, also after a crash, and it goes on. What was sent last is sent again each time, and refused if the file does
// not have it any more. The name is FILE as you type it: `./orders.txt` is another list than `orders.txt`.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"ticketrail.example/connect"
	ticketrail "ticketrail.example/ticketrail/v1"
)

const sentAgain = 50

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: shop FILE QUEUE")
	}
	file, queue := os.Args[1], os.Args[2]
	text, err := os.ReadFile(file)
	connect.Must(err)
	plain := strings.ReplaceAll(strings.TrimPrefix(string(text), "\uFEFF"), "\r\n", "\n") // as Windows saves it
	orders := strings.SplitAfter(plain, "\n")
	orders = orders[:len(orders)-1] // what has no end yet is still being written

	publisher := ticketrail.NewPublisherServiceClient(connect.Cluster())
	open := &ticketrail.OpenProducerRequest{Name: file}
	if len(orders) == 0 {
		// Refused if there were some.
		open.Expected = ticketrail.ProducerExpectation_PRODUCER_EXPECTATION_NEW
	}
	producer, err := publisher.OpenProducer(context.Background(), open)
	connect.Must(err)
	sent := int(producer.LastSequence)
	if sent > len(orders) {
		log.Fatalf("%d orders of %s were sent, and it has %d", sent, file, len(orders))
	}

	first := sent - sentAgain
	if first < 0 {
		first = 0
	}
	var items []*ticketrail.PublishItem
	for _, order := range orders[first:] {
		message := &ticketrail.Message{Body: []byte(strings.TrimSuffix(order, "\n"))}
		items = append(items, &ticketrail.PublishItem{RoutingKey: queue, Message: message})
	}
	for _, batch := range connect.Batches(items) {
		sequence := &ticketrail.ProducerSequence{ProducerId: producer.ProducerId, Epoch: producer.Epoch, FirstSequence: uint64(first) + 1}
		if _, err := publisher.Publish(context.Background(), &ticketrail.PublishRequest{Items: batch, Producer: sequence}); err != nil {
			log.Fatalf("%s was refused in lines %d to %d: %v", file, first+1, first+len(batch), err)
		}
		first += len(batch)
	}
	fmt.Printf("sent %d orders\n", len(orders)-sent)
}
