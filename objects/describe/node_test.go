package describe

import (
	"testing"
)

func TestQuantity(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]float64{"": 0, "x": 0, "2": 2, "250m": 0.25, "1k": 1000, "1Ki": 1024, "1.5Gi": 3 << 29, "3M": 3e6, "1E3": 1000, "1E": 1e18} {
		if got := quantity(text); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}
