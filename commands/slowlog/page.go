package slowlog

import (
	"context"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/healthcheck"
	"github.com/etcdkit/etcdkit/health/examine"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/slowlog"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/htmlreport"
	"github.com/etcdkit/etcdkit/internal/version"
)

//go:embed page.html
var pageTemplate string

// createReport prepares the file of --report. It replaces only an earlier page, because
// "--report m1.log m2.log" would otherwise destroy the evidence.
func createReport(path string) (*htmlreport.File, error) {
	if old, err := regular.Open(path); err == nil {
		defer old.Close()
		const beginning = "<!DOCTYPE html>"
		first, _ := io.ReadAll(io.LimitReader(old, int64(len(beginning)))) // the write reports a broken disk
		if len(first) > 0 && !strings.EqualFold(string(first), beginning) {
			return nil, hint.With(fmt.Errorf("--report: refusing to overwrite %s, which is not an HTML page", path), "name a new file, as in --report slow.html")
		}
	}
	return htmlreport.Create(path)
}

// writeReport writes the page, with the present health of the cluster if one answers.
func writeReport(ctx context.Context, a *app.App, w io.Writer, f findings) error {
	report, _ := healthcheck.Once(ctx, a) // the report contains the verdict
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if !examine.HasAnswer(report.Facts) {
		a.Note("the report has no verdict of health, because no cluster was reached")
		return writePage(w, f, nil, a.Now())
	}
	return writePage(w, f, &report, a.Now())
}

// pageData is what page.html shows.
type pageData struct {
	Summary, Coverage string
	Chart             chart
	Periods           []slowlog.Period
	AllPeriods        int
	Tables            []table
	Histograms        []string
	HistogramsTitle   string
	Notes             []string
	Health            *verdict.Report
	Version           string
	Now               time.Time
}

type table struct {
	Header []string
	Rows   [][]string
}

// headline adds to the summary the slow syncs that only health has seen. It does not call them the cause, because the
// check is later than the log, and can be of another cluster.
func headline(f findings, present *verdict.Report) string {
	namesDisk := slices.ContainsFunc(f.Explained(), func(p slowlog.Period) bool { return p.Cause == slowlog.CauseDisk })
	if present == nil || namesDisk {
		return summary(f)
	}
	var members []string
	for _, p := range present.Problems {
		if p.Code == problem.SlowSyncs {
			members = append(members, output.Printable(p.Member))
		}
	}
	if len(members) == 0 {
		return summary(f)
	}
	return summary(f) + " The health check finds slow disk syncs on " + strings.Join(members, ", ") + "."
}

func writePage(w io.Writer, f findings, present *verdict.Report, now time.Time) error {
	const maxPeriods = 100
	data := pageData{
		Summary: headline(f, present), Coverage: coverage(f), Chart: chartOf(f),
		Periods: selectPeriods(f.Explained(), maxPeriods), AllPeriods: len(f.Explained()),
		Histograms: histogramLines(f.Histograms), HistogramsTitle: histogramsTitle,
		Health: present, Version: version.String(), Now: now,
	}
	if header, rows := rangeTable(f.Ranges); len(rows) > 0 {
		data.Tables = append(data.Tables, table{header, rows})
		data.Notes = loadNotes(f)
	}
	if header, rows := clientTable(f.Clients); len(rows) > 0 {
		data.Tables = append(data.Tables, table{header, rows})
	}
	return htmlreport.Write(w, pageTemplate, template.FuncMap{
		"printable": output.PrintableLines,
		"time":      output.Time,
		"length":    func(p slowlog.Period) string { return output.Elapsed(p.To.Sub(p.From)) },
		"culprit":   culprit,
		"shares":    sharesOf,
		"members":   memberLines,
		"effect":    effectOf,
		"upper":     func(v verdict.Verdict) string { return strings.ToUpper(string(v)) },
	}, data)
}
