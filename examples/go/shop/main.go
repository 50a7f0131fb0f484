// Publishes each line of a growing list of orders once: shop FILE QUEUE
//
// Line n is the sequence n of a producer that has the name of the file, so the cluster knows how far it is: run it
// again, also after a crash, and it continues. What was sent last is sent again each time, and refused if the file does
// not have it any more. The name is FILE as you type it: `./orders.txt` is another list than `orders.txt`.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"ticketrail.example/ticketrail"
)

const sentAgain = 50

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: shop FILE QUEUE")
	}
	ctx, file, queue := context.Background(), os.Args[1], os.Args[2]
	text, err := os.ReadFile(file)
	must(err)
	if strings.HasPrefix(string(text), "\xff\xfe") || strings.HasPrefix(string(text), "\xfe\xff") {
		log.Fatalf("%s is in UTF-16: save it as UTF-8", file)
	}
	var orders []ticketrail.Message
	lines := strings.Split(strings.TrimPrefix(string(text), "\uFEFF"), "\n") // Windows adds this mark, and "\r"
	for _, line := range lines[:len(lines)-1] {                              // what has no end yet is still being written
		orders = append(orders, ticketrail.Message{Body: []byte(strings.TrimSuffix(line, "\r"))})
	}

	cluster, err := ticketrail.Connect(ticketrail.Options{})
	must(err)
	producer, err := cluster.OpenProducer(ctx, file)
	must(err)
	sent, skipped := int(producer.LastSequence()), 0
	if sent > len(orders) {
		log.Fatalf("%d orders of %s were sent, and it has %d", sent, file, len(orders))
	} else if sent > sentAgain {
		skipped = sent - sentAgain
	}
	if confirms, err := producer.Publish(ctx, queue, uint64(skipped)+1, orders[skipped:]...); err != nil {
		log.Fatalf("%s was refused from line %d on: %v", file, skipped+len(confirms)+1, err)
	}
	fmt.Printf("sent %d orders\n", len(orders)-sent)
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
