// Package metricsfile writes gauges to a file for the textfile collector of
// Prometheus' node exporter. It replaces the file atomically, so a scrape never sees
// a partial file. It does not serve metrics over the network.
package metricsfile

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"unicode/utf8"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
)

// Gauge is a metric with one or more samples.
type Gauge struct {
	Name, Help string
	Samples    []Sample
}

// Sample is a value with its labels.
type Sample struct {
	Labels map[string]string
	Value  float64
}

// One returns a gauge of one sample without labels.
func One(name, help string, value float64) Gauge {
	return Gauge{Name: name, Help: help, Samples: []Sample{{Value: value}}}
}

// maxSize limits how much of a file or page is read. The metrics of etcd are smaller than 1 MiB.
const maxSize = 64 << 20

// Write replaces the file at path with gauges. Gauges named in keep but missing
// from gauges keep their values from the old file, such as the time of the last
// success after a failed run.
func Write(path string, gauges []Gauge, keep ...string) error {
	old, err := regular.ReadFile(path, maxSize)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("write metrics file: %w", err)
	}
	families := keptGauges(old, gauges, keep)
	for _, g := range gauges {
		families = append(families, g.family())
	}
	slices.SortStableFunc(families, func(a, b *dto.MetricFamily) int { return cmp.Compare(a.GetName(), b.GetName()) })
	var text bytes.Buffer
	for _, f := range families {
		if _, err := expfmt.MetricFamilyToText(&text, f); err != nil {
			return fmt.Errorf("write metrics file: %w", err)
		}
	}
	if err := wholefile.Write(path, text.Bytes(), 0o644); err != nil { // the collector runs as another user
		return fmt.Errorf("write metrics file: %w", err)
	}
	return nil
}

// keptGauges returns the gauges to keep from the old file. It returns nil if the old
// file cannot be parsed.
func keptGauges(old []byte, gauges []Gauge, keep []string) []*dto.MetricFamily {
	families, err := Parse(bytes.NewReader(old))
	if err != nil {
		return nil
	}
	var kept []*dto.MetricFamily
	for _, name := range keep {
		written := slices.ContainsFunc(gauges, func(g Gauge) bool { return g.Name == name })
		if f := families[name]; f != nil && !written {
			kept = append(kept, f)
		}
	}
	return kept
}

// Read returns the gauges of a file that Write has written, or nil if it is missing or damaged.
func Read(path string) (gauges []Gauge) {
	raw, readErr := regular.ReadFile(path, maxSize)
	families, err := Parse(bytes.NewReader(raw))
	if readErr != nil || err != nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(families)) {
		g := Gauge{Name: name, Help: families[name].GetHelp()}
		for _, m := range families[name].Metric {
			sample := Sample{Labels: map[string]string{}, Value: m.GetGauge().GetValue()}
			for _, label := range m.Label {
				sample.Labels[label.GetName()] = label.GetValue()
			}
			g.Samples = append(g.Samples, sample)
		}
		gauges = append(gauges, g)
	}
	return gauges
}

// Label gives all samples a label.
func Label(gauges []Gauge, name, value string) {
	for _, g := range gauges {
		for i := range g.Samples {
			if g.Samples[i].Labels == nil {
				g.Samples[i].Labels = map[string]string{}
			}
			g.Samples[i].Labels[name] = value
		}
	}
}

// Fetch requests the page of a server. The caller must close it.
func Fetch(ctx context.Context, client *http.Client, page string) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, page, http.NoBody)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		_ = resp.Body.Close()
		return nil, fmt.Errorf("%s: %s", req.URL.Redacted(), resp.Status)
	}
	return resp.Body, nil
}

// Parse reads metrics in the text format of Prometheus, from a file or from the page of a server.
// It returns them by name.
func Parse(r io.Reader) (map[string]*dto.MetricFamily, error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	return parser.TextToMetricFamilies(io.LimitReader(r, maxSize))
}

func (g Gauge) family() *dto.MetricFamily {
	f := &dto.MetricFamily{Name: &g.Name, Help: &g.Help, Type: dto.MetricType_GAUGE.Enum()}
	for _, s := range g.Samples {
		m := &dto.Metric{Gauge: &dto.Gauge{Value: &s.Value}}
		for _, name := range slices.Sorted(maps.Keys(s.Labels)) {
			value := validText(s.Labels[name])
			m.Label = append(m.Label, &dto.LabelPair{Name: &name, Value: &value})
		}
		f.Metric = append(f.Metric, m)
	}
	return f
}

// validText returns text as UTF-8, which the format requires. Each other byte becomes an
// escape of its own, such as \xff: a collector rejects a file with two equal series.
func validText(text string) string {
	if utf8.ValidString(text) {
		return text
	}
	var b []byte
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if r == utf8.RuneError && size == 1 {
			b = fmt.Appendf(b, `\x%02x`, text[0])
		} else {
			b = append(b, text[:size]...)
		}
		text = text[size:]
	}
	return string(b)
}
