// Publishes numbered messages, ten a call: publish QUEUE COUNT
//
// Each is stored once, whatever fails on the way: calls are repeated until they are done, and the producer's
// sequence makes that free of harm.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	"ticketrail.example/ticketrail"
)

const batch = 10

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: publish QUEUE COUNT")
	}
	ctx, queue := context.Background(), os.Args[1]
	count, err := strconv.ParseUint(os.Args[2], 10, 64)
	must(err)
	cluster, err := ticketrail.Connect(ticketrail.Options{})
	must(err)
	// Message n has sequence n: a run under the same name continues where the one before it ended.
	producer, err := cluster.OpenProducer(ctx, "numbers for "+queue)
	must(err)
	for first := producer.LastSequence() + 1; first <= count; first += batch {
		var messages []ticketrail.Message
		for n := first; n < first+batch && n <= count; n++ {
			messages = append(messages, ticketrail.Message{Body: []byte(fmt.Sprint("message ", n))})
		}
		_, err := producer.Publish(ctx, queue, first, messages...)
		must(err)
		for _, message := range messages {
			fmt.Printf("confirmed %s\n", message.Body)
		}
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
