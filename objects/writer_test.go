package objects

import (
	"testing"
)

// lastWriter returns the same as the complete metadata, for every object of a real API
// server.
func TestLastWriter(t *testing.T) {
	t.Parallel()
	managed := 0
	for key, value := range stored(t) {
		manager, size := lastWriter(value)
		want, wantSize := unknownWriter, 0
		if m, err := ReadMeta(key, value); err == nil {
			wantSize = m.ManagersBytes
			if name := m.LastWriter(); name != "" {
				want = name
			}
		} else if len(value) > 8 && string(value[:8]) == "k8s:enc:" {
			want = encryptedWriter
		}
		if string(manager) != want || size != wantSize {
			t.Errorf("%s: got %q and %d bytes, want %q and %d", key, manager, size, want, wantSize)
		}
		if size > 0 {
			managed++
		}
	}
	if managed < 50 {
		t.Errorf("only %d objects have managed fields", managed)
	}
	// The last of several managers with the same time counts.
	same := []byte(`{"kind":"W","metadata":{"managedFields":[{"manager":"a","time":"2026-01-02T00:00:00Z"},{"manager":"b","time":"2026-01-02T00:00:00Z"},{"manager":"c","time":"2026-01-01T00:00:00Z"}]}}`)
	if manager, _ := lastWriter(same); string(manager) != "b" {
		t.Errorf("got %q, want b", manager)
	}
}

func FuzzLastWriter(f *testing.F) {
	for _, value := range stored(f) {
		f.Add(value)
	}
	f.Fuzz(func(_ *testing.T, value []byte) { lastWriter(value) })
}
