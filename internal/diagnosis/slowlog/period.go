package slowlog

import (
	"cmp"
	"time"
)

// maxPause is the longest calm time within one period.
const maxPause = time.Minute

// periods joins the bad slots. The periods of different causes can overlap.
func (a *Analysis) periods() []Period {
	own := map[int64]Cause{} // "" for a slot that is not bad
	for number, s := range a.slots.byNumber {
		if s.isBad() {
			own[number] = causeOf(s, a.slots.length)
		}
	}
	known := func(number int64) Cause {
		if own[number] == CauseUnknown {
			return ""
		}
		return own[number]
	}
	type run struct {
		cause    Cause
		from, to time.Time
		sum      slot
	}
	var runs []*run
	latest := map[Cause]*run{}
	for _, number := range a.slots.numbers() {
		if own[number] == "" {
			continue
		}
		cause := cmp.Or(known(number), known(number-1), known(number+1), CauseUnknown)
		start := a.slots.start(number)
		if r := latest[cause]; r == nil || start.Sub(r.to) > maxPause {
			latest[cause] = &run{cause: cause, from: start}
			runs = append(runs, latest[cause])
		}
		latest[cause].to = start.Add(a.slots.length)
		latest[cause].sum.add(a.slots.byNumber[number])
	}
	periods := make([]Period, len(runs))
	for i, r := range runs {
		periods[i] = periodOf(r.cause, &r.sum)
		periods[i].From = r.from
		periods[i].To = r.to
	}
	return periods
}

func periodOf(cause Cause, sum *slot) Period {
	p := Period{Cause: cause, Evidence: evidenceOf(cause, sum), Counts: countsOf(sum), LongestSeconds: sum.requests().longest.Seconds()}
	p.DelaySeconds = max(sum.requests().total, sum.signs[syncs].total, sum.signs[heartbeats].total).Seconds()
	if cause == CauseLargeReads {
		total := int64(sum.signs[largeReads].total)
		p.Range = sum.readRanges.heaviest(total)
		p.Client = sum.readClients.heaviest(total)
	}
	if cause == CauseManyWrites {
		total := writeLoad(sum.signs[writes].count, sum.signs[writes].bytes)
		p.Range = sum.writeRanges.heaviest(total)
		p.Client = sum.writeClients.heaviest(total)
	}
	p.Next = nextStep(p)
	return p
}
