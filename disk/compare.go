package disk

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Comparison compares a report with an older one.
type Comparison struct {
	Path       string    `json:"path"`
	MeasuredAt time.Time `json:"measuredAt"`
	Changes    []Change  `json:"changes"`
	// Differs lists settings that differ, so the numbers are not comparable.
	Differs []string `json:"differs,omitempty"`
}

// Change is a number before and after.
type Change struct {
	Metric        Metric  `json:"metric"`
	Old           float64 `json:"old"`
	New           float64 `json:"new"`
	ChangePercent float64 `json:"changePercent"`
	// Noise is set if the change is within the variation between the rounds of either report.
	Noise bool `json:"noise"`
}

const (
	// MaxReport is the maximum size of an older report, in bytes.
	MaxReport = 16 << 20
	// maxReportValues bounds the memory of a report, in which three bytes can be a round. The longest round has 2,500 values.
	maxReportValues = 150_000
)

// ReadReport reads a report that was written as JSON.
func ReadReport(from io.Reader) (*Report, error) {
	raw, err := io.ReadAll(io.LimitReader(from, MaxReport))
	if err != nil {
		return nil, fmt.Errorf("read report: %w", err)
	}
	raw = text.Decode(raw)
	if bytes.Count(raw, []byte(",")) >= maxReportValues {
		return nil, hint.With(fmt.Errorf("the file has more than %s", output.Count(maxReportValues, "value")),
			"a comparison does not need the time series of a long report; remove them:%s", hint.Command("jq", "del(.rounds[].series)", "old.json"))
	}
	r := new(Report)
	err = json.NewDecoder(bytes.NewReader(raw)).Decode(r)
	switch {
	case err == nil && r.Path != "" && r.Pattern != "" && len(r.Rounds) > 0:
		return r, nil
	case bytes.Contains(raw, []byte(`"fio version"`)):
		return nil, errors.New("the file has fio's format, but only a JSON report of disk check can be compared")
	}
	return nil, errors.New("the file is not a complete JSON report of disk check")
}

// CompareWith compares the report with an older one.
func (r *Report) CompareWith(old *Report) {
	c := &Comparison{Path: old.Path, MeasuredAt: old.MeasuredAt, Changes: []Change{}}
	for _, m := range []Metric{P50, P90, P95, P99, P999, Max, Mean, IOPS, WriteRate, ReadRate} {
		before, hadIt := old.value(m)
		after, hasIt := r.value(m)
		if !hadIt || !hasIt || before <= 0 {
			continue
		}
		c.Changes = append(c.Changes, Change{
			Metric: m, Old: before, New: after, ChangePercent: 100 * (after - before) / before,
			Noise: within(after, old.Rounds, m) || within(before, r.Rounds, m),
		})
	}
	for _, d := range []struct {
		what     string
		old, new any
	}{
		{"pattern", old.Pattern, r.Pattern},
		{"method", old.Method, r.Method},
		{"block", old.Block, r.Block},
		{"jobs", old.Jobs, r.Jobs},
		{"gentle", old.Gentle, r.Gentle},
	} {
		if d.old != d.new {
			c.Differs = append(c.Differs, fmt.Sprintf("%s was %v, now %v", d.what, d.old, d.new))
		}
	}
	r.Compared = c
}

// within reports whether v lies in the range that a metric has over rounds.
func within(v float64, rounds []Round, m Metric) bool {
	below, above := false, false
	for _, round := range rounds {
		one := Report{Fsync: round.Fsync, IOPS: round.IOPS, Bandwidth: round.Bandwidth}
		got, ok := one.value(m)
		if !ok {
			return false
		}
		below, above = below || got <= v, above || got >= v
	}
	return below && above
}
