package mvccdb

import (
	"bytes"
	"testing"
)

func TestOnlyWholeSectorsOfZerosCountAsLost(t *testing.T) {
	t.Parallel()
	const first = 100
	for _, c := range []struct {
		from, to int
		want     bool
	}{
		{100, 612, true},
		{612, 1636, true},
		{99, 612, false},
		{100, 613, false},
		{100, 611, false},
		{612, 2148, false},
		{0, 2148, false},
	} {
		value := bytes.Repeat([]byte("x"), 2148)
		clear(value[c.from:c.to])
		if got := hasZeroedSectors(value, first); got != c.want {
			t.Errorf("zeros from byte %d to %d: lost is %t, want %t", c.from, c.to, got, c.want)
		}
	}
}
