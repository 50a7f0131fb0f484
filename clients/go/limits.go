package ticketrail

import "time"

// What the cluster takes by default.
const (
	batchMessagesMax      = 100
	batchBytesMax         = 4 << 20
	settleItemsMax        = 1000
	pageItemsMax          = 1000
	waitMax               = 20 * time.Second
	failureReasonBytesMax = 256
	resultBytesMax        = 1 << 20
	tracebackBytesMax     = 16 << 10
	smallOutputBytesMax   = 16 << 10
	prefetchMax           = 65536
	keyPrefetchMax        = 1000
	delayMax              = 366 * 24 * time.Hour
	leaseMax              = 12 * time.Hour
	// The largest message that there can be, with its envelope.
	frameBytesMax = 17 << 20
)

// Calls.
const (
	// For a connection, without its TLS handshake.
	connectTimeout = 3 * time.Second
	// For one attempt: a node that has lost the others answers no sooner.
	attemptTimeout = 10 * time.Second
	// For the one attempt of a call that must not be repeated: time for a large queue.
	onlyAttemptTimeout = 10 * time.Minute
	// The cluster forgets a request id after 5 minutes, so what may be stored under one is not sent for longer than this.
	requestIDRepeatMax = 4 * time.Minute
	// Between attempts, unless the node names a time.
	retryPause = 200 * time.Millisecond
	// A call is logged when it has been repeated for longer than an election takes. All calls together log one line in the interval.
	repeatLoggedAfter = time.Second
	repeatLogInterval = 15 * time.Second
	// After so many tuned settings, a client forgets which ones it has logged.
	tunedLoggedMax = 10000
	// So many nodes in turn are asked to check a position, since some may be older during an upgrade.
	positionChecksMax = 7
	// When no node has served for so long, one is asked why. Each further pause is twice as long.
	diagnosisAfter       = 500 * time.Millisecond
	diagnosisIntervalMax = 8 * time.Second
)

// TLS.
const (
	// A busy node lets a handshake wait for 5 s.
	handshakeTimeout = 10 * time.Second
	pemBytesMax      = 4 << 20
	pathBytesMax     = 1000
	// Of the names of a certificate or the CAs of a file, in one sentence.
	namesToldMax = 8
)

// A file with a token or a password: above the longest JWT in UTF-16.
const secretFileBytesMax = 32 << 10

// The file of a token that has ended may take so long to get the new one.
const rotationMax = 5 * time.Second

// Workers.
const (
	// Leases are extended so often, or three times in a lease if that is shorter. The answers show that the node is alive.
	extendInterval = time.Second
	// A node that owes an answer for so long is left: 7 s after it froze, others would get our messages.
	silenceMax = 3 * time.Second
	// The same on a line so slow that this happened several times in a row.
	slowLineSilenceMax = 48 * time.Second
	// A result waits so long for others to share its frame, and only while more work waits.
	settleLinger = 2 * time.Millisecond
	// Further outputs wait while a stream has so many bytes of them in flight. At twice as many, the node would read no extensions.
	outputsInFlightBytes = 256 << 10
	// A stopping worker waits so long for the cluster after its last handler has ended, or after its time limit.
	lastSettlementsTimeout = 30 * time.Second
	lastReleasesTimeout    = 2 * time.Second
	// A stopping worker waits so long to publish the results of a Transformer.
	lastCommitTimeout = 5 * time.Second
	// A handler may go on so long after its message was taken away. A healthy one gets to its end.
	revokedGrace = 2 * time.Second
	// How often a worker asks for the losses of its group.
	cutsInterval = 30 * time.Second
	// How long a lookup may take that only serves a log line or an error's text.
	settingsTimeout = 2 * time.Second
	// No delivery is on its way for so long.
	keyDoubtedMax = time.Minute
	// An outage is logged again after this time, and then after twice as long each time.
	outageReminderMin = 15 * time.Second
	outageReminderMax = 10 * time.Minute
)

// timeLimits are those limits that a stall of some seconds passes. Tests raise them.
type timeLimits struct {
	silence, lastReleases, lastCommit, settings time.Duration
}

// A prefetch that follows the work.
const (
	prefetchWork     = 30 * time.Millisecond
	prefetchGrownMax = 512
	prefetchBytesMin = 32 << 20
	// A message that has waited so long for a handler is released.
	prefetchWaitMax = time.Second
)
