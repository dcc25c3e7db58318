package disk

import (
	"bytes"
	"fmt"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/disk"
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
