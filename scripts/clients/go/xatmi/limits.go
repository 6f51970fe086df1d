package xatmi

import "time"

// These match the C library.
const (
	defaultTimeout = time.Minute           // of a call without a deadline, unless XATMI_TIMEOUT is set
	longestCall    = time.Hour             // the cluster's longest call and transaction
	fullQueuePause = 20 * time.Millisecond // between attempts while a service's queue is full
	acceptTime     = 2 * time.Second       // past the deadline, to learn whether a call without a reply will run

	nameBytes       = 128 // of a service, queue or event
	expressionBytes = 255 // of an event expression or filter, as in other implementations
	corrIDBytes     = 32  // TMCORRIDLEN
	localForwards   = 16  // within one server in a transaction, to end a cycle

	jsonDepth    = 56        // levels of a JSON buffer: a message has 64, and wraps the buffer in a few
	safeInteger  = 1<<53 - 1 // the largest that every JSON reader keeps
	failureBytes = 3500      // of the JSON in an error: nodes drop details of over 4,096 characters

	embeddedLevels   = 16 // of fielded buffers below the outermost one
	numberCharacters = 24 // of a number as a string, beyond which it gets an exponent

	booleanBytes     = 64 << 10   // of a Boolean expression
	patternBytes     = 512        // of a regular expression in it
	booleanLevels    = 64         // of its parentheses and unary operators
	booleanHeight    = 1024       // levels of all its operators
	booleanWildcards = 64         // its subscripts [?]
	booleanSteps     = 10_000_000 // nodes that one evaluation visits

	viewFileBytes = 16 << 20 // of a compiled view file
	viewBytes     = 16 << 20 // of a record's C structure

	// A conversation's message: in one chunk, in each part of a longer one, and in all.
	wholeMessageBytes = 60_000
	partBytes         = 45_000
	messageBytes      = 4 << 20
)

const (
	defaultAutotran = 30 * time.Second       // the timeout of an automatic transaction in both products
	searchedAtOnce  = 200                    // messages that DequeueBy reads in one request
	searchPause     = 100 * time.Millisecond // between its searches while it waits
)
