// Works on jobs that take much longer than a lease, one at a time: convert QUEUE
//
// A message is `MILLISECONDS NAME`, and takes so long. What Receive gives belongs to no connection: its lease of half a
// minute is extended every five seconds, which leaves time for a node that freezes or dies. Should we die ourselves,
// somebody else begins with the job when it is over.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"ticketrail.example/ticketrail"
)

const lease = 30 * time.Second

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: convert QUEUE")
	}
	cluster, err := ticketrail.Connect(ticketrail.Options{})
	must(err)
	for ctx, interrupted := context.Background(), ticketrail.SignalContext(); interrupted.Err() == nil; {
		jobs, err := cluster.Receive(ctx, os.Args[1], ticketrail.ReceiveOptions{Wait: 2 * time.Second, Lease: lease})
		must(err)
		for _, job := range jobs { // one, or none
			if err := work(ctx, job); errors.Is(err, ticketrail.ErrLeaseLost) {
				log.Print(err)
			} else {
				must(err)
			}
		}
	}
}

// work keeps the lease of a job until that has ended. A lost lease does not end it: its acknowledgement may still be in time.
func work(ctx context.Context, job *ticketrail.Delivery) error {
	takes, name := read(job.Text())
	fmt.Println("began", name)
	for converted := time.After(takes); ; {
		select {
		case <-time.After(5 * time.Second):
			if err := job.Extend(ctx, lease); err != nil {
				log.Print(err)
			}
		case <-converted:
			fmt.Println("converted", name)
			return job.Ack(ctx)
		}
	}
}

// read takes apart `MILLISECONDS NAME`; any other text takes no time.
func read(body string) (time.Duration, string) {
	number, name, _ := strings.Cut(body, " ")
	milliseconds, err := strconv.ParseUint(number, 10, 32)
	if err != nil || name == "" {
		return 0, body
	}
	return time.Duration(milliseconds) * time.Millisecond, name
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
