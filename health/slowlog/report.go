package slowlog

import (
	"slices"
	"time"
)

// Report says when etcd was slow, why, and whose requests were slow.
type Report struct {
	From time.Time `json:"from"` // time of the first message that was read
	To   time.Time `json:"to"`   // time of the last message

	Totals      Counts   `json:"totals"`
	StepSeconds float64  `json:"stepSeconds"` // length of each step of the time line
	Timeline    []Step   `json:"timeline"`
	Periods     []Period `json:"periods"` // the slow periods, the earliest first

	Ranges  []Range  `json:"ranges"`  // the 20 with the most time
	Clients []Client `json:"clients"` // the 20 with the most time; etcd names a client only above 300 ms
	Partial bool     `json:"partial"` // there were too many ranges or clients to count all, so their sums are lower bounds
	Sampled bool     `json:"sampled"` // etcd has reached its limit of 100 equal messages per second, so the counts are lower bounds

	// the most likely cause of slow requests that are too few for a slow period; null if the log shows no cause, or if the periods have a larger delay
	Scattered *Period `json:"scattered"`
}

// Counts are the numbers of events on all members.
type Counts struct {
	SlowRequests   int64 `json:"slowRequests"`
	SlowSyncs      int64 `json:"slowSyncs"`
	LateHeartbeats int64 `json:"lateHeartbeats"` // a leader reports one for each follower
	Elections      int64 `json:"elections"`      // without transfers of the leadership
	Restarts       int64 `json:"restarts"`
}

// Step is a part of the time line.
type Step struct {
	From time.Time `json:"from"`
	Counts
}

// Period is a time in which etcd was slow for one reason.
type Period struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	// defragmentation, disk, restart, large-reads, many-writes, processor, snapshot, compaction, network or unknown
	Cause       Cause  `json:"cause"`
	Alternative Cause  `json:"alternative"` // another cause that fits the evidence, or ""
	Evidence    string `json:"evidence"`
	Range       string `json:"range"`  // prefix of the reads or writes that caused the period, or ""
	Client      string `json:"client"` // address of the client that caused it, or ""
	Next        string `json:"next"`   // a command or an instruction
	Counts
	LongestSeconds float64 `json:"longestSeconds"` // of the slowest request
	DelaySeconds   float64 `json:"delaySeconds"`   // sum of the slow requests, or of the slow syncs or late heartbeats if that is larger

	Sampled bool             `json:"sampled"` // etcd has dropped messages in this period, so its counts are lower bounds
	Shares  *Shares          `json:"shares"`  // null if the log has no traces
	Members []MemberEvidence `json:"members"`

	IsScattered bool `json:"-"` // it is Report.Scattered
}

// Shares says where the slow requests have spent their time. The five shares add up to 1.
type Shares struct {
	Seconds float64 `json:"seconds"` // sum of the requests that have a trace
	Raft    float64 `json:"raft"`    // waiting for the other members, the WAL and earlier writes
	Local   float64 `json:"local"`   // waiting for a commit or a lock on the member
	Index   float64 `json:"index"`   // scanning the index
	Values  float64 `json:"values"`  // reading the values of lists
	Other   float64 `json:"other"`
}

// MemberEvidence is what the log of one member shows in a period.
type MemberEvidence struct {
	Name        string  `json:"name"`
	Shares      *Shares `json:"shares"`      // null if its log has no traces
	CommitWaits int64   `json:"commitWaits"` // small requests that have waited for its database
	SlowSyncs   int64   `json:"slowSyncs"`
}

// Load is the sum of slow requests.
type Load struct {
	Count   int64   `json:"count"`
	Seconds float64 `json:"seconds"`
	Bytes   int64   `json:"bytes"` // read or written
}

// Range is the slow reads or the slow writes below one prefix.
type Range struct {
	Prefix   string `json:"prefix"`   // "" for requests without a key, such as those for leases, and for lines that are cut
	Resource string `json:"resource"` // of Kubernetes, as in the API, or ""
	Call     string `json:"call"`     // the method, if the requests are neither reads nor writes, such as Authenticate; or ""
	Write    bool   `json:"write"`
	Load
}

// Client is the slow requests from one address.
type Client struct {
	Address   string `json:"address"`
	APIServer bool   `json:"apiServer"` // it has used keys of Kubernetes
	Load
}

// maxListed limits the ranges and the clients of a report.
const maxListed = 20

// Report returns the result. It returns false if there were no events.
func (a *Analysis) Report() (Report, bool) {
	if a.first.IsZero() {
		return Report{}, false
	}
	a.countElections()
	for _, m := range a.members {
		m.bookPending()
	}
	r := Report{
		From: a.first, To: a.last, Periods: a.periods(),
		Ranges: []Range{}, Clients: []Client{}, Partial: a.ranges.isPartial || a.clients.isPartial,
	}
	r.Scattered = a.scattered(r.Periods)
	a.addTimeline(&r)
	ranges := a.ranges.sorted()
	for _, entry := range ranges[:min(len(ranges), maxListed)] {
		r.Ranges = append(r.Ranges, Range{Prefix: entry.name, Resource: resourceOf(entry.name), Call: entry.call, Write: entry.isWrite, Load: loadOf(entry.sum())})
	}
	clients := a.clients.sorted()
	for _, entry := range clients[:min(len(clients), maxListed)] {
		r.Clients = append(r.Clients, Client{Address: entry.name, APIServer: entry.isKubernetes, Load: loadOf(entry.sum())})
	}
	return r, true
}

// Explained returns the slow periods, and the scattered slow requests.
func (r Report) Explained() []Period {
	if r.Scattered != nil {
		return append(slices.Clip(r.Periods), *r.Scattered)
	}
	return r.Periods
}

func loadOf(m measure) Load { return Load{Count: m.count, Seconds: m.total.Seconds(), Bytes: m.bytes} }

func countsOf(s *slot) Counts {
	return Counts{
		SlowRequests: s.requests().count, SlowSyncs: s.signs[syncs].count, LateHeartbeats: s.signs[heartbeats].count,
		Elections: s.signs[elections].count, Restarts: s.signs[restarts].count,
	}
}

func (c *Counts) add(other Counts) {
	c.SlowRequests += other.SlowRequests
	c.SlowSyncs += other.SlowSyncs
	c.LateHeartbeats += other.LateHeartbeats
	c.Elections += other.Elections
	c.Restarts += other.Restarts
}

func (a *Analysis) addTimeline(r *Report) {
	step := stepSeconds(a.last.Unix()-a.first.Unix(), int64(a.slots.length/time.Second))
	first := a.first.Unix() / step
	r.StepSeconds = float64(step)
	for number := first; number <= a.last.Unix()/step; number++ {
		r.Timeline = append(r.Timeline, Step{From: time.Unix(number*step, 0).UTC()})
	}
	for number, s := range a.slots.byNumber {
		i := a.slots.start(number).Unix()/step - first
		r.Timeline[max(0, min(int(i), len(r.Timeline)-1))].add(countsOf(s)) // a slot can begin before the first message
		r.Sampled = r.Sampled || s.isSampled
		r.Totals.add(countsOf(s))
	}
}

// stepSeconds returns a round length of at least one slot, with which a time line fits on a screen of 80 columns.
func stepSeconds(span, slot int64) int64 {
	const (
		maxSteps = 50
		minute   = 60
		hour     = 60 * minute
	)
	least := max(slot, span/(maxSteps-1)+1)
	round := []int64{10, 20, 30, minute, 2 * minute, 5 * minute, 10 * minute, 15 * minute, 30 * minute, hour, 2 * hour, 3 * hour, 6 * hour, 12 * hour}
	if i, _ := slices.BinarySearch(round, least); i < len(round) {
		return round[i]
	}
	return (least/(24*hour) + 1) * 24 * hour
}
