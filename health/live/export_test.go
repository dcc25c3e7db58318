package live

import "context"

// Measure makes one measurement of Run, so that a test can change the cluster between two of them.
func (m *Monitor) Measure(ctx context.Context) (*Tick, error) {
	return m.measure(ctx, m.access(), false)
}
