// Package page shows the report of a disk as one HTML page that needs nothing else, to be attached to
// a ticket.
//
// Other programs can rely on what the example of [Write] uses.
// All else may change in any release.
package page

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"

	"github.com/etcdkit/etcdkit/disk"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/htmlreport"
)

//go:embed page.html
var pageTemplate string

// pageData is what page.html shows.
type pageData struct {
	R         *disk.Report
	Place     []fact
	Numbers   []fact
	Histogram *histogramChart
	Series    *seriesChart
	W, H      float64
}

type fact struct{ Name, Value string }

// Write writes a report as an HTML page.
func Write(w io.Writer, r *disk.Report) error {
	funcs := template.FuncMap{
		"seconds": disk.FormatSeconds,
		"rate":    func(v float64) string { return disk.WriteRate.Format(v) },
		"count":   func(v float64) string { return disk.IOPS.Format(v) },
		"inc":     func(i int) int { return i + 1 },
	}
	data := pageData{
		R: r, Place: placeFacts(r), Numbers: numberFacts(r),
		Histogram: newHistogramChart(r), Series: newSeriesChart(r), W: chartWidth, H: chartHeight,
	}
	return htmlreport.Write(w, pageTemplate, funcs, data)
}

func placeFacts(r *disk.Report) []fact {
	fs := r.Filesystem
	facts := []fact{{"Directory", r.Path}, {"Filesystem", fs.Type}}
	add := func(name, value string) {
		if value != "" {
			facts = append(facts, fact{name, value})
		}
	}
	add("Mount point", fs.MountPoint)
	add("Device", fs.Device)
	add("Model", fs.Model)
	add("Kind", fs.Kind())
	add("Scheduler", fs.Scheduler)
	add("Write cache", fs.WriteCache)
	if fs.TotalBytes > 0 {
		add("Free", fmt.Sprintf("%.1f of %.1f GB", float64(fs.FreeBytes)/1e9, float64(fs.TotalBytes)/1e9))
	}
	add("Pattern", fmt.Sprintf("%s, %d bytes, %s, %s", r.Pattern, r.Block, r.Method, output.Count(len(r.Rounds), "round")))
	add("Host", r.Host)
	add("Version of etcdkit", r.Tool)
	add("Measured", r.MeasuredAt.Format("2006-01-02 15:04:05 UTC"))
	return facts
}

func numberFacts(r *disk.Report) []fact {
	var facts []fact
	if f := r.Fsync; f.Count > 0 {
		for _, n := range []struct {
			name  string
			value float64
		}{{"p50", f.P50Seconds}, {"p90", f.P90Seconds}, {"p99", f.P99Seconds}, {"p99.9", f.P999Seconds}, {"max", f.MaxSeconds}, {"mean", f.MeanSeconds}} {
			facts = append(facts, fact{n.name, disk.FormatSeconds(n.value)})
		}
		facts = append(facts, fact{"IOPS", disk.IOPS.Format(r.IOPS)})
	}
	if b := r.Bandwidth; b != nil {
		facts = append(facts, fact{"write", disk.WriteRate.Format(b.WriteBytesPerSecond)})
		if b.ReadBytesPerSecond > 0 {
			facts = append(facts, fact{"read", disk.ReadRate.Format(b.ReadBytesPerSecond)})
		}
	}
	return facts
}
