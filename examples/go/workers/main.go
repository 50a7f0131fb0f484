// A pool of workers: workers QUEUE THREADS
//
// A message is `MILLISECONDS NAME`, and takes so long. Ctrl-C lets them end what they began.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"ticketrail.example/ticketrail"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: workers QUEUE THREADS")
	}
	threads, err := strconv.Atoi(os.Args[2])
	must(err)
	cluster, err := ticketrail.Connect(ticketrail.Options{})
	must(err)
	must(cluster.NewWorker(ticketrail.Consumer{Queue: os.Args[1], Handler: work, Concurrency: threads}).Run(ticketrail.SignalContext()))
}

// work reads `MILLISECONDS NAME`; any other text takes no time.
func work(_ context.Context, delivery *ticketrail.Delivery) error {
	number, name, _ := strings.Cut(delivery.Text(), " ")
	milliseconds, err := strconv.ParseUint(number, 10, 32)
	if err != nil || name == "" {
		milliseconds, name = 0, delivery.Text()
	}
	time.Sleep(time.Duration(milliseconds) * time.Millisecond)
	fmt.Println("done", name)
	return nil // or the error of the work: then the message is delivered again
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
