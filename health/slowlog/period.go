package slowlog

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// maxPause is the longest calm time within one period.
const maxPause = time.Minute

// causes returns the cause of each selected slot.
func (s *slots) causes(isSelected func(*slot) bool) map[int64]Cause {
	type verdict struct{ reported, likely Cause }
	own := map[int64]verdict{}
	for number, one := range s.byNumber {
		if isSelected(one) {
			around := s.around(number) // ten seconds can have too few traces
			own[number] = verdict{causeOf(one, &around, s.length), cmp.Or(around.localCause(), around.raftCause())}
		}
	}
	causes := map[int64]Cause{}
	for number, v := range own {
		causes[number] = cmp.Or(v.reported, own[number-1].reported, own[number+1].reported, v.likely)
	}
	return causes
}

// periods joins the bad slots. The periods of different causes can overlap.
func (a *Analysis) periods() []Period {
	return a.join(a.slots.causes(func(s *slot) bool { return s.isBad(a.slots.length) }), maxPause)
}

// join makes one period of the slots that have the same cause and are at most pause apart.
func (a *Analysis) join(causes map[int64]Cause, pause time.Duration) []Period {
	type run struct {
		cause    Cause
		from, to time.Time
		sum      slot
	}
	var runs []*run
	latest := map[Cause]*run{}
	for _, number := range a.slots.numbers() {
		cause, isSelected := causes[number]
		if !isSelected {
			continue
		}
		start := a.slots.start(number)
		if r := latest[cause]; r == nil || start.Sub(r.to) > pause {
			latest[cause] = &run{cause: cause, from: start}
			runs = append(runs, latest[cause])
		}
		latest[cause].to = start.Add(a.slots.length)
		latest[cause].sum.add(a.slots.byNumber[number])
	}
	periods := make([]Period, len(runs))
	for i, r := range runs {
		periods[i] = a.periodOf(r.cause, &r.sum)
		periods[i].From = r.from
		periods[i].To = r.to
	}
	return periods
}

// scattered explains the slow requests outside the periods. It adds up their slots by cause, and returns the cause
// with the largest delay. It returns nil if the log shows no cause, or if the periods have cost more time.
func (a *Analysis) scattered(periods []Period) *Period {
	var inPeriods float64
	for _, p := range periods {
		inPeriods += p.DelaySeconds
	}
	causes := a.slots.causes(func(s *slot) bool { return s.requests().count > 0 && !s.isBad(a.slots.length) })
	const anyPause = math.MaxInt64
	known := slices.DeleteFunc(a.join(causes, anyPause), func(p Period) bool { return p.Cause == CauseUnknown || p.DelaySeconds < inPeriods })
	if len(known) == 0 {
		return nil
	}
	worst := slices.MaxFunc(known, func(a, b Period) int { return cmp.Compare(a.DelaySeconds, b.DelaySeconds) })
	worst.IsScattered = true
	return &worst
}

func (a *Analysis) periodOf(cause Cause, sum *slot) Period {
	p := Period{Cause: cause, Evidence: evidenceOf(cause, sum), Counts: countsOf(sum), LongestSeconds: sum.requests().longest.Seconds()}
	p.DelaySeconds = max(sum.requests().total, sum.signs[syncs].total, sum.signs[heartbeats].total).Seconds()
	p.Alternative = sum.alternativeTo(cause)
	p.Shares = sharesOf(sum.accounts...)
	p.Sampled = sum.isSampled
	for _, m := range a.members {
		own := sum.accountOf(m.name)
		p.Members = append(p.Members, MemberEvidence{Name: m.name, Shares: sharesOf(own), CommitWaits: own.commits().count, SlowSyncs: own.items[slowSyncs].count})
	}
	if cause == CauseDisk && sum.isEveryDiskSlow() {
		p.Evidence += "; the same stall on all members suggests shared storage"
	}
	if cause == CauseLargeReads {
		total := max(readLoad(sum.signs[lists].keys, sum.signs[lists].bytes), readLoad(sum.signs[listCalls].keys, sum.signs[listCalls].bytes))
		p.Range = sum.readRanges.heaviest(total)
		p.Client = sum.readClients.heaviest(total)
	}
	if cause == CauseManyWrites {
		total := writeLoad(sum.signs[writes].count, sum.signs[writes].bytes)
		p.Range = sum.writeRanges.heaviest(total)
		p.Client = sum.writeClients.heaviest(total)
	}
	p.Next = nextStep(p)
	if cause == CauseProcessor && sum.hasManyLogins() {
		p.Next = "make the clients reuse their connections, or use certificates instead of passwords"
	}
	return p
}
