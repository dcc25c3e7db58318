package slowlog

import "time"

// The factors with which the rules weigh their evidence. They were tuned on the logs of the faults that
// TestLongCauses injects, so change one only together with a run of that test.

// When a sign is too small to matter. Each is the N of "one N-th".
const (
	// compactionPart of a noticeable delay is enough for a compaction, because it comes back every few minutes.
	compactionPart = 4
	// heartbeatPart of the time of the slow requests must be matched by late heartbeats. One hold-up of the leader delays
	// each waiting request, but only one heartbeat for each follower.
	heartbeatPart = 50
	// chancePart of the traced time can go to any step by chance.
	chancePart = 20
)

// When one thing clearly outweighs another.
const (
	// clearly is the factor by which one mean or sum must exceed another, so that the noise of a few requests cannot turn it.
	clearly = 2
	// queueOverCommit is how much longer than a commit writes must queue. Behind a slow disk, they wait for two or three.
	queueOverCommit = 4
	// loginOverRequest is how much slower than other requests logins must be. A stall delays both alike.
	loginOverRequest = 3
	// scansOverWaits is how many lists there must be for each write that waits for the index. A compaction causes such waits without any.
	scansOverWaits = 3
	// rangesPerWait is the number of ranges for which the wait of one small request can speak.
	rangesPerWait = 20
)

// How much work makes lists the cause, in ten seconds. A well server does less without any delay.
const (
	hugeListBytes = 10 * listBytes // of each list on average
	muchListBytes = 50 * listBytes
	manyListKeys  = 50_000
	manyPages     = 15 // slow scans of the index, as when a client pages through a large range

	// The work of the lists must be at least these parts of their own time, and of the time of all slow requests. The
	// second is smaller, because most slow requests only wait behind the lists.
	ownTimePart = 4
	allTimePart = 10
)

// How many events make a pattern, and not an accident.
const (
	lastingBeats = 8  // moments at which requests have waited for raft; one stall of the WAL gives only a few
	manyLogins   = 10 // slow ones
	manyPauses   = 3  // of small requests outside the steps that wait
)

// How the size of a request compares with its number.
const (
	bytesPerKey   = 100      // finding a key in the index costs about as much as copying this much
	bytesPerWrite = 20 << 10 // this much costs about as much as one more write
)

// mostlyDuring reports whether more than two thirds of a delay fall into a time. Half of it can do so by chance.
func mostlyDuring(part, all time.Duration) bool { return part > all*2/3 }
