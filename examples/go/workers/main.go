// A pool of workers: workers QUEUE THREADS
//
// A message is `MILLISECONDS NAME`, and takes so long. Ctrl-C lets them end what they began.
package main

import (
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"ticketrail.example/connect"
	ticketrail "ticketrail.example/ticketrail/v1"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: workers QUEUE THREADS")
	}
	threads, err := strconv.ParseUint(os.Args[2], 10, 16)
	connect.Must(err)
	connect.Handle(os.Args[1], uint32(threads), func(delivery *ticketrail.Delivery) (ticketrail.SettleKind, error) {
		takes, name := job(delivery.Message.Body)
		time.Sleep(takes)
		fmt.Println("done", name)
		return ticketrail.SettleKind_SETTLE_KIND_ACK, nil // or NACK, with the error of the work
	})
}

// job reads `MILLISECONDS NAME`; any other text takes no time.
func job(body []byte) (time.Duration, string) {
	number, name, _ := strings.Cut(string(body), " ")
	milliseconds, err := strconv.ParseUint(number, 10, 32)
	if err != nil || name == "" {
		return 0, string(body)
	}
	return time.Duration(milliseconds) * time.Millisecond, name
}
