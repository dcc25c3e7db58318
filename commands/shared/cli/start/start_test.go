package start

import (
	"runtime"
	"runtime/metrics"
	"testing"
	"time"
)

// The setting changes only until the first collection.
func TestTheFirstCollectionRestoresTheSetting(t *testing.T) {
	const usual = 70
	defer SetGCPercent(SetGCPercent(usual)) // the cleanup from the start of this process may still run, and must agree
	if p := postpone(); p.Load() != usual {
		t.Fatalf("the setting to restore is %d, want %d", p.Load(), usual)
	}
	awaitSetting(t, usual)
}

func awaitSetting(t *testing.T, want uint64) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); setting() != want; runtime.Gosched() {
		runtime.GC()
		if time.Now().After(deadline) {
			t.Fatalf("the setting is still %d after a collection, want %d", setting(), want)
		}
	}
}

func setting() uint64 {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
