// Package sweepers tests that a cleanup never removes the files of a run that has just
// started.
package sweepers

import (
	"sync"
	"testing"
)

// Load is how many goroutines start runs and sweep at the same time.
type Load struct {
	Starters, Sweepers int
	Starts             int // of each starter
}

// Beside runs start again and again while sweep runs all the time.
func Beside(t *testing.T, load Load, start func(i int) error, sweep func() error) {
	t.Helper()
	over := make(chan struct{})
	var starters, sweepers sync.WaitGroup
	for range load.Sweepers {
		sweepers.Go(func() {
			for {
				select {
				case <-over:
					return
				default:
				}
				if err := sweep(); err != nil {
					t.Errorf("sweep: %v", err)
					return
				}
			}
		})
	}
	for n := range load.Starters {
		starters.Go(func() {
			for i := range load.Starts {
				if err := start(n*load.Starts + i); err != nil {
					t.Errorf("start %d: %v", i, err)
					return
				}
			}
		})
	}
	starters.Wait()
	close(over)
	sweepers.Wait()
}
