// Works on jobs that take much longer than a lease, one at a time: convert QUEUE
//
// A message is `MILLISECONDS NAME`, and takes so long. What Receive gives belongs to no connection: its lease of half a
// minute is extended every five seconds, which leaves time for a node that freezes or dies. Should we die ourselves,
// somebody else begins with the job when it is over.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"ticketrail.example/connect"
	ticketrail "ticketrail.example/ticketrail/v1"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: convert QUEUE")
	}
	consumer := ticketrail.NewConsumerServiceClient(connect.Cluster())
	for interrupted := connect.Interrupted(); interrupted.Err() == nil; {
		received, err := consumer.Receive(context.Background(), &ticketrail.ReceiveRequest{
			Queue: os.Args[1], Wait: durationpb.New(2 * time.Second), LeaseDuration: connect.Lease, ReceiveAttemptId: connect.NewID(),
			ConsumerName: connect.Name,
		})
		connect.Must(err)
		for _, job := range received.Deliveries { // one, or none
			connect.Settle(consumer, work(consumer, job), job)
		}
	}
}

// work keeps the lease of a job until that has ended, and says how.
func work(consumer ticketrail.ConsumerServiceClient, job *ticketrail.Delivery) ticketrail.SettleKind {
	takes, name := read(job.Message.Body)
	fmt.Println("began", name)
	extend := time.NewTicker(5 * time.Second)
	defer extend.Stop()
	for converted := time.After(takes); ; {
		select {
		case <-extend.C:
			connect.Settle(consumer, ticketrail.SettleKind_SETTLE_KIND_EXTEND, job)
		case <-converted:
			fmt.Println("converted", name)
			return ticketrail.SettleKind_SETTLE_KIND_ACK
		}
	}
}

// read takes apart `MILLISECONDS NAME`; any other text takes no time.
func read(body []byte) (time.Duration, string) {
	number, name, _ := strings.Cut(string(body), " ")
	milliseconds, err := strconv.ParseUint(number, 10, 32)
	if err != nil || name == "" {
		return 0, string(body)
	}
	return time.Duration(milliseconds) * time.Millisecond, name
}
