package disk

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/disk"
	"github.com/etcdkit/etcdkit/disk/page"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// old reads the report to compare with, nil if there is none.
func (f diskFlags) old(a *app.App) (*disk.Report, error) {
	if f.compare == "" {
		return nil, nil
	}
	raw, err := a.ReadFile(f.compare, disk.MaxReport)
	if err != nil {
		return nil, fmt.Errorf("--compare: %w", err)
	}
	old, err := disk.ReadReport(bytes.NewReader(raw))
	if err != nil {
		err = hint.With(err, "save a report:\n  etcdkit disk check -o json > old.json")
		return nil, fmt.Errorf("--compare %s: %w", f.compare, err)
	}
	return old, nil
}

// reportFile is an HTML report that is being written; nil without --report.
type reportFile struct{ *wholefile.File }

// createReport creates the HTML report before the measurement, so a wrong path fails
// early. It returns nil without --report.
func (f diskFlags) createReport() (*reportFile, error) {
	if f.report == "" {
		return nil, nil
	}
	file, err := wholefile.Create(f.report)
	if err != nil {
		return nil, fmt.Errorf("--report: %w", err)
	}
	return &reportFile{file}, nil
}

func (p *reportFile) write(r *disk.Report) error {
	if p == nil {
		return nil
	}
	err := page.Write(p, r)
	if err != nil {
		err = errors.Join(err, p.Discard())
	} else {
		err = p.Keep()
	}
	if err != nil {
		return fmt.Errorf("--report: %w", err)
	}
	return nil
}

// discard removes a page that nothing was written to.
func (p *reportFile) discard() error {
	if p == nil {
		return nil
	}
	return p.Discard()
}
